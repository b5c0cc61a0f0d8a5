"""PyTorch on OpenLake: safetensors models, distributed checkpoints and datasets. The manual is docs/operating/pytorch.md."""

from ._checkpoint_reader import StorageReader
from ._checkpoint_writer import StorageWriter, delete_checkpoint, delete_incomplete
from ._datasets import IterableDataset, MapDataset, Sample
from ._header import SafetensorsError
from ._load import iter_tensors, load_file, load_model, read_metadata
from ._save import save_file, save_model
from ._slices import Chunk
from ._sources import write_index

__all__ = [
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
    "save_file",
    "save_model",
    "write_index",
]
