"""Where Lightning's Trainer is in its training. It has no interface that tells a dataset, so this reads the state of its loops."""

from typing import Any, NamedTuple


class Resume(NamedTuple):
    """An epoch that Lightning continues. It starts a loader at its first batch, and counts on from `batches`."""

    epoch: int
    batches: int
    is_finished: bool
    # Whether each earlier epoch had as many batches as this one. Otherwise `epoch` and `batches` may not describe what was read.
    is_regular: bool


def lightning_ranks(trainer: Any) -> tuple[int, int]:
    """They differ from those of the process group with tensor parallelism, and for a Trainer with one device in a larger job."""
    sampler = getattr(trainer, "distributed_sampler_kwargs", None) or {}
    return sampler.get("rank", trainer.global_rank), sampler.get("num_replicas", trainer.world_size)


def _restored_progress(trainer: Any, is_in_loop: bool) -> tuple[Any, Any] | None:
    """The counters of epochs and batches. For a scheduler, Lightning starts the loader even before it has restored them."""
    fit = trainer.fit_loop
    if saved := trainer._checkpoint_connector._loaded_checkpoint.get("loops", {}).get("fit_loop"):
        return saved["epoch_progress"]["current"], saved["epoch_loop.batch_progress"]
    return (fit.epoch_progress.current.state_dict(), fit.epoch_loop.batch_progress.state_dict()) if is_in_loop else None


def _epoch_length(trainer: Any) -> Any:
    """In batches. It is infinite for a loader without a length."""
    combined = trainer.fit_loop._combined_loader
    return (min if combined._mode == "min_size" else max)(combined.limits or [0])


def _is_saved_by_batch(batches: Any) -> bool:
    """`on_train_batch_end` runs before its batch counts as completed."""
    return bool(batches["total"]["completed"] < batches["total"]["processed"])


def lightning_epoch(trainer: Any) -> int:
    """When it resumes, Lightning starts the loader before `current_epoch` is right."""
    try:
        if (progress := _restored_progress(trainer, trainer.fit_loop.restarting)) is None:
            return int(trainer.fit_loop.epoch_progress.current.processed)
        epochs, batches = progress
        return int(epochs["started" if batches["is_last_batch"] and _is_saved_by_batch(batches) else "processed"])
    except (AttributeError, KeyError):
        return int(trainer.current_epoch)


def lightning_loaders(trainer: Any) -> list[Any]:
    return list(getattr(getattr(trainer.fit_loop, "_combined_loader", None), "flattened", ()))


def is_restored(trainer: Any) -> bool:
    """With FSDP, DeepSpeed and ModelParallelStrategy, `configure_optimizers` runs before the checkpoint is read."""
    return getattr(trainer, "ckpt_path", "") is not None


def lightning_resume(trainer: Any) -> Resume | None:
    """None if the next batch of the training loop is the first of an epoch."""
    try:
        if (progress := _restored_progress(trainer, trainer.fit_loop.restarting)) is None:
            return None
        epochs, batches = progress
        # With `max_steps`, Lightning continues at the batch of the checkpoint even if it has counted the end of that epoch.
        if epochs["ready"] == epochs["started"] == epochs["processed"] and trainer.max_steps == -1:
            return None
        if batches["is_last_batch"] and _is_saved_by_batch(batches):
            return None
        epoch, length = epochs["started"] - 1, _epoch_length(trainer)
        earlier = batches["total"]["completed"] - batches["current"]["completed"]
        done = batches["current"]["completed"] + _is_saved_by_batch(batches)
        is_finished = batches["is_last_batch"] and done >= batches["current"]["ready"]
        return Resume(epoch, done, is_finished, earlier == epoch * length) if done else None
    except (AttributeError, KeyError):
        # Another release of Lightning, whose position is unknown.
        return Resume(int(trainer.current_epoch), 0, False, False) if getattr(trainer.fit_loop, "restarting", False) else None


def _are_miscounted(epochs: Any, batches: Any, length: float, counts_steps: bool) -> bool:
    """A run that resumes at the end of an epoch can count one end more than starts. Its later checkpoints inherit that."""
    is_last, is_by_batch = batches["is_last_batch"], _is_saved_by_batch(batches)
    if is_last and not is_by_batch:
        # Lightning then runs an empty epoch, which costs no samples if it counts steps.
        return epochs["processed"] > epochs["started"] and not counts_steps
    if epochs["processed"] != epochs["started"]:
        return bool(epochs["processed"] > epochs["started"])
    if is_by_batch and (not is_last or epochs["completed"] < epochs["processed"]):
        return True
    # The epochs alone look like those of a stopped run. But all started ones are in the total, and further batches have run.
    current = batches["current"]
    earlier = batches["total"]["completed"] - current["completed"]
    return bool(current["ready"] and earlier and earlier == epochs["started"] * (current["ready"] if is_last else length))


def resumes_miscounted(trainer: Any) -> bool:
    """Whether Lightning resumes from counters that contradict each other, so that it repeats or omits batches of any dataset."""
    try:
        progress = _restored_progress(trainer, trainer.fit_loop.is_resuming)
        return progress is not None and _are_miscounted(*progress, _epoch_length(trainer), trainer.max_steps != -1)
    except (AttributeError, KeyError):
        return False
