"""The object that lists the versions of a model, and its changes as pure functions. docs/reference/client-limits.md, "Model versions"."""

import json
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from ._model_files import encode_json

_FORMAT = 1
# A publisher that has not renewed its draft for so long is taken for dead.
DRAFT_SECONDS = 600


class Entry(NamedTuple):
    number: int
    folder: str
    metadata: Mapping[str, Any]


class VersionsIndex(NamedTuple):
    """Each folder is in it from before its first file until after its last, so no cleanup needs to guess what a folder is."""

    # The oldest first.
    versions: tuple[Entry, ...] = ()
    # When the publisher of each folder that is being written has last renewed it, in seconds since 1970.
    drafts: Mapping[str, float] = {}
    # The folders that are to be deleted.
    retired: frozenset[str] = frozenset()

    def entry_of(self, folder: str) -> Entry | None:
        return next((entry for entry in self.versions if entry.folder == folder), None)

    def with_draft(self, folder: str, now: float) -> "VersionsIndex":
        abandoned = [name for name, renewed in self.drafts.items() if now - renewed > DRAFT_SECONDS]
        index = self.without_drafts(abandoned)
        return index._replace(drafts={**index.drafts, folder: now})

    def with_renewal(self, folder: str, now: float) -> "VersionsIndex":
        return self._replace(drafts={**self.drafts, folder: now}) if folder in self.drafts else self

    def without_drafts(self, folders: Collection[str]) -> "VersionsIndex":
        """Retires them, unless they have become versions."""
        drafts = {name: renewed for name, renewed in self.drafts.items() if name not in folders}
        return self._replace(drafts=drafts, retired=self.retired.union(self.drafts.keys() - drafts.keys()))

    def with_version(self, folder: str, metadata: Mapping[str, Any], keep: int | None) -> "VersionsIndex":
        """Unchanged unless the folder is a draft: it has then been published by an earlier request, or been retired."""
        if folder not in self.drafts:
            return self
        number = self.versions[-1].number + 1 if self.versions else 1
        versions = (*self.versions, Entry(number, folder, metadata))
        first_kept = 0 if keep is None else max(len(versions) - keep, 0)
        return VersionsIndex(
            versions=versions[first_kept:],
            drafts={name: renewed for name, renewed in self.drafts.items() if name != folder},
            retired=self.retired.union(entry.folder for entry in versions[:first_kept]),
        )

    def without_retired(self, deleted: Collection[str]) -> "VersionsIndex":
        return self._replace(retired=self.retired.difference(deleted))

    def encode(self) -> bytes:
        versions = [entry._asdict() for entry in self.versions]
        return encode_json({"format": _FORMAT, "versions": versions, "drafts": self.drafts, "retired": sorted(self.retired)})


def decode(url: str, text: bytes) -> VersionsIndex:
    try:
        document = json.loads(text)
        if document["format"] != _FORMAT:
            raise ValueError(f"its format is {document['format']!r}, and this release reads {_FORMAT}")
        versions = tuple(Entry(int(each["number"]), _folder(each["folder"]), dict(each["metadata"])) for each in document["versions"])
        drafts = {_folder(name): float(begun) for name, begun in document["drafts"].items()}
        return VersionsIndex(versions, drafts, frozenset(map(_folder, document["retired"])))
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise ValueError(f"{url} is no index of model versions: {error!r}") from error


def _folder(name: object) -> str:
    """All below it may get deleted."""
    if not isinstance(name, str) or "/" in name or name in ("", ".", ".."):
        raise ValueError(f"a folder is {name!r}, expected one name without a slash")
    return name
