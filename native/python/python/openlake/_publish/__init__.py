"""Publishes a folder so that readers find one save in it, here and at the remote of a linked bucket.

target      observes the folder and the link, as the values of `facts`
layout      pure: the names that a save gives its shards and indexes
plan        pure: the ordered steps, with `obsolete` for the files that must go
one_model   pure: what a source has left of earlier saves, and whether the resulting folder is ambiguous
executor    carries them out. Models, `cp` and checkpoints each add how a file is written
"""
