"""One step of the workload `download` of `npm run bench:loader`: stores a folder, or downloads it with a command. Needs no PyTorch."""

import json
import os
import random
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from timing import figures, measured, step

ACTION, _, SHAPE = step["action"].partition(" ")
COUNT, FILE_BYTES = map(int, SHAPE.split("x"))
PREFIX, COPY = f"s3://{os.environ['BUCKET']}/{SHAPE}/", Path(os.environ["TMPDIR"]) / "download"
BLOCK = random.Random(0).randbytes(min(FILE_BYTES, 1 << 20))


def blocks(number: int) -> Iterator[bytes]:
    """Each begins with its place, so that a misplaced one is noticed."""
    for start in range(0, FILE_BYTES, len(BLOCK)):
        yield (number * FILE_BYTES + start).to_bytes(8, "big") + BLOCK[8:]


def fill() -> None:
    import openlake

    client = openlake.Client()

    def put(number: int) -> None:
        with client.open(f"{PREFIX}{number}", "wb") as file:
            file.writelines(blocks(number))

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(put, range(COUNT)))


def download() -> None:
    ours = [sys.executable, "-m", "openlake", "cp", "--quiet", "--transport", step["transport"], PREFIX]
    theirs = [os.environ["S5CMD"], "--endpoint-url", os.environ["AWS_ENDPOINT_URL"], "--log", "error", "cp", PREFIX + "*"]
    with measured():
        subprocess.run([*(ours if step["library"] == "openlake" else theirs), f"{COPY}/"], check=True)
    assert len(os.listdir(COPY)) == COUNT
    for number in range(COUNT):
        with open(COPY / str(number), "rb", buffering=0) as file:
            assert all(file.read(len(block)) == block for block in blocks(number)) and not file.read(1), file.name
    shutil.rmtree(COPY)


{"fill": fill, "download": download}[ACTION]()
print(json.dumps(figures))
