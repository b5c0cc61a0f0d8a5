"""The buckets and the clients of the benchmark, for the store that the environment names."""

import botocore.session
from device import MIB, random_bytes, sized
from timing import step

import openlake

BUCKET = "s3://gpu"
CLIENT_OPTIONS = {} if step["concurrency"] is None else {"concurrency": step["concurrency"]}


def create_bucket(url: str, **options: object) -> None:
    s3, name = botocore.session.Session().create_client("s3"), url.removeprefix("s3://")
    if name not in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]:
        s3.create_bucket(Bucket=name, **options)


def warm_client(transport: str = "auto") -> openlake.Client:
    """A client that has opened its connections and pinned its memory, so that no row counts these as the host memory of a call."""
    create_bucket(BUCKET)
    client, url, buffer = openlake.Client(transport, **CLIENT_OPTIONS), f"{BUCKET}/warm-up", random_bytes(sized(512, 1) * MIB)
    client.put_from(url, buffer)
    client.get_into(url, buffer)
    client.delete(url)
    return client


def delete_all(client: openlake.Client, prefix: str) -> None:
    """Before a save, so that its check cannot read what an earlier one stored."""
    for info in list(client.list(prefix)):
        client.delete(info.url)
