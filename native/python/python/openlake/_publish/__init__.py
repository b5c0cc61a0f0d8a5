"""Publishes a folder so that readers find one save in it, here and at the remote of a linked bucket.

A publisher observes, plans and executes. Begin to read at `plan`.

A save of a model (`torch/_store.py`) and a copy (`_cp/plan.py`) give the planner all facts. `checkpoints` says why a distributed
checkpoint (`torch/_checkpoint_writer.py`) and one of the Trainer (`torch/_trainer/upload.py`) need fewer.

Observe
    target        the prefix or local folder, and what it holds
    remote        what the remote of its link may hold
    facts         the values that describe both, and the change
Plan, in pure functions
    layout        the names that a save gives its shards and indexes
    plan          the ordered `steps`, from these stages:
    obsolete        which files must go
    visibility      which changes a reader would notice
    protection      how readers are kept from loading a mixture meanwhile
    order           in which order the files are written
    removal         how the obsolete files go
    one_model       whether the resulting folder is ambiguous
    checkpoints   the plans of both kinds of checkpoint
Execute
    executor      carries out the steps. Each publisher adds how a file is written
    gates         invalidates files as late as possible, and restores them after a failure
"""
