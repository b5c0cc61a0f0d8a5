"""A fast S3 client for OpenLake and other object stores."""

from ._async_client import AsyncClient
from ._buffers import Buffer
from ._client import Client, ObjectInfo
from ._errors import OpenLakeError
from ._kv.blocks import BlockStore
from ._native import __version__
from ._verification import Difference, Verification
from ._writer import ObjectWriter

__all__ = [
    "AsyncClient",
    "BlockStore",
    "Buffer",
    "Client",
    "Difference",
    "ObjectInfo",
    "ObjectWriter",
    "OpenLakeError",
    "Verification",
    "__version__",
]
