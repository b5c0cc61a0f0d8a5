"""The parts of `python -m openlake cp`, which `_copy.py` combines. In the order in which they run:

source        finds the files, with `hub` for the Hugging Face Hub
selection     which of them are copied, with `hollow` for weights that are none
target        which writes would replace a source or each other, and what stays at the target
plan          gathers the facts for the planner of `_publish`, with `comparison` for what the target has already
executor      carries out the plan, with `transfer` for the bytes of one file
outcome       the result for each file
"""
