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


def _restored_progress(trainer: Any) -> tuple[Any, Any] | None:
    """The counters of epochs and batches. For a scheduler, Lightning starts the loader even before it has restored them."""
    fit = trainer.fit_loop
    if saved := trainer._checkpoint_connector._loaded_checkpoint.get("loops", {}).get("fit_loop"):
        return saved["epoch_progress"]["current"], saved["epoch_loop.batch_progress"]
    return (fit.epoch_progress.current.state_dict(), fit.epoch_loop.batch_progress.state_dict()) if fit.restarting else None


def _is_saved_by_batch(batches: Any) -> bool:
    """`on_train_batch_end` runs before its batch counts as completed."""
    return bool(batches["total"]["completed"] < batches["total"]["processed"])


def lightning_epoch(trainer: Any) -> int:
    """When it resumes, Lightning starts the loader before `current_epoch` is right."""
    try:
        if (progress := _restored_progress(trainer)) is None:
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
        if (progress := _restored_progress(trainer)) is None:
            return None
        epochs, batches = progress
        # With `max_steps`, Lightning continues at the batch of the checkpoint even if it has counted the end of that epoch.
        if epochs["ready"] == epochs["started"] == epochs["processed"] and trainer.max_steps == -1:
            return None
        if batches["is_last_batch"] and _is_saved_by_batch(batches):
            return None
        combined, epoch = trainer.fit_loop._combined_loader, epochs["started"] - 1
        length = (min if combined._mode == "min_size" else max)(combined.limits or [0])
        earlier = batches["total"]["completed"] - batches["current"]["completed"]
        done = batches["current"]["completed"] + _is_saved_by_batch(batches)
        is_finished = batches["is_last_batch"] and done >= batches["current"]["ready"]
        return Resume(epoch, done, is_finished, earlier == epoch * length) if done else None
    except (AttributeError, KeyError):
        # Another release of Lightning, whose position is unknown.
        return Resume(int(trainer.current_epoch), 0, False, False) if getattr(trainer.fit_loop, "restarting", False) else None
