"""A CheckpointIO for Lightning that streams checkpoints to and from a bucket."""

import sys
from typing import Any

import torch

from ._client import Client
from ._default_client import client_or_default
from .torch._process import warn_if_cache

# The Trainer of each of the two distributions accepts only its own classes.
if "pytorch_lightning" in sys.modules and "lightning" not in sys.modules:
    from pytorch_lightning.plugins.io import TorchCheckpointIO
else:
    from lightning.pytorch.plugins.io import TorchCheckpointIO


def _url_of(path: object) -> str | None:
    scheme, separator, rest = str(path).partition("://")
    return f"s3://{rest}" if separator and scheme in ("openlake", "s3") else None


class CheckpointIO(TorchCheckpointIO):
    """For paths that begin with `openlake://` or `s3://`. Others are left to Lightning. An interrupted save changes nothing."""

    def __init__(self, client: Client | None = None) -> None:
        super().__init__()
        self._client = client

    def save_checkpoint(self, checkpoint: dict[str, Any], path: Any, storage_options: Any = None) -> None:
        if (url := _url_of(path)) is None or storage_options is not None:
            super().save_checkpoint(checkpoint, path, storage_options)
            return
        client = client_or_default(self._client)
        with client.open(url, "wb") as file:
            torch.save(checkpoint, file)  # type: ignore[arg-type, unused-ignore]
        assert file.info is not None
        warn_if_cache(client, url, file.info)

    def load_checkpoint(self, path: Any, map_location: Any = lambda storage, _: storage, **options: Any) -> dict[str, Any]:
        if (url := _url_of(path)) is None:
            return dict(super().load_checkpoint(path, map_location, **options))
        with client_or_default(self._client).open(url) as file:
            checkpoint: dict[str, Any] = torch.load(file, map_location=map_location, **options)
        return checkpoint

    def remove_checkpoint(self, path: Any) -> None:
        if (url := _url_of(path)) is None:
            super().remove_checkpoint(path)
        else:
            client_or_default(self._client).delete(url)
