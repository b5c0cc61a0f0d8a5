"""Partitioned Parquet written by DuckDB and queried by a pattern of names."""

import os

import duckdb
from duckdb_extensions import import_extension

import_extension("httpfs")
db = duckdb.connect()
db.load_extension("httpfs")
scheme, host = os.environ["AWS_ENDPOINT_URL"].split("://")
if "SSL_CERT_FILE" in os.environ:
    db.execute("SET ca_cert_file = ?", [os.environ["SSL_CERT_FILE"]])
db.execute(
    "CREATE SECRET (TYPE s3, KEY_ID ?, SECRET ?, REGION ?, ENDPOINT ?, USE_SSL ?, URL_STYLE 'path')",
    [os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"], os.environ["AWS_REGION"], host, scheme == "https"],
)
root = f"s3://{os.environ['BUCKET']}/table"
db.execute(f"COPY (SELECT range AS id, range % 4 AS part FROM range(100000)) TO '{root}' (FORMAT parquet, PARTITION_BY part)")
found = db.execute(f"SELECT count(*), sum(id) FROM read_parquet('{root}/*/*.parquet', hive_partitioning = true) WHERE part = 3").fetchone()
assert found == (25_000, sum(range(3, 100_000, 4))), found
