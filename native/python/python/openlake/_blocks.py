"""The module that a `BlockStore` pickled by version 0.3.0 names."""

from ._kv.blocks import BlockStore

__all__ = ["BlockStore"]
