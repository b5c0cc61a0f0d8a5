"""The harness in released/ leaves out only tests that are unchanged, and accepts only exceptions that are needed."""

import pytest
from released.sources import Suite, with_optional_private_imports
from released.verdicts import Verdicts, parse_exceptions

pytest_plugins = ["pytester"]

FILES = {
    "helper.py": "LIMIT = 1\ndef limit(): return LIMIT\ndef other(): return 2",
    "script.py": "print(3)",
    "test_a.py": "from helper import limit\ndef given(): return 4\ndef test_a(given): limit(); run('script.py', 'Heading')\ndef b(): 5",
}
PAGE = "# Heading\n```sh\necho 6\n```\n# Other\n```sh\necho 7\n```\n"


@pytest.mark.parametrize("digit", "1234567")
def test_a_test_has_changed_if_anything_that_it_uses_has(digit):
    changed = Suite({name: text.replace(digit, "0") for name, text in FILES.items()}, {"page": PAGE.replace(digit, "0")}).tests()
    assert (changed["test_a.py::test_a"] != Suite(FILES, {"page": PAGE}).tests()["test_a.py::test_a"]) == (digit in "1346")


def test_only_private_names_may_be_missing():
    exec(with_optional_private_imports("from openlake import (\n    _gone,\n    Client,\n)\nClient"), {})
    exec(with_optional_private_imports("from openlake import _copy\n@(lambda gone: id)(_copy.gone)\ndef f(): pass"), {})
    with pytest.raises(ImportError):
        exec(with_optional_private_imports("from openlake import _gone, Gone"), {})


@pytest.mark.parametrize(
    ("listed", "succeeds"), [(["test_b[0]"], True), ([], False), (["test_b"], False), (["test_b[0]", "test_c"], False)], ids=str
)
def test_a_run_succeeds_only_if_exactly_the_listed_tests_fail(pytester, listed, succeeds):
    pytester.makepyfile(test_old="import pytest\n@pytest.mark.parametrize('n', [0, 1])\ndef test_b(n): assert n\ndef test_c(): assert 0")
    verdicts = Verdicts({"test_old.py::test_b"}, {f"test_old.py::{name}": "reason" for name in listed})
    assert (pytester.inline_run(plugins=[verdicts]).ret == 0) == succeeds


def test_an_exception_needs_a_reason():
    assert parse_exceptions("# Head\n\n# Private: a\n# name\n0.3.0 a.py::b[c d]\n") == {("0.3.0", "a.py::b[c d]"): "Private: a name"}
    with pytest.raises(ValueError, match="Corrected"):
        parse_exceptions("# Private: a name\n\n0.3.0 a.py::b")
