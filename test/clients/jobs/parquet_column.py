"""Writes a wide Parquet file, reads one narrow column, and compares its bytes. Arguments: `write` or `read` alone, and the rows."""

import os
import sys
from hashlib import shake_128

import pyarrow as pa
import pyarrow.parquet as pq
from pyarrow import fs

GROUP_ROWS = 2000
SCHEMA = pa.schema({"image": pa.binary(768), "label": pa.int64(), "text": pa.binary(256)})
PATH = f"{os.environ['BUCKET']}/wide.parquet"

store = fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"])


def chunk_of(field: pa.Field, group: int) -> pa.Array:
    data = shake_128(f"{field.name} {group}".encode()).digest(GROUP_ROWS * field.type.byte_width)
    return pa.Array.from_buffers(field.type, GROUP_ROWS, [None, pa.py_buffer(data)])


def write(groups: range) -> None:
    with pq.ParquetWriter(PATH, SCHEMA, filesystem=store, use_dictionary=False, write_statistics=["label"]) as writer:
        for group in groups:
            writer.write_batch(pa.record_batch([chunk_of(field, group) for field in SCHEMA], schema=SCHEMA))


def read(groups: range) -> None:
    column = pq.read_table(PATH, columns=["label"], filesystem=store)["label"]
    assert column.equals(pa.chunked_array([chunk_of(SCHEMA.field("label"), group) for group in groups])), "the column differs"


phase, rows = sys.argv[1:] or ("both", "20000")
if phase != "read":
    write(range(int(rows) // GROUP_ROWS))
if phase != "write":
    read(range(int(rows) // GROUP_ROWS))
