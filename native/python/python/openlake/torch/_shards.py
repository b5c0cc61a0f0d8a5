"""Finds the safetensors files of a model from the URL of a file, of an index, or of a prefix, and checks that they belong together."""

import re
from collections.abc import Callable, Collection
from dataclasses import dataclass
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import TypeVar

from .. import Client
from .._errors import not_found
from .._invalidated_files import is_invalidated
from .._model_files import VERSIONS_NAME
from .._requests import send
from .._threads import in_parallel
from .._weight_names import CONSOLIDATED, INDEX_NAME, SAVE_ID_KEY, SHARD, SINGLE_NAME, UNFINISHED_NAME, index_name, usual_name, whole_name
from ._header import MAX_JSON_BYTES, Header, SafetensorsError, invalid, parse_json, read_header
from ._process import error_code, warn

T = TypeVar("T")

INDEX_SUFFIX = ".index.json"
_NUMBERED = re.compile(r"(.*)-\d+-of-(\d+)\.safetensors")


@dataclass(frozen=True)
class _Index:
    # The URL of each tensor's file.
    files: dict[str, str]
    # Release 0.2.0 wrote it only into the shards.
    save_id: object


def check_url(url: object) -> None:
    if not isinstance(url, str) or not re.match(r"s3://[^/]", url):
        raise ValueError(f"url is {url!r}: expected a string s3://BUCKET/KEY")


def _read_index(client: Client, url: str) -> _Index:
    source = client.stat(url)
    if not 0 < source.size <= MAX_JSON_BYTES:
        raise invalid(url, "the size of the index", source.size, f"1 to {MAX_JSON_BYTES} bytes")
    text = bytearray(source.size)
    client.get_ranges_into(source, [(0, text)])
    document = parse_json(url, "the index", text)
    files, metadata = document.get("weight_map"), document.get("metadata")
    if not isinstance(files, dict):
        raise invalid(url, "weight_map", files, "an object that maps tensor names to file names")
    for name, file in files.items():
        if not isinstance(file, str) or {"", ".", ".."} & set(file.split("/")):
            raise invalid(url, f"the file of {name!r}", file, "a path below the prefix of the index")
    prefix = url.rpartition("/")[0]
    save_id = metadata.get(SAVE_ID_KEY) if isinstance(metadata, dict) else None
    return _Index({name: f"{prefix}/{file}" for name, file in files.items()}, save_id)


def if_visible(read: Callable[[], T]) -> T | None:
    """None for a missing key, which S3 reports as denied without the permission to list."""
    try:
        return read()
    except (FileNotFoundError, PermissionError) as error:
        if error_code(error) not in ("NoSuchKey", "AccessDenied"):
            raise
        return None


def _names_in(client: Client, prefix: str) -> list[str]:
    return [name for entry in client.list(prefix) if "/" not in (name := entry.url[len(prefix) :])]


def _modified(client: Client, url: str) -> datetime:
    return parsedate_to_datetime(send(client._engine(), "HEAD", url).headers["last-modified"])


def _choose(client: Client, single: str, index_url: str, index: _Index) -> _Index | list[str]:
    """For a folder with both forms of a model. transformers loads the single file, and vLLM the index."""
    first = if_visible(lambda: read_header(client, min(index.files.values()))) if index.files else None
    if first is None:
        # transformers deletes the shards that a single file replaces, but not their index.
        warn(f"loading {single}, but vLLM fails on {index_url}, whose shards are gone: delete that index")
        return [single]
    if index.save_id is None and SAVE_ID_KEY in first.metadata and _modified(client, single) <= _modified(client, index_url):
        # Release 0.2.0 left the file that its save replaced.
        warn(f"loading {index_url}, but other programs may load the older {single}: delete that file")
        return index
    raise SafetensorsError(f"{single} and {index_url} may be two models, and readers differ in which they load: delete the outdated one")


