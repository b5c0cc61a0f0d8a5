"""Runs a function on the ranks of a Trainer. Each call is a collective, so all ranks must make the same calls in the same order."""

from collections.abc import Callable
from typing import Any, TypeVar

import torch.distributed as dist
from transformers import TrainingArguments

from ..._errors import OpenLakeError

T = TypeVar("T")


def on_ranks(args: TrainingArguments, function: Callable[[], T]) -> list[T]:
    """The results of all ranks. A failure is raised on all of them, because the others would wait for the rank that has left."""
    if args.world_size == 1:
        return [function()]
    result = None
    failure = None
    try:
        result = function()
    except Exception as error:
        failure = error

    outcomes: list[Any] = [None] * args.world_size
    dist.all_gather_object(outcomes, (result, failure and repr(failure)))
    if failure is not None:
        raise failure
    for rank, (_, problem) in enumerate(outcomes):
        if problem:
            raise OpenLakeError(f"rank {rank} failed with {problem}", "RankFailed")
    return [each for each, _ in outcomes]


def on_first_rank(args: TrainingArguments, function: Callable[[], T]) -> T:
    """Every rank gets the result."""
    is_first = args.process_index == 0
    results: list[Any] = on_ranks(args, lambda: function() if is_first else None)
    first: T = results[0]
    return first


def wait_for_ranks(args: TrainingArguments) -> None:
    on_ranks(args, lambda: None)
