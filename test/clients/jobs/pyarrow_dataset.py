"""A partitioned Parquet dataset through Arrow's own S3 client, a file moved, and the dataset read back."""

import os

import pyarrow as pa
import pyarrow.dataset as ds
from pyarrow import fs

store = fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"])
root = os.environ["BUCKET"] + "/table"
table = pa.table({"city": ["New York", "Zürich", "a+b"] * 1000, "value": list(range(3000))})

ds.write_dataset(table, root, filesystem=store, format="parquet", partitioning=["city"], partitioning_flavor="hive")
read = ds.dataset(root, filesystem=store, partitioning="hive").to_table()
assert sorted(read["value"].to_pylist()) == list(range(3000))
assert set(read["city"].to_pylist()) == {"New York", "Zürich", "a+b"}

with store.open_output_stream(root + "/one") as stream:
    stream.write(b"x" * 1000)
store.move(root + "/one", root + "/two")
assert store.get_file_info(root + "/two").size == 1000
store.delete_dir(root)
