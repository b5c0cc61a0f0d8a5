"""The table of patches and inspected names: it is complete, it matches the installed libraries, and a missing name is a warning."""

import re
import sys
import types
import warnings
from pathlib import Path

import fsspec.mapping
import pytest

import openlake
from openlake._internals import PACKAGES, check

SOURCE = Path(openlake.__file__).parent
INSPECTS_OR_PATCHES = re.compile(
    r"_getframe|currentframe|\.f_back|inspect\.stack|extract_stack|walk_stack|gc\.get_|meta_path|HookRegistry"
    r"|^ *(\w+, )?([A-Z]\w+|module)\.(?!__)\w+ = |setattr\((cls|module|owner)\b",
    re.MULTILINE,
)


def test_only_the_files_of_the_table_inspect_or_patch():
    found = {str(path.relative_to(SOURCE)) for path in SOURCE.rglob("*.py") if INSPECTS_OR_PATCHES.search(path.read_text())}
    assert found == {user for package in PACKAGES.values() for user in package.users}


def test_a_missing_name_is_a_warning(monkeypatch):
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        check("fsspec")
    monkeypatch.delattr(fsspec.mapping, "FSMap")
    with pytest.warns(RuntimeWarning, match=r"relies on fsspec\.mapping\.FSMap, which is missing"):
        check("fsspec")


def test_a_module_that_has_moved_and_an_untested_release_are_warnings(monkeypatch, tmp_path):
    monkeypatch.setitem(sys.modules, "accelerate", package := types.ModuleType("accelerate"))
    monkeypatch.delitem(sys.modules, "accelerate.data_loader", raising=False)
    vars(package).update(__path__=[str(tmp_path)], __version__="99.0.1")
    with pytest.warns(RuntimeWarning) as warned:
        check("accelerate")
    release, module = (str(each.message) for each in warned)
    assert "not 99.0.1" in release and "accelerate.data_loader, which is missing" in module
