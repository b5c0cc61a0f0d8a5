"""Finds the tensors that a load asks for, and their parts."""

import functools
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping

from .. import Client
from ._group import Ranks
from ._header import Header
from ._process import without_collections
from ._read_ahead import Selected
from ._shards import find_tensors
from ._slices import Selection, block_of

Names = Iterable[str] | Callable[[str], bool] | None
Slices = Mapping[str, Selection] | Callable[[str, tuple[int, ...]], Selection] | None


def reusable(names: Names) -> Names:
    """Each attempt goes through them."""
    return list(names) if isinstance(names, Iterator) else names


def find_headers(client: Client, url: str, wanted: Callable[[str], bool] | Collection[str], ranks: Ranks | None) -> dict[str, Header]:
    """A group reads the versions that its first rank has found. That one looks for all tensors, unless the ranks name the same."""
    if ranks is None:
        return find_tensors(client, url, wanted)
    ranks.check("url", [repr(url)])
    is_same = ranks.agree(None if callable(wanted) else sorted(wanted)) and not callable(wanted)
    return ranks.of_first(lambda: find_tensors(client, url, wanted if is_same else lambda _: True))


def select(client: Client, url: str, names: Names, slices: Slices, ranks: Ranks | None) -> list[Selected]:
    if isinstance(names, str):
        raise TypeError(f"names is {names!r}: expected a collection of names, or a function")
    if not (slices is None or callable(slices) or isinstance(slices, Mapping)):
        raise TypeError(f"slices is {slices!r}: expected a dict by name, or a function of name and shape")
    # A misspelled name in `slices` would load its tensor whole, so it must exist even if `names` does not select it.
    required = set(slices) if isinstance(slices, Mapping) else set()
    is_selected: Callable[[str], bool]
    if names is None or callable(names):
        is_selected = functools.cache(names) if callable(names) else lambda _: True
        headers = find_headers(client, url, lambda name: name in required or is_selected(name), ranks)
    else:
        listed = set(names)
        is_selected, required = listed.__contains__, required | listed
        headers = find_headers(client, url, required, ranks)
    if missing := sorted(required - headers.keys()):
        raise KeyError(f"{url} has no tensor named {', '.join(missing)}")
    selected = []
    with without_collections():
        for name in filter(is_selected, headers):
            stored = headers[name].stored(name)
            selection = slices(name, stored.shape) if callable(slices) else (slices or {}).get(name)
            if selection is None:
                selected.append(Selected.whole(name, stored))
            else:
                selected.append(Selected(name, stored, *block_of(name, stored.shape, selection)))
    if ranks is not None:
        ranks.check("names", [repr(each.name) for each in selected])
    return selected
