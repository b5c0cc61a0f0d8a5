"""Runs the tests and the manual's examples of a release, from the repository's history, against today's package and today's nodes.

A test that today's suite or a later release has unchanged runs there, and is left out.
"""

import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from sources import Suite, with_optional_private_imports
from verdicts import Verdicts, parse_exceptions

# The newest first.
RELEASES = {"0.5.0": "9ace3e1b", "0.4.0": "e84c7ed1", "0.3.0": "b19badb2"}
HERE = Path(__file__).resolve().parent
ROOT, TESTS = HERE.parents[3], "native/python/tests"
# The fixtures of a release start clusters with these.
LINKED = ("crds", "helm", "node_modules", "operator")
# The NICs of 0.3.0 would pass for a libfabric that another library has loaded, and the CUDA drivers of all releases lack events.
TODAYS_FIXTURES = ("nic_stand_in.py", "nic_stand_in.c", "cuda_stand_in.py", "cuda_stand_in.c")
EXAMPLES = "torch/test_manual_examples.py"
LEFT_OUT = (
    # They read the repository's own files, and never run the package.
    "test_reference.py",
    "torch/test_failures.py::test_the_extra_installs_numpy",
    # Their bound of 64 connections holds only with up to four CPUs.
    "test_descriptors.py::test_each_client_has_its_own_bound",
    "test_direct_load.py",
    # It needs AVX-512, unlike today's version of it.
    "engines/test_serving.py::test_a_dense_layer_and_quantized_weights",
)
# Each needs other libraries, and is one process.
PARTS = ("client", "torch", "engines")


def extract(commit: str, root: Path) -> Path:
    root.mkdir()
    archive = subprocess.run(["git", "archive", commit, TESTS, "docs", "README.md"], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "-x"], cwd=root, input=archive, check=True)
    return root


def tests_in(root: Path) -> dict[str, frozenset[str]]:
    files = {str(path.relative_to(root / TESTS)): path.read_text() for path in (root / TESTS).rglob("*.py") if HERE not in path.parents}
    return Suite(files, {str(path): path.read_text() for path in (root / "docs/operating").glob("*.md")}).tests()


def prepare(root: Path) -> None:
    for name in LINKED:
        (root / name).symlink_to(ROOT / name)
    for path in (root / TESTS).rglob("*.py"):
        path.write_text(with_optional_private_imports(path.read_text()))
    for name in TODAYS_FIXTURES:
        shutil.copy(ROOT / TESTS / name, root / TESTS)
    shutil.copy(HERE / "manual_examples.py", root / TESTS / EXAMPLES)


def part_of(test: str) -> str:
    folder, slash, _ = test.partition("::")[0].partition("/")
    return folder if slash else "client"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Other options go to pytest.", allow_abbrev=False)
    parser.add_argument("release", choices=RELEASES)
    parser.add_argument("part", choices=PARTS)
    arguments, options = parser.parse_known_args()
    exceptions = parse_exceptions((HERE / "exceptions.txt").read_text())
    for release, test in exceptions:
        if release not in RELEASES or part_of(test) not in PARTS:
            parser.error(f"exceptions.txt lists {release} {test}, expected a test of {' or '.join(RELEASES)}")
    own = {test: why for (release, test), why in exceptions.items() if (release, part_of(test)) == (arguments.release, arguments.part)}
    with tempfile.TemporaryDirectory(prefix="released-") as folder:
        covered = set(tests_in(ROOT).values())
        for release, commit in RELEASES.items():
            tests = tests_in(root := extract(commit, Path(folder, release)))
            if release == arguments.release:
                break
            covered.update(tests.values())
        changed = [test for test, fingerprint in tests.items() if fingerprint not in covered and not test.startswith(LEFT_OUT)]
        selected = [test for test in [f"{EXAMPLES}::test_example", *changed] if part_of(test) == arguments.part]
        print(f"{release} has {len(tests)} tests. {len(changed)} have changed since, and this part runs {len(selected)}.")
        if not selected and not own:
            return 0
        prepare(root)
        os.chdir(root / TESTS)
        os.environ["OPENLAKE_TEST_TRANSPORTS"] = "http"
        paths = sorted({test.partition("::")[0] for test in selected})
        status = pytest.main(["--rootdir=.", "-p", "no:cacheprovider", "--tb=short", *options, *paths], [Verdicts(set(selected), own)])
        os.chdir(ROOT)
        return status


if __name__ == "__main__":
    sys.exit(main())
