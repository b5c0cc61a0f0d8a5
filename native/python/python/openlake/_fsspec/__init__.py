"""The parts of `openlake.fsspec`. Each of the classes in listing, folders, opening, transfers and attributes extends the one before."""
