"""One step of the workload `files` of `npm run bench:loader`: each library moves files as its documentation shows. Needs no PyTorch."""

import json
import os
import random
from collections.abc import Callable
from typing import Any

from timing import figures, measured, step

BUCKET, ENDPOINT = os.environ["BUCKET"], os.environ["AWS_ENDPOINT_URL"]
MIB = 1 << 20
LIBRARY = step["library"]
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


{action.__name__: action for action in (write_file, read_file)}[step["action"]]()
print(json.dumps(figures))
