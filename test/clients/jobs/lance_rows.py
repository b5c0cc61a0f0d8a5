"""Writes a Lance table of vectors, takes 1,000 random rows, and compares their bytes. Arguments: `write` or `read` alone, and the rows."""

import os
import random
import sys
from hashlib import shake_128

import lance
import pyarrow as pa

DIMENSIONS = 768
BATCH_ROWS = 2000
SCHEMA = pa.schema({"vector": pa.list_(pa.float32(), DIMENSIONS)})
URL = f"s3://{os.environ['BUCKET']}/vectors.lance"


def bytes_of(row: int) -> bytes:
    return shake_128(row.to_bytes(8, "little")).digest(4 * DIMENSIONS)


def batch_of(rows: range) -> pa.RecordBatch:
    values = pa.Array.from_buffers(pa.float32(), len(rows) * DIMENSIONS, [None, pa.py_buffer(b"".join(map(bytes_of, rows)))])
    return pa.record_batch([pa.FixedSizeListArray.from_arrays(values, DIMENSIONS)], schema=SCHEMA)


def write(rows: int) -> None:
    lance.write_dataset((batch_of(range(rows)[start : start + BATCH_ROWS]) for start in range(0, rows, BATCH_ROWS)), URL, schema=SCHEMA)


def read(rows: int) -> None:
    wanted = random.Random(1).sample(range(rows), 1000)
    taken = lance.dataset(URL).take(wanted)["vector"]
    for row, vector in zip(wanted, taken, strict=True):
        assert vector.values.to_numpy().tobytes() == bytes_of(row), f"row {row} differs"


phase, rows = sys.argv[1:] or ("both", "10000")
if phase != "read":
    write(int(rows))
if phase != "write":
    read(int(rows))
