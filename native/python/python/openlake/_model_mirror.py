"""Local folders that stand for a model in a bucket. Frameworks read its configuration, its tokenizer and its heads only from those."""

import hashlib
import os
import re
from collections.abc import Iterable, Mapping

from ._client import Client, ObjectInfo
from ._invalidated_files import is_invalidated
from ._local_files import has_same_content
from ._local_io import local_path, replacing
from ._model_files import files_in_index, read_local
from ._model_listing import Listing, list_model
from ._reader import read_bytes
from ._threads import in_parallel
from ._weight_names import INDEX, MAX_HEADER_BYTES

_THREADS = 8
_VERSIONED_FOLDER = re.compile(r"/openlake/[0-9a-f]{32}/[^/]+$")
# Neither a pickle nor a ZIP file begins like this.
_PLACEHOLDER = b"\0openlake has not downloaded this file. Use a local copy of the model.\n"


def download(client: Client, files: Mapping[str, ObjectInfo], names: Iterable[str], folder: str) -> None:
    """Keeps a local file only if it provably has the content of its object. A power failure can leave an empty one."""

    def fetch(name: str) -> None:
        path = local_path(folder, name)
        if not (os.path.isfile(path) and has_same_content(client._engine(), files[name].url, path)):
            client.download_file(files[name].url, path)

    in_parallel(fetch, list(names), _THREADS)


def indexed_files(listing: Listing, folder: str) -> set[str]:
    """Needs the small files in the folder."""
    indexes = [(os.path.dirname(name), read_local(folder, name)) for name in filter(INDEX.fullmatch, listing.files)]
    return {os.path.join(parent, file) for parent, text in indexes for file in files_in_index(text)}


def folder_name(prefix: str) -> str:
    """Frameworks recognize some models by their path, for example to choose a chat template."""
    return re.sub(r"[^\w.-]+", "_", prefix.removeprefix("s3://")).strip("_")[-60:].lstrip(".") or "model"


def _versions_digest(client: Client, prefix: str, files: Iterable[ObjectInfo]) -> str:
    versions = repr((client.stats()["endpoint_url"], prefix, sorted((info.url.removeprefix(prefix), info.etag) for info in files)))
    return hashlib.sha256(versions.encode()).hexdigest()[:32]


def versioned_folder(client: Client, prefix: str, files: Iterable[ObjectInfo], cache_folder: str) -> str:
    """It is named after the versions of its files, so a replaced model gets another, and processes can share one."""
    folder = os.path.join(cache_folder, "openlake", _versions_digest(client, prefix, files), folder_name(prefix))
    os.makedirs(folder, exist_ok=True)
    return folder


def is_current(client: Client, prefix: str, folder: str) -> bool:
    """Whether the bucket still has the model for which `mirror_model` returned this folder."""
    return os.path.basename(os.path.dirname(folder)) == _versions_digest(client, prefix, list_model(client, prefix).files.values())


def is_versioned_folder(path: str) -> bool:
    return _VERSIONED_FOLDER.search(path) is not None


def _header(client: Client, info: ObjectInfo) -> bytes:
    """The file ends where its tensors would begin. Whatever reads them fails, where a sparse file would give it zeros."""
    length = int.from_bytes(start := read_bytes(client._engine(), info, 0, 8), "little")
    # The loader says what is wrong with an invalid file.
    return read_bytes(client._engine(), info, 0, 8 + length) if length <= MAX_HEADER_BYTES else start


def _write(folder: str, name: str, content: bytes) -> None:
    path = local_path(folder, name)
    if not (os.path.isfile(path) and os.path.getsize(path) == len(content) and read_local(folder, name) == content):
        with replacing(path) as write:
            write(content)


def mirror_model(client: Client, prefix: str, cache_folder: str, with_pickled: bool = True) -> str:
    """The folder for an engine. Safetensors files that its loader streams have only their headers.

    A model without safetensors cannot be streamed, and is downloaded, unless `with_pickled` is false.
    """
    listing = list_model(client, prefix)
    files, folder = listing.files, versioned_folder(client, prefix, listing.files.values(), cache_folder)
    download(client, files, listing.small_files(), folder)
    indexed = indexed_files(listing, folder)
    whole = set(listing.side_weights(indexed))
    streamed = [name for name in files if name.endswith(".safetensors") and name not in whole]
    pickled = [name for name in listing.pickled_weights() if name not in whole]
    if any("/" not in name or name in indexed for name in streamed):
        # Engines skip a missing file without a message.
        for name in pickled:
            _write(folder, name, _PLACEHOLDER)
    elif with_pickled:
        whole.update(pickled)
    download(client, files, whole, folder)

    def write_header(name: str) -> None:
        # The remote of a link that ignores deletes keeps a file that other weights have superseded.
        if not is_invalidated(client, files[name]):
            _write(folder, name, _header(client, files[name]))

    in_parallel(write_header, streamed, _THREADS)
    return folder
