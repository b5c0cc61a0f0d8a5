"""A fast S3 client for OpenLake and other object stores."""

from ._blocks import BlockStore
from ._buffers import Buffer
from ._client import Client, ObjectInfo
from ._errors import OpenLakeError
from ._native import __version__

__all__ = ["BlockStore", "Buffer", "Client", "ObjectInfo", "OpenLakeError", "__version__"]
