"""Decides which files of a source earlier saves have left beside its current weights."""

from collections import defaultdict
from collections.abc import Collection, Mapping

from .._publish.roles import base_of
from .._weight_names import BOUND_INDEX, formats, has_save_id, saved_models, whole_name


def find_leftovers(
    names: Collection[str], indexes: Mapping[str, Collection[str]], bound: Collection[str], invalidated: Collection[str]
) -> set[str]:
    """`bound` are the indexes that a configuration names, and `invalidated` the files that hold only the notice of an earlier release."""
    valid = set(names).difference(invalidated)
    broken = {index for index, shards in indexes.items() if not shards or not valid.issuperset(shards)}
    unbound = {index for index in indexes if BOUND_INDEX.fullmatch(base_of(index)) and index not in bound}
    # By model: the shards that readers are led to.
    current = defaultdict[str | None, set[str]](set)
    for index in indexes.keys() - broken - unbound:
        current[whole_name(index)].update(indexes[index])

    def is_replaced(index: str) -> bool:
        """An index that has some of its shards belongs to a download that has not ended, unless another index has taken its place."""
        whole = whole_name(index) or index
        _, pickled = formats(whole) or (whole, whole)
        has_other_weights = any(model in valid or current[model] for model in (whole, pickled))
        return bool(current[whole]) or has_other_weights and valid.isdisjoint(indexes[index])

    def names_other_shards(index: str) -> bool:
        shards = current[whole_name(index)]
        return bool(shards) and shards != set(indexes[index])

    models = saved_models(valid - broken)
    shards_with_id = {name for name in names if has_save_id(name) and whole_name(name) in models}
    return shards_with_id.difference(*current.values()).union(
        filter(is_replaced, broken.difference(bound)),
        filter(names_other_shards, unbound - broken),
        (name for name in invalidated if whole_name(name) in models),
    )
