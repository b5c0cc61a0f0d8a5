"""Writes a model to a folder so that readers get the previous model or the new one, whole. What cannot be done that way is refused.

A save (`torch/_store.py`) and a copy (`_cp/plan.py`) observe the target, make a plan, and carry it out. Begin to read at `plan`.

Observe
    target        the prefix or local folder, and what it holds
    remote        what the remote of its link holds
    facts         the values that describe both, and the change
Plan, in pure functions
    equivalence   which differences of a JSON file leave the model as it is
    layout        the names that a save gives its shards and indexes
    roles         what each file is to a reader, and which folders form one model
    conflicts     whether one write switches readers to the new model
    removal       which old files are deleted
    order         in which order the files are written
    plan          combines these, or raises
"""
