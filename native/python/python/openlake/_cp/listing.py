"""What a bucket holds at the places of a copy. One request describes up to 1,000 objects, where a HEAD describes one."""

import os
import threading
from collections.abc import Collection
from typing import NamedTuple

from .._client import Client

# The target may hold far more objects than the source. A page costs about as much as this many HEADs, which describe the rest.
_FILES_PER_PAGE = 100


class Listed(NamedTuple):
    size: int
    etag: str


class _Pages(NamedTuple):
    objects: dict[str, Listed]
    # They have all objects up to this URL.
    last_url: str


class Listing:
    """It lists at the first question, and only once. A single object is left to a HEAD, which involves only one erasure set."""

    def __init__(self, client: Client, urls: Collection[str]) -> None:
        self._client = client
        self._urls = set(urls)
        self._pages = None if len(self._urls) > 1 else _Pages({}, "")
        self._lock = threading.Lock()

    def find(self, url: str) -> Listed | None:
        return self._listed().objects.get(url)

    def lacks(self, url: str) -> bool:
        """False also if that is unknown."""
        pages = self._listed()
        return url in self._urls and url <= pages.last_url and url not in pages.objects

    def note_deletion(self, url: str) -> None:
        with self._lock:
            if self._pages is not None:
                self._pages.objects.pop(url, None)

    def _listed(self) -> _Pages:
        with self._lock:
            if self._pages is None:
                self._pages = self._list()
            return self._pages

    def _list(self) -> _Pages:
        first, last = min(self._urls), max(self._urls)
        prefix = os.path.commonprefix([first, last])
        is_flat = not any("/" in url[len(prefix) :] for url in self._urls)
        engine, token, pages = self._client._engine(), None, _Pages({}, "")
        for _ in range(1 + len(self._urls) // _FILES_PER_PAGE):
            try:
                objects, folders, token = engine.native.list_page(engine.start(), prefix, token, is_flat, None)
            except (OSError, ValueError) as error:
                if not _may_spare_objects(error):
                    raise
                break
            pages.objects.update((url, Listed(size, etag)) for url, (size, etag, _), _, _ in objects if url in self._urls)
            reached = last if token is None else max([pages.last_url, *folders[-1:], *(url for url, *_ in objects[-1:])])
            pages = pages._replace(last_url=reached)
            if reached >= last:
                break
        return pages


def _may_spare_objects(error: Exception) -> bool:
    """A listing needs a permission of its own, and every erasure set. A prefix that is too long concerns only the files that have it."""
    has_response = getattr(error, "http_status", None) is not None
    return isinstance(error, ValueError) or has_response and getattr(error, "code", None) != "NoSuchBucket"
