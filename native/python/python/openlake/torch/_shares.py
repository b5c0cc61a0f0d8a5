"""Decides which share of a dataset a process reads, and refuses ranks with which a job certainly loses or repeats samples."""

from collections.abc import Mapping

from ._loop import Loop

# A rank and a world size.
Ranks = tuple[int, int]


def choose_ranks(given: Ranks | None, of_job: Ranks | None, loop: Loop) -> Ranks:
    """Given ranks may differ from those of the job on purpose, as with model parallelism, or if several jobs divide a dataset."""
    if loop.expects_all and given in (None, of_job):
        return 0, 1
    if given is not None:
        if loop.divides_samples and given[1] > 1:
            problem = f"rank is {given[0]} and world_size is {given[1]}, but Accelerate divides the samples again, so most would be lost"
            raise ValueError(f"{problem}: expected neither argument. To read a part of the objects, use select")
        return given
    if loop.ranks is not None:
        return loop.ranks
    if of_job is not None and of_job[0] >= of_job[1]:
        raise ValueError(f"RANK is {of_job[0]} and WORLD_SIZE is {of_job[1]}: expected 0 <= RANK < WORLD_SIZE")
    return of_job or (0, 1)


def missing_rank(environment: Mapping[str, str]) -> str | None:
    """For a process that has found no ranks: the problem, if its environment says that the job has several processes."""
    world_size = environment.get("WORLD_SIZE", "")
    if not world_size.isdecimal() or int(world_size) <= 1:
        return None
    problem = f"WORLD_SIZE is {world_size}, but there is no RANK and no process group, so each process gets all samples"
    return f"{problem}: set RANK, initialize the process group first, or pass rank and world_size"


def is_launched_by_lightning(environment: Mapping[str, str]) -> bool:
    """Its processes run the script from the start, and have no rank until `fit`. They may look at the samples before that."""
    return "LOCAL_RANK" in environment and "NODE_RANK" in environment
