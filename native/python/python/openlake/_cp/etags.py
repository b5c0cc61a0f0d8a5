"""Compares small files with the ETags of a listing, which saves a HEAD for each."""

import os
import re
import stat
from collections.abc import Sequence

from .. import _native
from .._local_files import is_unchanged

# See docs/operating/etags.md, "Format".
_CRC64_ETAG = re.compile(r"[0-9a-f]{32}-1")


def are_proven_equal(pairs: Sequence[tuple[str, bytes]]) -> list[bool]:
    """For each ETag and content of the same size. False proves nothing: with KMS or in parts, an ETag is no digest of the content."""
    digests = iter(_native.md5_of_each([content for etag, content in pairs if "-" not in etag]))
    return [_has_crc64(etag, content) if "-" in etag else next(digests).hex() == etag for etag, content in pairs]


def _has_crc64(etag: str, content: bytes) -> bool:
    return bool(_CRC64_ETAG.fullmatch(etag)) and int(etag[:16], 16) == _native.crc64(content, 0)


def read_small(path: str, size: int) -> bytes | None:
    """None unless it is a regular file of this size that has not changed meanwhile. The copy of a single file finds out what is wrong."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY)
    except (OSError, ValueError):
        return None
    try:
        before = os.fstat(descriptor)
        if not stat.S_ISREG(before.st_mode) or before.st_size != size:
            return None
        # A file in /proc is longer than its size.
        content = os.read(descriptor, size + 1)
        return content if len(content) == size and is_unchanged(before, os.fstat(descriptor)) else None
    except OSError:
        return None
    finally:
        os.close(descriptor)
