"""Checkpoints of Lightning in a bucket."""

import contextlib
import os
import re
import sys
from typing import Any

import fsspec
import torch

from ._client import Client, client_or_default
from ._threads import in_parallel
from .torch._frameworks import warn_if_untested
from .torch._process import warn, warn_if_cache

# The Trainer of each of the two distributions accepts only its own classes.
if "pytorch_lightning" in sys.modules and "lightning" not in sys.modules:
    from pytorch_lightning.callbacks import ModelCheckpoint as _ModelCheckpoint
    from pytorch_lightning.plugins.io import TorchCheckpointIO
else:
    from lightning.pytorch.callbacks import ModelCheckpoint as _ModelCheckpoint
    from lightning.pytorch.plugins.io import TorchCheckpointIO

__all__ = ["CheckpointIO", "ModelCheckpoint"]


def _url_of(path: object) -> str | None:
    scheme, separator, rest = str(path).partition("://")
    return f"s3://{rest}" if separator and scheme in ("openlake", "s3", "s3a") else None


def _folder_of(url: str) -> str:
    return url.rpartition("/")[0] + "/"


class CheckpointIO(TorchCheckpointIO):
    """A plugin that streams checkpoints whose paths begin with `openlake://` or `s3://`. An interrupted save changes nothing.

    Other paths are left to Lightning. As there, `storage_options` raises TypeError.

    Args:
        client: By default, a client that is configured by the environment.
    """

    _loaded_folder: str | None = None
    _saved_folders: frozenset[str] = frozenset()

    def __init__(self, client: Client | None = None) -> None:
        super().__init__()
        self._client = client

    def save_checkpoint(self, checkpoint: dict[str, Any], path: Any, storage_options: Any = None) -> None:
        url = _url_of(path)
        if url is None and re.search(r"(^|/)(openlake|s3a?):/", str(path)):
            raise ValueError(f"path is {str(path)!r}, which is on the local disk: expected the URL as a string, not as a Path")
        if url is None or storage_options is not None:
            super().save_checkpoint(checkpoint, path, storage_options)
        else:
            client = client_or_default(self._client)
            with client.open(url, "wb") as file:
                torch.save(checkpoint, file)  # type: ignore[arg-type, unused-ignore]
            assert file.info is not None
            warn_if_cache(url, file.info)
        self._saved_folders |= {_folder_of(url or str(path))}

    def load_checkpoint(
        self, path: Any, map_location: Any = lambda storage, _: storage, weights_only: bool | None = None, **options: Any
    ) -> dict[str, Any]:
        # Earlier releases of Lightning lack the argument.
        if weights_only is not None:
            options["weights_only"] = weights_only
        if (url := _url_of(path)) is None:
            return dict(super().load_checkpoint(path, map_location, **options))
        with client_or_default(self._client).open(url) as file:
            checkpoint: dict[str, Any] = torch.load(file, map_location=map_location, **options)
        self._loaded_folder = _folder_of(url)
        return checkpoint

    def remove_checkpoint(self, path: Any) -> None:
        if (url := _url_of(path)) is None:
            super().remove_checkpoint(path)
            return
        # Lightning's own ModelCheckpoint asks for this after a resume into a new folder.
        if self._saved_folders and _folder_of(url) == self._loaded_folder and self._loaded_folder not in self._saved_folders:
            warn(f"{path} is not deleted, because it belongs to the run that this one resumed: use openlake.lightning.ModelCheckpoint")
            return
        client, shards = client_or_default(self._client), []
        # A sharded checkpoint is a folder. A job that saves single files needs no permission to list.
        with contextlib.suppress(PermissionError):
            shards = [info.url for info in client.list(f"{url.rstrip('/')}/")]
        in_parallel(client.delete, [url, *shards], 16)


# The name is part of the key under which a checkpoint has the callback's state, so each of the two classes resumes from the other.
class ModelCheckpoint(_ModelCheckpoint):
    """Lightning's callback, with its arguments. It treats a folder in a bucket as Lightning treats a local one.

    `ckpt_path="last"` finds the checkpoint of `save_last`. Neither the checkpoint that a run has resumed from, nor one outside `dirpath`,
    is deleted. With `AsyncCheckpointIO`, a checkpoint stays until its successor is stored.
    """

    # The checkpoints that are due for deletion, each with its successor.
    _replaced: tuple[tuple[str, str], ...] = ()

    def setup(self, trainer: Any, pl_module: Any, stage: str) -> None:
        warn_if_untested(_ModelCheckpoint.__module__.partition(".")[0])
        super().setup(trainer, pl_module, stage)
        # Lightning has listed the folder. With that listing, s3fs would not find the checkpoints that CheckpointIO writes.
        self._fs.invalidate_cache()

    def teardown(self, trainer: Any, pl_module: Any, stage: str) -> None:
        super().teardown(trainer, pl_module, stage)
        self._remove_replaced(trainer)

    def _find_last_checkpoints(self, trainer: Any) -> set[str]:
        """Lightning returns the names of a listing, which have no scheme, and then looks for them on the local disk."""
        folder = str(self.dirpath or self._ModelCheckpoint__resolve_ckpt_dir(trainer))
        if _url_of(folder) is None:
            return set(super()._find_last_checkpoints(trainer))
        # Without `dirpath`, it is the local file system until `setup`. s3fs caches listings, and does not see what CheckpointIO writes.
        self._fs = fsspec.core.url_to_fs(folder)[0]
        self._fs.invalidate_cache()
        names = super()._find_last_checkpoints(trainer)
        self._fs.invalidate_cache()
        return {os.path.join(folder, os.path.basename(name)) for name in names}

    def _should_remove_checkpoint(self, trainer: Any, previous: str, current: str) -> bool:
        """Lightning makes these two exceptions only for local paths."""
        if (url := _url_of(previous)) is None:
            return bool(super()._should_remove_checkpoint(trainer, previous, current))
        folder = _url_of(self.dirpath)
        is_own = folder is not None and url.startswith(f"{folder.rstrip('/')}/")
        if not is_own or url in (_url_of(current), _url_of(trainer.ckpt_path)):
            return False
        if isinstance(trainer.strategy.checkpoint_io, CheckpointIO):
            return True
        # Another plugin may return from a save that is still running, or has failed.
        if trainer.is_global_zero:
            self._replaced += ((previous, current),)
            self._remove_replaced(trainer)
        return False

    def _remove_replaced(self, trainer: Any) -> None:
        """In order, because a successor may be due for deletion itself."""
        while self._replaced:
            previous, successor = self._replaced[0]
            self._fs.invalidate_cache()
            if not self._fs.exists(successor):
                return
            self._replaced = self._replaced[1:]
            # A later save may have taken the name again.
            if previous not in (self.best_model_path, self.last_model_path, *self.best_k_models):
                trainer.strategy.remove_checkpoint(previous)
