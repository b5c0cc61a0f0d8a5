"""What a copy invalidates in a linked bucket before it writes, so that the remote never loads files of two models."""

import posixpath
import re
from collections.abc import Mapping

from .._invalidation import invalidate
from .._requests import is_replicated
from .._weight_names import SHARD
from .source import File, for_each, is_url
from .target import OlderWeights, Target
from .transfer import require_source

_NUMBERED = re.compile(r"(^|[-_=])\d")


def _may_overwrite_sources(target: Target, changing: dict[str, File]) -> bool:
    """Whether an upload of these URLs may replace the only bytes of a source, as in a restore through a ReadOnly link to the backup."""
    url, file = next(iter(changing.items()))
    if not is_url(file.source) or file.source.split("/")[2] == url.split("/")[2]:
        return False
    ours, theirs = (target.link_of(target.client._engine(), each) for each in (url, file.source))
    if ours is not None and not ours.uploads or theirs is not None and theirs.mode == "Backup":
        return False
    if ours is None or theirs is None:
        return theirs is None or bool(theirs.mode)
    return not set(map(ours.at_remote, changing)).isdisjoint(theirs.at_remote(file.source) for file in changing.values())


def prepare_bucket(
    target: Target, files: list[File], compared: Mapping[str, bool | None], older: OlderWeights, planned: set[str] | None = None
) -> str | None:
    """Invalidates what the copy changes, unless that could destroy what it cannot replace. Returns a warning for afterwards.

    With `planned`, it only adds these URLs to that set.
    """
    client = target.client
    changing = {target.place(str(file.name)): file for file in files if compared.get(file.source, True) is not True}
    replaced = [url for url, file in changing.items() if compared[file.source] is False]
    if changing and len(changing) + len(older.names) > 1:
        if _may_overwrite_sources(target, changing):
            problem = "until a link has uploaded the files, its remote can have old and new ones that load together"
            is_mixed = replaced and is_replicated(client._engine(), replaced[0])
            return f"{problem}: they were not invalidated, because the source may be the same objects at that remote" if is_mixed else None
        if planned is None and (older.names or (link := target.link_of(client._engine(), target.root)) is None or link.uploads):
            for_each(lambda file: require_source(client, file, target.link_of), list(changing.values()))
    new = [url for url, file in changing.items() if compared[file.source] is None]
    warning = _invalidate(target, replaced, new, older.entries(), planned)
    for url in replaced:
        if (name := str(changing[url].name)) in older.configs:
            if planned is None:
                older.block(name)
            else:
                planned.add(url)
    return warning


def _invalidate(target: Target, replaced: list[str], new: list[str], superseded: list[str], planned: set[str] | None) -> str | None:
    folders = set(map(posixpath.dirname, replaced + superseded))
    # A reader opens a new shard only through its index, and a new step is another checkpoint.
    named = [url for url in new if not _NUMBERED.search(posixpath.basename(url))]
    # A folder in which all files are numbered holds steps or samples.
    new_folders = set(map(posixpath.dirname, named))
    unseen = [url for url in new if posixpath.dirname(url) in new_folders or SHARD.fullmatch(url)]
    # A restore takes the newest folder with this file for complete. An older one fails to load with the invalid shards.
    unseen = [url for url in unseen if not url.endswith(".metadata")]
    added = [url for url in named if posixpath.dirname(url) in folders]
    return invalidate(target.client, replaced, added, superseded, unseen, link_of=target.link_of, planned=planned)
