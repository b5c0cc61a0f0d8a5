"""PyTorch on OpenLake: safetensors models, distributed checkpoints and datasets. The manual is docs/operating/pytorch.md."""

from . import _minimum_release  # noqa: F401 (first, because the other modules fail obscurely with an old PyTorch)
from ._checkpoint_deletion import delete_checkpoint, delete_incomplete
from ._checkpoint_reader import StorageReader
from ._checkpoint_writer import BackgroundStager, StorageWriter
from ._datasets import IterableDataset, MapDataset, Sample
from ._header import SafetensorsError
from ._iterate import iter_tensors
from ._load import load_file, load_model, read_metadata
from ._save import save_file, save_model
from ._slices import Chunk
from ._sources import write_index
from ._staging import release_staging_memory

__all__ = [
    "BackgroundStager",
    "Chunk",
    "IterableDataset",
    "MapDataset",
    "SafetensorsError",
    "Sample",
    "StorageReader",
    "StorageWriter",
    "delete_checkpoint",
    "delete_incomplete",
    "iter_tensors",
    "load_file",
    "load_model",
    "read_metadata",
    "release_staging_memory",
    "save_file",
    "save_model",
    "write_index",
]
