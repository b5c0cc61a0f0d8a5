"""The reference page is current, and the docstrings that it is generated from are complete."""

import ast

from reference_page import MODULES, PAGE, SOURCE, entries, page, problems, public_names

ADAPTERS = {"lmcache_server", "lmcache_vllm", "sglang", "sglang_plugin", "vllm", "vllm_connector", "vllm_plugin"}


def test_the_page_is_as_generated():
    assert PAGE.read_text() == page(), "run npm run generate"


def test_each_argument_of_a_public_function_is_documented():
    assert [f"{module}.{name}: {each}" for module in MODULES for name, node in entries(module) for each in problems(node)] == []


def test_the_page_omits_no_public_module_function_or_class():
    modules = {path.stem for path in (SOURCE / "openlake").iterdir() if path.name[0] != "_" and path.suffix in ("", ".py")}
    assert {f"openlake.{name}" for name in modules - ADAPTERS} == MODULES.keys() - {"openlake"}
    for module in MODULES:
        assert set(public_names(module)) - {name for name, _ in entries(module)} <= {"Buffer", "__version__"}


def test_the_check_finds_missing_and_removed_arguments():
    [function] = ast.parse('def f(a, *, b):\n """Does.\n\n Args:\n     a: One,\n         b: continued.\n     c: Gone.\n """').body
    assert problems(function) == ["b is not documented", "c is no argument"]