def _resolve_index(client: Client, single: str) -> _Index | list[str] | None:
    """None if these weights have no index."""
    url = index_name(single)
    try:
        index = if_visible(lambda: _read_index(client, url))
    except SafetensorsError:
        # The remote of a link that ignores deletes keeps the index that an earlier release has replaced with a single file.
        if is_invalidated(client, client.stat(url)) and if_visible(lambda: client.stat(single)) is not None:
            return [single]
        raise
    if index is None:
        return None
    other = None if single in index.files.values() else if_visible(lambda: client.stat(single))
    return index if other is None or is_invalidated(client, other) else _choose(client, single, url, index)


def is_single_file_current(client: Client, single: str) -> bool:
    """For weights that also have an index. Raises if neither is known to be the outdated one."""
    found = _resolve_index(client, single)
    return not isinstance(found, _Index) or single in found.files.values()


def _resolve_prefix(client: Client, prefix: str) -> _Index | list[str]:
    """What transformers loads, which needs no permission to list. Otherwise another index, or the files directly below the prefix."""
    single = prefix + SINGLE_NAME
    if (indexed := _resolve_index(client, single)) is not None:
        return indexed
    has_single = if_visible(lambda: client.stat(single)) is not None
    names = (if_visible(lambda: _names_in(client, prefix)) or []) if has_single else _names_in(client, prefix)
    names = [name for name in names if name.endswith((".safetensors", ".safetensors" + INDEX_SUFFIX))]
    names = [name for name in names if not CONSOLIDATED.fullmatch(name.removesuffix(INDEX_SUFFIX))] or names
    if has_single:
        if others := [name for name in names if name != SINGLE_NAME]:
            warn(f"loading only {single}, as transformers does, and not {', '.join(others)}")
        return [single]
    urls = [prefix + name for name in names]
    indexes = [url for url in urls if url.endswith(INDEX_SUFFIX)]
    if len(indexes) > 1:
        raise SafetensorsError(f"{prefix} has {len(indexes)} indexes: expected the URL of one of {', '.join(indexes)}")
    if indexes:
        return _read_index(client, indexes[0])
    if not urls:
        if if_visible(lambda: client.stat(prefix + VERSIONS_NAME)):
            raise not_found(f"{prefix} has versions of a model: load one with openlake.ModelVersions", "NoSuchKey")
        raise not_found(f"{prefix} has no {INDEX_NAME} and no *.safetensors", "NoSuchKey")
    series = [(match[1], match[2]) for url in urls if (match := _NUMBERED.fullmatch(url))]
    for stem, count in set(series):
        if (found := series.count((stem, count))) != int(count):
            raise SafetensorsError(f"{stem}-*-of-{count}.safetensors is incomplete: found {found} files, expected {int(count)}")
    return urls


def _renamed_shard(client: Client, url: str) -> list[str] | None:
    """A save that replaces a model puts an ID into the usual name of a shard."""
    index = if_visible(lambda: _read_index(client, index_name(whole_name(url) or url)))
    files = set(index.files.values()) if index else ()
    return [file for file in files if usual_name(file) == url and file != url] or None


def _resolve(client: Client, url: str, use: Callable[[_Index | list[str]], T]) -> T:
    check_url(url)
    if url.endswith("/") or url.count("/") == 2:
        return use(_resolve_prefix(client, url.removesuffix("/") + "/"))
    if url.endswith(INDEX_SUFFIX):
        return use(_read_index(client, url))
    try:
        return use([url])
    except (FileNotFoundError, PermissionError):
        found: _Index | list[str] | None = _renamed_shard(client, url) if SHARD.fullmatch(url) else None
        if not url.endswith(".safetensors"):
            # The name of a model's folder is often written without the slash.
            found = if_visible(lambda: _resolve_prefix(client, url + "/"))
        if found is None:
            raise
    return use(found)


def find_tensors(client: Client, url: str, wanted: Callable[[str], bool] | Collection[str]) -> dict[str, Header]:
    """The header that describes each wanted tensor. If an index lists all names of a collection, only their files are opened."""
    return _resolve(client, url, lambda found: _find_in(client, url, found, wanted))


