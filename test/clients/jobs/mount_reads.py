"""Reads from a mount as a job does, and prints the SHA-256 of the bytes in their stored order, and the seconds.

mount_reads.py files FOLDER    a shuffled epoch, with four threads
mount_reads.py mapped FILE     pieces of 4 MiB out of order, through a memory map
"""

import hashlib
import mmap
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

PIECE_BYTES = 4 << 20


def shuffled(items):
    return random.Random(1).sample(items, len(items))


def files(folder):
    paths = shuffled([entry.path for entry in os.scandir(folder) if entry.stat().st_size > 0])
    with ThreadPoolExecutor(4) as pool:
        return dict(zip(paths, pool.map(lambda path: Path(path).read_bytes(), paths), strict=True))


def mapped(path):
    with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as memory:
        return {start: memory[start : start + PIECE_BYTES] for start in shuffled(range(0, len(memory), PIECE_BYTES))}


started = time.monotonic()
pieces = {"files": files, "mapped": mapped}[sys.argv[1]](sys.argv[2])
seconds = time.monotonic() - started
digest = hashlib.sha256()
for place in sorted(pieces):
    digest.update(pieces[place])
print(digest.hexdigest(), f"{seconds:.3f}")
