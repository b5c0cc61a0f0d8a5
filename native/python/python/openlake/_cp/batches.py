"""Copies small files between a local folder and a bucket, many with each call of the extension module.

It takes only the plain cases. A file that it cannot read or compare gets no outcome, and is left to the copy of a single file.
"""

import contextlib
import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from .._engine import Progress
from .._local_files import content_type_of
from .._local_io import local_path, open_output
from .._partial_files import remove_leftovers
from .._publish.facts import State
from .._publish.target import Target
from .._threads import in_order, in_parallel_if_slow
from .etags import are_proven_equal, read_small
from .listing import Listing
from .outcome import Outcome, concerns_one_file, report
from .source import File

# A batch is in memory together. The next ones are read while it is written.
_FILES_PER_BATCH = 1024
_BYTES_PER_BATCH = 16 << 20
_BATCHES_IN_MEMORY = 3
# For a file system with a long latency.
_THREADS = 32


class _Batch(NamedTuple):
    equal: list[File]
    # The files to write, with their content or the reason why it could not be read.
    different: Sequence[tuple[File, bytes | OSError]]


class Batches:
    """`states` has the files that the plan has compared already, none of which is the same."""

    def __init__(self, target: Target, listing: Listing, states: Mapping[str, State], advance: Progress) -> None:
        self._target = target
        self._listing = listing
        self._states = states
        self._advance = advance

    def copy(self, files: list[File]) -> dict[File, Outcome]:
        read, write = (self._read_files, self._upload) if self._target.is_bucket else (self._read_objects, self._store)
        outcomes: dict[File, Outcome] = {}
        with contextlib.closing(in_order(read, _split(files), _BATCHES_IN_MEMORY)) as batches:
            for batch in batches:
                outcomes.update(dict.fromkeys(batch.equal, False))
                self._advance(sum(file.size for file in batch.equal))
                outcomes.update(write(batch.different))
        return outcomes

    def _read_files(self, files: list[File]) -> _Batch:
        different: list[tuple[File, bytes]] = []
        candidates: list[tuple[File, str, bytes]] = []
        for file, content in zip(files, in_parallel_if_slow(lambda file: read_small(file.source, file.size), files, _THREADS), strict=True):
            if content is None:
                continue
            url = self._target.place(str(file.name))
            if file.name in self._states or self._listing.lacks(url):
                different.append((file, content))
            elif (listed := self._listing.find(url)) is not None:
                if listed.size == file.size:
                    candidates.append((file, listed.etag, content))
                else:
                    different.append((file, content))
        return _Batch(_proven_equal(candidates), different)

    def _upload(self, files: Sequence[tuple[File, bytes | OSError]]) -> Iterator[tuple[File, Outcome]]:
        engine = self._target.client._engine()
        unsent = {file: self._as_object(file, content) for file, content in files if isinstance(content, bytes)}
        while unsent:
            results = engine.native.put_many(engine.start(self._advance), list(unsent.values()))
            for file, result in zip(list(unsent), results, strict=True):
                if result is not None:
                    del unsent[file]
                    yield file, _outcome_of(file, result)

    def _as_object(self, file: File, content: bytes) -> tuple[str, bytes, list[tuple[str, str]]]:
        content_type = content_type_of(file.source)
        return self._target.place(str(file.name)), content, [("content-type", content_type)] if content_type else []

    def _read_objects(self, files: list[File]) -> _Batch:
        found = list(zip(files, in_parallel_if_slow(self._look_at_place, files, _THREADS), strict=True))
        equal = _proven_equal([(file, file.etag, there) for file, there in found if isinstance(there, bytes)])
        for folder in {str(file.name).rpartition("/")[0] for file in equal}:
            remove_leftovers(os.path.join(self._target.root, folder))
        needed = [file for file, there in found if there is False]
        contents = self._target.client.get_many([file.source for file in needed], return_exceptions=True)
        return _Batch(equal, list(zip(needed, contents, strict=True)))

    def _look_at_place(self, file: File) -> bytes | bool | None:
        """The content of a local file that may be equal. False if there is none, and None if the case is not a plain one."""
        try:
            path = self._target.place(str(file.name))
            status = os.lstat(path)
        except FileNotFoundError:
            return False
        except (OSError, ValueError):
            return None
        if not stat.S_ISREG(status.st_mode):
            return None
        return False if file.name in self._states or status.st_size != file.size else read_small(path, file.size)

    def _store(self, files: Sequence[tuple[File, bytes | OSError]]) -> Iterator[tuple[File, Outcome]]:
        return iter(in_parallel_if_slow(lambda fetched: (fetched[0], self._store_one(*fetched)), files, _THREADS))

    def _store_one(self, file: File, content: bytes | OSError) -> Outcome:
        if isinstance(content, OSError):
            return _outcome_of(file, content)
        try:
            with open_output(local_path(self._target.root, str(file.name)), follows_link=False) as output:
                output.write(content)
        except (OSError, ValueError) as error:
            return _outcome_of(file, error)
        self._advance(file.size)
        return True


def _outcome_of(file: File, result: Outcome) -> Outcome:
    if not isinstance(result, Exception):
        return result
    if not concerns_one_file(result):
        raise result
    return report(file, result)


def _proven_equal(candidates: list[tuple[File, str, bytes]]) -> list[File]:
    verdicts = are_proven_equal([(etag, content) for _, etag, content in candidates])
    return [file for (file, _, _), is_equal in zip(candidates, verdicts, strict=True) if is_equal]


def _split(files: list[File]) -> list[list[File]]:
    batches: list[list[File]] = []
    batch_bytes = 0
    for file in files:
        if not batches or len(batches[-1]) == _FILES_PER_BATCH or batch_bytes + file.size > _BYTES_PER_BATCH:
            batches.append([])
            batch_bytes = 0
        batches[-1].append(file)
        batch_bytes += file.size
    return batches