def find_files(client: Client, url: str) -> list[Header]:
    """The files of one save, in the order in which transformers reads them. As there, an index only names the files."""

    def read(found: _Index | list[str]) -> list[Header]:
        headers = _read_headers(client, _files_of(url, found) if isinstance(found, _Index) else set(found))
        _check_one_save(url, headers)
        return list(headers.values())

    return _resolve(client, url, read)


def _read_headers(client: Client, files: set[str]) -> dict[str, Header]:
    urls = sorted(files)
    return dict(zip(urls, in_parallel(lambda file: read_header(client, file), urls), strict=True))


def _mixed(url: str) -> SafetensorsError:
    return SafetensorsError(f"{url}: the shards are from different saves: a save is in progress or was interrupted")


def _check_one_save(url: str, headers: dict[str, Header]) -> None:
    if len({header.metadata.get(SAVE_ID_KEY) for header in headers.values()}) > 1:
        raise _mixed(url)


def _files_of(url: str, index: _Index) -> set[str]:
    files = set(index.files.values())
    if any(file.endswith("/" + UNFINISHED_NAME) for file in files):
        raise _mixed(url)
    return files


def _other_headers(client: Client, urls: list[str]) -> dict[str, Header]:
    """A process may have only the shards that it needs, or be allowed to read only those."""
    headers = dict(zip(urls, in_parallel(lambda file: if_visible(lambda: read_header(client, file)), urls), strict=True))
    if unread := [file for file, header in headers.items() if header is None]:
        warn(f"cannot read {', '.join(unread)}: any tensors there that the index omits are not loaded")
    return {file: header for file, header in headers.items() if header is not None}


def _find_by_index(client: Client, url: str, index: _Index, wanted: Callable[[str], bool] | Collection[str]) -> dict[str, Header]:
    files, is_wanted = _files_of(url, index), wanted if callable(wanted) else wanted.__contains__
    listed = {name: file for name, file in index.files.items() if is_wanted(name)}
    headers = _read_headers(client, set(listed.values()))
    # Other processes load other shards, so these must also match the ones that this call does not need.
    if any(header.metadata.get(SAVE_ID_KEY) != index.save_id for header in headers.values()):
        headers.update(_read_headers(client, files - headers.keys()))
    if callable(wanted) or len(listed) < len(wanted):
        headers.update(_other_headers(client, sorted(files - headers.keys())))
    _check_one_save(url, headers)
    for name, file in listed.items():
        if name not in headers[file].entries:
            raise SafetensorsError(f"{file} has no tensor {name!r}, which the index assigns to it")
    last = {name: file for file in sorted(headers) for name in headers[file].entries if is_wanted(name)}
    if disputed := [name for name, file in listed.items() if last[name] != file]:
        name, more = disputed[0], f" The same holds for {len(disputed) - 1} more." if len(disputed) > 1 else ""
        warn(f"loading {name!r} from {listed[name]}, as the index says, but transformers loads the one in {last[name]}.{more}")
    return {name: headers[file] for name, file in {**listed, **last, **listed}.items()}


def _find_in(client: Client, url: str, found: _Index | list[str], wanted: Callable[[str], bool] | Collection[str]) -> dict[str, Header]:
    if isinstance(found, _Index):
        files = set(found.files.values())
        if found.save_id is None or [file.rpartition("/")[2] for file in files] != [SINGLE_NAME]:
            return _find_by_index(client, url, found, wanted)
        # A save replaces this file in place, so the index may still list the tensors of the previous one.
        found = list(files)
    headers = _read_headers(client, set(found))
    _check_one_save(url, headers)
    tensors: dict[str, Header] = {}
    for file, header in headers.items():
        for name in filter(wanted if callable(wanted) else wanted.__contains__, header.entries):
            if name in tensors:
                raise SafetensorsError(f"{name!r} is in {tensors[name].source.url} and in {file}: expected the URL of a file or an index")
            tensors[name] = header
    return tensors
