"""Finds the training loop that reads a dataset.

A DataLoader does not tell an iterable dataset its batch size, Lightning does not tell it the epoch, and Accelerate does not tell it that it
divides the samples among the ranks itself. All three are on the call stack when they use the dataset or start its workers.
"""

import inspect
from collections.abc import Iterator, Sized
from dataclasses import dataclass, replace
from types import FrameType
from typing import Any

from torch.utils.data import DataLoader

from ._frameworks import TESTED_RELEASES, warn_if_untested
from ._lightning import is_restored, lightning_epoch, lightning_loaders, lightning_ranks, lightning_resume, resumes_miscounted

# Of PyTorch and torchdata, only the public attributes of a DataLoader are read.
_PACKAGES = {*TESTED_RELEASES, "torch", "torchdata"}
_ACCELERATE_LOADERS = {"DataLoaderDispatcher", "DataLoaderShard"}


@dataclass
class Loop:
    has_loader: bool = False
    # The consecutive samples that one worker must read for its batches to be full.
    batch_samples: int = 1
    has_length: bool = True
    # Whether the caller takes the dataset for that of all ranks.
    expects_all: bool = False
    # Whether Accelerate gives each rank a part of what the dataset yields.
    divides_samples: bool = False
    # The rank and the size of Lightning's data parallel group.
    ranks: tuple[int, int] | None = None
    epoch: int | None = None
    # Whether a repeated order is harmless: in an evaluation, and in an iteration that a framework may discard.
    may_repeat: bool = False
    # Of an epoch that Lightning resumes: its number, and the samples of this rank that were used before the checkpoint.
    resumed_epoch: int | None = None
    used_samples: int = 0
    # Why the position of a resume is unknown.
    resume_problem: str | None = None
    # Whether Accelerate discards the first batches of this iteration, and whether the Trainer of transformers has told it the epoch.
    skips_batches: bool = False
    has_trainer: bool = False

    def later(self, epochs: int) -> "Loop":
        """A resume concerns only the first iteration."""
        return replace(self, epoch=(self.epoch or 0) + epochs, resumed_epoch=None, used_samples=0, resume_problem=None, skips_batches=False)


def _callers() -> Iterator[tuple[Any, set[str], FrameType]]:
    """The running methods of the frameworks, innermost first: the object, the names of its classes, and the frame."""
    frame = inspect.currentframe()
    while frame is not None:
        package = str(frame.f_globals.get("__name__")).partition(".")[0]
        if package in _PACKAGES and (caller := frame.f_locals.get("self")) is not None:
            warn_if_untested(package)
            yield caller, _class_names(caller), frame
        frame = frame.f_back


def _class_names(value: object) -> set[str]:
    """Names need no import of a framework. Accelerate's loaders also misreport their `__class__`."""
    return {base.__name__ for base in type(value).__mro__}


def _describe_loader(loop: Loop, loader: Any) -> None:
    dataset, samples = loader.dataset, loader.batch_size or 1
    if "IterableDatasetShard" in _class_names(dataset):
        dataset, samples = dataset.dataset, samples * dataset.num_processes
    loop.has_loader, loop.batch_samples, loop.has_length = True, samples, isinstance(dataset, Sized)


def _describe_resume(loop: Loop, trainer: Any, loader: Any, source: object) -> None:
    loaders, resume = lightning_loaders(trainer), lightning_resume(trainer)
    is_read_directly = any(each is loader for each in loaders) and source is not None and loader.dataset is source
    # Lightning restores the position of a loader that has a state.
    if any(hasattr(each, "load_state_dict") for each in ([loader] if is_read_directly else loaders)):
        return
    if resumes_miscounted(trainer):
        loop.resume_problem = "Lightning has miscounted the epochs since an earlier resume at the end of one"
    if resume is None:
        return
    problem: str | None
    if not is_read_directly or not getattr(loader, "in_order", True):
        problem = "a wrapper or the loader decides which samples a batch has"
    else:
        loop.resumed_epoch, loop.used_samples = resume.epoch, resume.batches * loop.batch_samples
        problem = None if resume.is_regular else "earlier epochs had another number of batches"
        if trainer.reload_dataloaders_every_n_epochs and loader.persistent_workers:
            problem = "persistent workers lose count of the epochs if loaders are reloaded"
    if loop.resume_problem is None and not resume.is_finished:
        loop.resume_problem = problem


def find_loop(source: object = None) -> Loop:
    """`source` is the dataset, if it yields exactly one sample for each of its objects."""
    loop, loader, is_training = Loop(), None, False
    for caller, names, frame in _callers():
        method = frame.f_code.co_name
        if not loop.has_loader and (names & _ACCELERATE_LOADERS or isinstance(caller, DataLoader)):
            _describe_loader(loop, loader := caller)
        if names & _ACCELERATE_LOADERS:
            loop.skips_batches = bool(getattr(caller, "skip_batches", 0))
        if "IterableDatasetShard" in names:
            loop.expects_all = True
            loop.divides_samples |= caller.num_processes > 1
        elif "DataLoaderDispatcher" in names:
            loop.divides_samples |= caller.state.num_processes > 1
            loop.expects_all |= loop.divides_samples
            # Only the samples of the first rank are used. The others do not wait for their workers, which may so miss an epoch.
            loop.may_repeat |= caller.state.process_index > 0
            loop.epoch = getattr(caller, "iteration", None)
        elif "DataLoaderShard" in names:
            # With a mesh that has only tensor parallelism, there is no shard, and all ranks need the same samples.
            has_mesh = getattr(caller, "torch_device_mesh", None) is not None
            has_shard = "IterableDatasetShard" in _class_names(caller.dataset)
            loop.expects_all |= has_mesh or has_shard
            loop.divides_samples |= has_shard and caller.dataset.num_processes > 1
            loop.epoch = getattr(caller, "iteration", None)
        elif "_FabricDataLoader" in names and hasattr(caller, "_num_iter_calls"):
            loop.epoch = max(caller._num_iter_calls - 1, 0)
        elif "_Loop" in names and loop.ranks is None:
            loop.ranks, loop.epoch = lightning_ranks(caller.trainer), lightning_epoch(caller.trainer)
            loop.may_repeat = "_TrainingEpochLoop" not in names
            if is_training := "_FitLoop" in names:
                _describe_resume(loop, caller.trainer, loader, source)
        elif is_training and method == "_run" and frame.f_locals.get("ckpt_path") and not is_restored(caller):
            loop.resume_problem = "estimated_stepping_batches has started the loader before the checkpoint was read"
        elif "Trainer" in names and hasattr(caller, "num_examples"):
            loop.has_trainer = True
            loop.may_repeat |= method == "evaluation_loop"
    return loop


def is_counted_by_trainer() -> bool:
    """The Trainer of transformers reports the length of a dataset as the samples of all ranks."""
    caller, names, _ = next(_callers(), (None, set(), ""))
    return "Trainer" in names and hasattr(caller, "num_examples")


def is_epoch_set_by_accelerate() -> bool:
    """Before each iteration, its loaders pass on how many they have completed, which omits those that a `break` ended."""
    return any(names & _ACCELERATE_LOADERS and frame.f_code.co_name == "set_epoch" for _, names, frame in _callers())


def is_iterated_by_accelerate() -> bool:
    """Otherwise a call of its loader's `set_epoch` is from someone who knows the epoch."""
    return any(names & _ACCELERATE_LOADERS and frame.f_code.co_name == "__iter__" for _, names, frame in _callers())
