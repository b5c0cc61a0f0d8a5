"""The parts of `python -m openlake cp`, which `_copy.py` combines. In the order in which they run:

source        finds the files, with `hub` for the Hugging Face Hub
selection     which of them are copied, with `leftovers` for what earlier saves have left and `hollow` for weights that are none
target        which writes would replace a source or each other
plan          gathers the facts for the planner of `_publish`, with `renaming` for shards that would overwrite others
comparison    what the target has already, from its `listing`, from `etags` and from `heads`
executor      carries out the plan, with `batches` for many small files and `transfer` for the bytes of one file
outcome       the result for each file
"""
