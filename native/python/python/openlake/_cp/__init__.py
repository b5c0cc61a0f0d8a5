"""The parts of `python -m openlake cp`, which `_copy.py` combines."""
