"""Gets the listing of a dataset's prefix: from the store once for all ranks that ask at the same time, or from an index."""

import bisect
import io
import itertools
import os
from collections.abc import Callable, Iterable, Iterator
from typing import IO

from .. import Client, ObjectInfo
from ._host_files import host_file
from ._listing import Entry, Listing, encode
from ._process import client_or_default, error_code, known_ranks
from ._relay import store_address, write_once

_COPIED_BYTES = 16 << 20


def _objects(client: Client, prefix: str) -> Iterator[ObjectInfo]:
    listing = client.list(prefix)
    try:
        first = list(itertools.islice(listing, 1))
    except PermissionError:
        # The grant of a folder allows only prefixes with its final slash.
        if prefix.endswith("/") or not (first := list(itertools.islice(listing := client.list(f"{prefix}/"), 1))):
            raise
    return itertools.chain(first, listing)


def _listed(client: Client, prefix: str) -> Iterator[Entry]:
    # Consoles and file system gateways create an empty object for each folder.
    return ((info.url, info.size) for info in _objects(client, prefix) if info.size > 0 or not info.url.endswith("/"))


def _without_siblings(prefix: str, entries: Iterable[Entry]) -> Iterator[Entry]:
    """Passes the entries on, but raises once it has seen both the folder that the prefix names and another folder that it matches."""
    own, sibling, has_own = f"{prefix}/", None, False
    for entry in entries:
        name, separator, _ = entry[0][len(prefix) :].partition("/")
        if separator and name:
            sibling = f"{prefix}{name}/"
        elif separator:
            has_own = True
        if has_own and sibling and not prefix.endswith("/"):
            remedy = "To read several folders, give their parent and select"
            raise ValueError(f"the prefix is {prefix!r}, which also matches the folder {sibling!r}: expected {own!r}. {remedy}")
        yield entry


def _refuse_siblings(prefix: str, listing: Listing) -> None:
    """A listing is sorted, so it skips the folder itself, which may have millions of objects."""
    # "0" is the character after "/".
    start, end = (bisect.bisect_left(listing, (prefix + character, 0)) for character in "/0")
    if start < end and not prefix.endswith("/"):
        positions = itertools.chain(range(start + 1), range(end, len(listing)))
        for _ in _without_siblings(prefix, map(listing.__getitem__, positions)):
            pass


def _spooled(identity: object, write: Callable[[IO[bytes]], None], name: str = "the listing") -> Listing:
    try:
        file = host_file(identity, write)
    except OSError as error:
        if error_code(error) is not None:
            raise
        # There is no room for a temporary file.
        write(file := io.BytesIO())
    return Listing(file, name)


def _job() -> object:
    """Equal on the ranks of a job, and None for a single process.

    Jobs share nothing: another may be suspended, or may have written objects after a listing of this one began.
    """
    if (known_ranks() or (0, 1))[1] == 1:
        return None
    master = os.environ.get("MASTER_ADDR"), os.environ.get("MASTER_PORT")
    return master if all(master) else store_address() or os.getppid()


def _list_once(client: Client, prefix: str) -> Listing:
    def pieces() -> Iterator[bytes]:
        return encode(_listed(client, prefix))

    if (job := _job()) is None:
        return _spooled(None, lambda file: file.writelines(pieces()))
    identity = client.stats()["endpoint_url"], prefix, os.environ.get("TORCHELASTIC_RESTART_COUNT")
    return _spooled((job, identity), lambda file: write_once(identity, pieces, file))


def _read_index(client: Client, prefix: str, url: str) -> Listing:
    info = client.stat(url)

    def copy(file: IO[bytes]) -> None:
        for start in range(0, info.size, _COPIED_BYTES):
            client.get_ranges_into(info, [(start, piece := bytearray(min(_COPIED_BYTES, info.size - start)))])
            file.write(piece)

    listing = _spooled(None if (job := _job()) is None else (job, client.stats()["endpoint_url"], info), copy, url)
    if listing.prefix != prefix:
        raise ValueError(f"index is {url!r}, which lists {listing.prefix!r}: expected an index of {prefix!r}")
    return listing


def listing_of(client: Client, prefix: str, index: str | None, select: Callable[[str], bool] | None) -> Listing:
    listing = _list_once(client, prefix) if index is None else _read_index(client, prefix, index)
    if select is not None:
        listing = _selected(listing, select)
    _refuse_siblings(prefix, listing)
    return listing


def _selected(whole: Listing, select: Callable[[str], bool]) -> Listing:
    # Functions cannot be compared, so each process applies its own. It does so once, because a predicate may have a state.
    accepted = bytes(bool(select(url)) for url, _ in whole)
    return _spooled(None, lambda file: file.writelines(encode(whole[each] for each in itertools.compress(range(len(whole)), accepted))))


def write_index(prefix: str, url: str, *, client: Client | None = None) -> None:
    """Lists a prefix, and stores the result for the argument `index` of a dataset. Call it in one process.

    Args:
        prefix: The `source` of the dataset.
        url: The object to write.
        client: By default, a client that is configured by the environment.

    Raises:
        FileNotFoundError: The prefix has no objects.
        ValueError: `url` is below the prefix, where it would be a sample. Or the prefix also matches a sibling of its folder.
    """
    if url.startswith(prefix):
        raise ValueError(f"url is {url!r}: expected one that does not start with {prefix!r}, because the index would be a sample")
    client = client_or_default(client)
    entries = _without_siblings(prefix, _listed(client, prefix))
    if (first := next(entries, None)) is None:
        raise FileNotFoundError(f"{prefix} has no objects")
    with client.open(url, "wb") as file:
        for piece in encode(itertools.chain([first], entries), prefix):
            file.write(piece)
