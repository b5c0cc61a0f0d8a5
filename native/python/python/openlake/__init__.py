"""A fast S3 client for OpenLake and other object stores."""

import importlib
from typing import TYPE_CHECKING

from ._native import __version__

# Each name is imported at its first use, because asyncio alone takes longer to import than a small download does.
_MODULES = {
    "AsyncClient": "_async_client",
    "BlockStore": "_kv.blocks",
    "Buffer": "_buffers",
    "Client": "_client",
    "Difference": "_verification",
    "ModelChangedError": "_errors",
    "ModelVersion": "_versions",
    "ModelVersions": "_versions",
    "ObjectInfo": "_object_info",
    "ObjectWriter": "_writer",
    "OpenLakeError": "_errors",
    "Verification": "_verification",
}

if TYPE_CHECKING:
    from ._async_client import AsyncClient
    from ._buffers import Buffer
    from ._client import Client
    from ._errors import ModelChangedError, OpenLakeError
    from ._kv.blocks import BlockStore
    from ._object_info import ObjectInfo
    from ._verification import Difference, Verification
    from ._versions import ModelVersion, ModelVersions
    from ._writer import ObjectWriter
else:
    # Hidden from type checkers, which would accept any misspelled name.
    def __getattr__(name: str) -> object:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        value = globals()[name] = getattr(importlib.import_module(f".{_MODULES[name]}", __name__), name)
        return value

    def __dir__() -> list[str]:
        return sorted({*globals(), *_MODULES})


__all__ = [
    "AsyncClient",
    "BlockStore",
    "Buffer",
    "Client",
    "Difference",
    "ModelChangedError",
    "ModelVersion",
    "ModelVersions",
    "ObjectInfo",
    "ObjectWriter",
    "OpenLakeError",
    "Verification",
    "__version__",
]
