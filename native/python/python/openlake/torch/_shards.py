"""Finds the safetensors files of a model from the URL of a file, of an index, or of a prefix, and checks that they belong together."""

import contextlib
import re
from collections.abc import Callable

from .. import Client
from ._header import MAX_JSON_BYTES, Header, SafetensorsError, invalid, parse_json, read_header
from ._transfer import in_parallel

INDEX_NAME = "model.safetensors.index.json"
INDEX_SUFFIX = ".index.json"
# In the metadata of each shard that `save_file` writes. Shards are replaced one by one, so an interrupted save leaves a mixture.
SAVE_ID_KEY = "openlake_save_id"
_NUMBERED = re.compile(r"(.*)-\d+-of-(\d+)\.safetensors")


def check_url(url: object) -> None:
    if not isinstance(url, str) or not re.match(r"s3://[^/]", url):
        raise ValueError(f"url is {url!r}: expected a string s3://BUCKET/KEY")


def _read_index(client: Client, url: str) -> dict[str, str]:
    """The URL of each tensor's file."""
    source = client.stat(url)
    if not 0 < source.size <= MAX_JSON_BYTES:
        raise invalid(url, "the size of the index", source.size, f"1 to {MAX_JSON_BYTES} bytes")
    text = bytearray(source.size)
    client.get_ranges_into(source, [(0, text)])
    files = parse_json(url, "the index", text).get("weight_map")
    if not isinstance(files, dict):
        raise invalid(url, "weight_map", files, "an object that maps tensor names to file names")
    for name, file in files.items():
        if not isinstance(file, str) or {"", ".", ".."} & set(file.split("/")):
            raise invalid(url, f"the file of {name!r}", file, "a path below the prefix of the index")
    prefix = url.rpartition("/")[0]
    return {name: f"{prefix}/{file}" for name, file in files.items()}


def _resolve_prefix(client: Client, prefix: str) -> dict[str, str] | list[str]:
    """An index if there is one, and otherwise the files directly below the prefix."""
    try:
        # First, because it needs no permission to list.
        return _read_index(client, prefix + INDEX_NAME)
    except FileNotFoundError:
        urls = [entry.url for entry in client.list(prefix) if "/" not in entry.url[len(prefix) :]]
    indexes = [url for url in urls if url.endswith(".safetensors.index.json")]
    if len(indexes) > 1:
        raise SafetensorsError(f"{prefix} has {len(indexes)} indexes: expected the URL of one of {', '.join(indexes)}")
    if indexes:
        return _read_index(client, indexes[0])
    files = [url for url in urls if url.endswith(".safetensors")]
    if not files:
        raise FileNotFoundError(f"{prefix} has no {INDEX_NAME} and no *.safetensors")
    series = [(match[1], match[2]) for url in files if (match := _NUMBERED.fullmatch(url))]
    for stem, count in set(series):
        if (found := series.count((stem, count))) != int(count):
            raise SafetensorsError(f"{stem}-*-of-{count}.safetensors is incomplete: found {found} files, expected {int(count)}")
    return files


def find_tensors(client: Client, url: str, is_wanted: Callable[[str], bool]) -> dict[str, Header]:
    """The header that describes each wanted tensor. With an index, only the files that have wanted tensors are opened."""
    check_url(url)
    if url.endswith("/") or url.count("/") == 2:
        return _find_in(client, url, _resolve_prefix(client, url.removesuffix("/") + "/"), is_wanted)
    if url.endswith(INDEX_SUFFIX):
        return _find_in(client, url, _read_index(client, url), is_wanted)
    try:
        return _find_in(client, url, [url], is_wanted)
    except FileNotFoundError:
        # The name of a model's folder is often written without the slash.
        found = None
        if not url.endswith(".safetensors"):
            with contextlib.suppress(FileNotFoundError, PermissionError):
                found = _resolve_prefix(client, url + "/")
        if found is None:
            raise
    return _find_in(client, url, found, is_wanted)


def _find_in(client: Client, url: str, found: dict[str, str] | list[str], is_wanted: Callable[[str], bool]) -> dict[str, Header]:
    index = {name: file for name, file in found.items() if is_wanted(name)} if isinstance(found, dict) else None
    files = sorted(set(found if index is None else index.values()))
    headers = dict(zip(files, in_parallel(lambda file: read_header(client, file), files), strict=True))
    if len({header.metadata.get(SAVE_ID_KEY) for header in headers.values()}) > 1:
        raise SafetensorsError(f"{url}: the shards are from different saves: a save is in progress or was interrupted")
    if index is not None:
        for name, file in index.items():
            if name not in headers[file].entries:
                raise SafetensorsError(f"{file} has no tensor {name!r}, which the index assigns to it")
        return {name: headers[file] for name, file in index.items()}
    tensors: dict[str, Header] = {}
    for file, header in headers.items():
        for name in filter(is_wanted, header.entries):
            if name in tensors:
                raise SafetensorsError(f"{name!r} is in {tensors[name].source.url} and in {file}: expected the URL of a file or an index")
            tensors[name] = header
    return tensors
