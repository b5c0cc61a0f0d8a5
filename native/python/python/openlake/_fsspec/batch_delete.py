"""Deletes many objects with one DeleteObjects request for each 1,000 keys."""

import base64
import hashlib
import re
from collections.abc import Collection
from html import escape
from xml.etree import ElementTree

from .._client import Client
from .._empty_folders import empty_parents
from .._errors import denied
from .._requests import send
from .._threads import in_parallel

_KEYS_PER_REQUEST = 1000
_THREADS = 16
# XML cannot hold most control characters, and parsers change line ends.
_NOT_IN_XML = re.compile("[\x00-\x1f\x7f-\x9f\u2028\ufffe\uffff]")


def _delete_keys(client: Client, bucket: str, keys: list[str], optional: Collection[str]) -> None:
    document = "<Delete><Quiet>true</Quiet>" + "".join(f"<Object><Key>{escape(key, quote=False)}</Key></Object>" for key in keys)
    document += "</Delete>"
    digest = base64.b64encode(hashlib.md5(document.encode(), usedforsecurity=False).digest()).decode()
    response = send(client._engine(), "POST", f"s3://{bucket}", {"delete": ""}, headers={"content-md5": digest}, body=document)
    for error in ElementTree.fromstring(response.body.lstrip()).iterfind("{*}Error"):
        name, code = f"{bucket}/{error.findtext('{*}Key')}", error.findtext("{*}Code", "")
        if code != "AccessDenied":
            # Unlike a key of a batch, a request of its own is repeated after a passing failure.
            client.delete(f"s3://{name}")
        elif name not in optional:
            raise denied(f"s3://{name}: {error.findtext('{*}Message')}", code)


def delete_all(client: Client, names: Collection[str], optional: Collection[str] = ()) -> None:
    """`names` are BUCKET/KEY. A denial is no error for those in `optional`."""
    endpoint_url, single, by_bucket = client._engine().settings.endpoint_url, list[str](), dict[str, list[str]]()
    for name in sorted(names):
        # `Client.delete` keeps track of the directories of `makedirs`.
        if name not in optional and (len(names) == 1 or empty_parents(endpoint_url, name)) or _NOT_IN_XML.search(name):
            single.append(f"s3://{name}")
        else:
            bucket, _, key = name.partition("/")
            by_bucket.setdefault(bucket, []).append(key)
    for bucket, keys in by_bucket.items():
        for start in range(0, len(keys), _KEYS_PER_REQUEST):
            batch = keys[start : start + _KEYS_PER_REQUEST]
            try:
                _delete_keys(client, bucket, batch, optional)
            except OSError as error:
                if getattr(error, "code", "") != "NotImplemented":
                    raise
                single += (f"s3://{bucket}/{key}" for key in batch)
    in_parallel(client.delete, single, _THREADS)
