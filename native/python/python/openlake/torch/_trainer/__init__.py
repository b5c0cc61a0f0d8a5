"""The parts of `openlake.trainer.BucketCheckpoints`.

ranks       runs a function on all ranks or the first, and shares the results
stored      what the bucket holds, and which of it to resume from or to delete
disk        the Trainer's local folders
run         the checkpoints of one run in the bucket: lists, commits and deletes them
upload      uploads one checkpoint from all ranks
download    downloads the checkpoint to resume from
"""
