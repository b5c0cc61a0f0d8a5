"""One step of the workload `files` of `npm run bench:loader`: each library moves files as its documentation shows. Needs no PyTorch."""

import filecmp
import json
import os
import random
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from timing import figures, measured, step

BUCKET, ENDPOINT, FOLDER = os.environ["BUCKET"], os.environ["AWS_ENDPOINT_URL"], Path(os.environ["TMPDIR"])
MIB = 1 << 20
LIBRARY, SOURCE, COPY = step["library"], FOLDER / "source", FOLDER / "copy"
PREFIX = f"files/{LIBRARY}/"
BLOCK = random.Random(0).randbytes(MIB)


def opener() -> Callable[[str, str], Any]:
    if LIBRARY == "openlake":
        import openlake

        client = openlake.Client(step["transport"])
        return lambda key, mode: client.open(f"s3://{BUCKET}/{key}", mode)
    if LIBRARY == "s3fs":
        import s3fs

        filesystem = s3fs.S3FileSystem(endpoint_url=ENDPOINT)
        return lambda key, mode: filesystem.open(f"{BUCKET}/{key}", mode)
    import obstore

    store = obstore.store.S3Store(BUCKET, endpoint=ENDPOINT, client_options={"allow_http": True})
    return lambda key, mode: obstore.open_reader(store, key) if mode == "rb" else obstore.open_writer(store, key)


def write_file() -> None:
    open_object = opener()
    with measured():
        file = open_object(PREFIX + "stream", "wb")
        for _ in range(step["checkpointMib"]):
            file.write(BLOCK)
        file.close()


def read_file() -> None:
    open_object = opener()
    with measured():
        file, count = open_object(PREFIX + "stream", "rb"), 0
        while len(block := file.read(MIB)):
            assert BLOCK.startswith(block) and len(block) == MIB
            count += 1
    assert count == step["checkpointMib"]


def copy(source: str, target: str) -> None:
    ours = [sys.executable, "-m", "openlake", "cp", "--quiet", "--transport", step["transport"], source, target]
    theirs = [os.environ["S5CMD"], "--endpoint-url", ENDPOINT, "--log", "error", "cp", source + "*", target]
    with measured():
        subprocess.run(ours if LIBRARY == "openlake" else theirs, check=True)


def upload_folder() -> None:
    """Four shards and 200 small files. Each round has other bytes, so that nothing can be skipped."""
    SOURCE.mkdir(exist_ok=True)
    for number in range(204):
        (SOURCE / str(number)).write_bytes(os.urandom(8) + (BLOCK * (step["checkpointMib"] // 4) if number < 4 else BLOCK[: 100 << 10]))
    copy(f"{SOURCE}/", f"s3://{BUCKET}/{PREFIX}folder/")


def download_folder() -> None:
    shutil.rmtree(COPY, ignore_errors=True)
    copy(f"s3://{BUCKET}/{PREFIX}folder/", f"{COPY}/")
    assert all(filecmp.cmp(path, COPY / path.name, shallow=False) for path in SOURCE.iterdir())


{action.__name__: action for action in (write_file, read_file, upload_folder, download_folder)}[step["action"]]()
print(json.dumps(figures))
