"""One step of the `cp-` workloads of `npm run bench:loader`: copies a folder with a command, or measures a floor. Needs no PyTorch."""

import compileall
import filecmp
import json
import os
import random
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from timing import figures, measured, step

MIB = 1 << 20
# A shape is a list of COUNTxBYTES.
ACTION, SHAPE = step["action"].split(" ")
GROUPS = [tuple(map(int, group.split("x"))) for group in SHAPE.split(",")]
SIZES = [size for count, size in GROUPS for _ in range(count)]
LIBRARY = step["library"]
SOURCE, COPY = Path(os.environ["TMPDIR"]) / "source", Path(os.environ["TMPDIR"]) / "copy"
PREFIX = f"s3://{os.environ['BUCKET']}/{LIBRARY}/"
S5CMD = [os.environ["S5CMD"], "--endpoint-url", os.environ["AWS_ENDPOINT_URL"], "--log", "error"]
BLOCK = random.Random(0).randbytes(MIB)


def blocks(number: int) -> Iterator[bytes]:
    """Each begins with its place, so that a misplaced one is noticed."""
    for start in range(0, SIZES[number], MIB):
        yield (number << 40 | start).to_bytes(8, "big") + BLOCK[8 : SIZES[number] - start]


def write_files(folder: Path) -> None:
    folder.mkdir()
    for number in range(len(SIZES)):
        with open(folder / str(number), "wb", buffering=0) as file:
            file.writelines(blocks(number))


def fill() -> None:
    import openlake

    # As pip does when it installs the wheel.
    compileall.compile_dir(Path(openlake.__file__).parent, quiet=1)
    shutil.rmtree(SOURCE, ignore_errors=True)
    write_files(SOURCE)
    os.sync()


def copy(source: str, target: str, s5cmd_verb: str) -> None:
    ours = [sys.executable, "-m", "openlake", "cp", "--quiet", "--transport", step["transport"], source, target]
    with measured():
        subprocess.run(ours if LIBRARY == "openlake" else [*S5CMD, s5cmd_verb, source + "*", target], check=True)


def generate(phase: str, verb: str, count: int, size: int) -> float:
    """The seconds in which the load generator moves so many objects from or to memory, without its start."""
    words = ["checkpoint", "--phase", phase] if size > 32 * MIB else [verb, "--objects", str(count), "--concurrency", "64"]
    words += ["--size", str(size), "--count", str(count), "--payload", "unsigned", "--prefix", f"{LIBRARY}/{size}/", "--keep", "--json"]
    output = subprocess.check_output([*json.loads(os.environ["GENERATOR"]), *words])
    [operation] = [each for each in json.loads(output)["operations"] if each["name"] in (phase, verb)]
    return operation["count"] / operation["perSecond"]


def upload() -> None:
    if LIBRARY == "floor":
        with measured():
            seconds = sum(generate("save", "put", count, size) for count, size in GROUPS)
        figures["wallSeconds"] = seconds
    else:
        copy(f"{SOURCE}/", PREFIX, "cp")


def download() -> None:
    # A virtual machine may have returned its free memory to the host, which would slow down only the first writer.
    write_files(COPY)
    shutil.rmtree(COPY)
    if LIBRARY == "floor":
        with measured():
            write_files(COPY)
        # Reading and writing can overlap.
        figures["wallSeconds"] = max(figures["wallSeconds"], sum(generate("restore", "get", count, size) for count, size in GROUPS))
    else:
        copy(PREFIX, f"{COPY}/", "cp")
    assert sorted(os.listdir(COPY)) == sorted(os.listdir(SOURCE))
    assert all(filecmp.cmp(path, COPY / path.name, shallow=False) for path in SOURCE.iterdir())


def repeat(folder: Path, source: str, target: str) -> None:
    if LIBRARY != "floor":
        copy(source, target, "sync")
        return
    with measured():
        subprocess.run(["find", folder, "-type", "f", "-exec", "cksum", "{}", "+"], stdout=subprocess.DEVNULL, check=True)


def upload_again() -> None:
    repeat(SOURCE, f"{SOURCE}/", PREFIX)


def download_again() -> None:
    repeat(COPY, PREFIX, f"{COPY}/")


def remove() -> None:
    shutil.rmtree(COPY)
    subprocess.run([*S5CMD, "rm", PREFIX + "*"], check=True)


{action.__name__: action for action in (fill, upload, download, upload_again, download_again, remove)}[ACTION]()
print(json.dumps(figures))
