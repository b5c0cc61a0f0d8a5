"""Writes a safetensors file, or reads rows of one tensor, as a rank of a sharded model does. Arguments: `write` or `read`, the rows."""

import json
import os
import sys
from hashlib import shake_128

import numpy as np
import safetensors.numpy
from pyarrow import fs

ROW_BYTES = 4096
NAMES = ["embedding", "projection"]
PATH = f"{os.environ['BUCKET']}/model.safetensors"

store = fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"])


def tensor_of(name: str, rows: int) -> np.ndarray:
    return np.frombuffer(shake_128(name.encode()).digest(rows * ROW_BYTES), np.float16).reshape(rows, -1)


def write(rows: int) -> None:
    with store.open_output_stream(PATH) as stream:
        stream.write(safetensors.numpy.save({name: tensor_of(name, rows) for name in NAMES}))


def read(rows: int) -> None:
    name, first, count = NAMES[-1], rows // 3, rows // 16
    with store.open_input_file(PATH) as file:
        header_bytes = int.from_bytes(file.read_at(8, 0), "little")
        start, _ = json.loads(file.read_at(header_bytes, 8))[name]["data_offsets"]
        found = file.read_at(count * ROW_BYTES, 8 + header_bytes + start + first * ROW_BYTES)
    assert found == tensor_of(name, rows)[first : first + count].tobytes(), "the slice differs"


phase, rows = sys.argv[1:]
{"write": write, "read": read}[phase](int(rows))
