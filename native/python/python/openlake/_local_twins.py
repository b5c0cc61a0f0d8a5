"""Finds the files that an unpatched caller has written to the local disk, because it takes a URL for a path below the folder `s3:`."""

import atexit
import contextlib
import itertools
import os
import time
import warnings
from collections.abc import Iterator

_WHOLE_SAVE = "pass the outermost object to openlake.transformers.save_pretrained"
# Older files are from another run. The margin is for the coarse clocks of file systems.
_STARTED_AT = time.time() - 2
_saved_urls: set[str] = set()


def _stray_files(url: str, whole_levels: int) -> Iterator[str]:
    """The new files in the URL's local folder and its ancestors below the bucket. The lowest `whole_levels` include their subfolders."""
    names = url.rstrip("/").split("/")
    for height in range(max(len(names) - 3, 1)):
        tree = os.walk("/".join(names[: len(names) - height]))
        for folder, _, files in tree if height < whole_levels else itertools.islice(tree, 1):
            for path in (os.path.abspath(os.path.join(folder, name)) for name in files):
                with contextlib.suppress(FileNotFoundError):
                    if os.lstat(path).st_ctime >= _STARTED_AT:
                        yield path


def check_save(parameter: str, url: str) -> None:
    """Refuses to store one part of a model whose wrapper has written another part to the disk. An empty folder holds no such part."""
    if (path := next(_stray_files(url, whole_levels=1), None)) is not None:
        problem = f"other code has taken it for the local folder {os.path.dirname(path)}, whose files would not reach the bucket"
        raise ValueError(f"{parameter} is {url!r}, but {problem}: remove that folder, and {_WHOLE_SAVE}")
    _saved_urls.add(url)


@atexit.register
def _warn_of_local_twins() -> None:
    """A wrapper may write its files after the patched call has returned, also into a folder beside that of the call."""
    for url in _saved_urls:
        if (path := next(_stray_files(url, whole_levels=2), None)) is not None:
            problem = f"{url} lacks the files in the local folder {os.path.dirname(path)}"
            warnings.warn(f"{problem}: {_WHOLE_SAVE}", RuntimeWarning, stacklevel=1)
