"""The s3dlio calls of MLPerf Storage's checkpoint workload: a child process uploads the parts, and the parent reads ranges."""

import multiprocessing
import os
import platform
import random
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.process import BaseProcess
from pathlib import Path

import s3dlio

ROOT = f"s3://{os.environ['BUCKET']}/"
PART_BYTES = 32 << 20
CONCURRENCY = 16
CHECKPOINT = memoryview(random.Random(0).randbytes(2 * PART_BYTES + 1000))

FUTEX_CALL = {"x86_64": "202", "aarch64": "98"}[platform.machine()]
FUTEX_PRIVATE_FLAG = 128


def save(url: str) -> None:
    writer = s3dlio.MultipartUploadWriter.from_uri(url, part_size=PART_BYTES, max_in_flight=CONCURRENCY, abort_on_drop=True)
    for start in range(0, len(CHECKPOINT), PART_BYTES):
        writer.write(CHECKPOINT[start : start + PART_BYTES])
    assert writer.close()["parts"] == 3


def load(url: str) -> bytes:
    range_bytes = len(CHECKPOINT) // CONCURRENCY + 1

    def read(start: int) -> bytes:
        return bytes(s3dlio.get_range(url, start, min(range_bytes, len(CHECKPOINT) - start)))

    with ThreadPoolExecutor(CONCURRENCY) as pool:
        return b"".join(pool.map(read, range(0, len(CHECKPOINT), range_bytes)))


def waits_for_own_thread(system_call: str) -> bool:
    """Whether a line of /proc/PID/syscall shows a wait without a timeout, which only a thread of the same process can end."""
    number, *arguments = system_call.split()
    if number != FUTEX_CALL:
        return False
    operation, timeout = int(arguments[1], 16), int(arguments[3], 16)
    return operation & FUTEX_PRIVATE_FLAG != 0 and timeout == 0


def is_deadlocked(child: BaseProcess) -> bool:
    """Its only thread waits for another one. That state is final, so no time limit is needed to tell it from a slow upload."""
    status = Path(f"/proc/{child.pid}/status")
    before = status.read_text()
    system_call = status.with_name("syscall").read_text()
    # The status counts context switches, so an equal one shows that the child has not run in between.
    if status.read_text() != before:
        return False
    return "\nThreads:\t1\n" in before and waits_for_own_thread(system_call)


def start_writer(start_method: str, url: str) -> BaseProcess:
    child = multiprocessing.get_context(start_method).Process(target=save, args=(url,), daemon=True)
    child.start()
    return child


def expect_success(child: BaseProcess) -> None:
    child.join()
    assert child.exitcode == 0, child


def expect_deadlock(child: BaseProcess) -> None:
    while not is_deadlocked(child):
        child.join(0.05)
        assert child.is_alive(), f"{child} did not hang: update the section on MLPerf Storage in docs/reference/s3-clients.md"
    child.kill()
    child.join()


def main() -> None:
    saved = [f"{ROOT}fork-before-use"]
    expect_success(start_writer("fork", saved[0]))

    # The workload lists its bucket before the first checkpoint. That starts s3dlio's threads, which a fork does not copy.
    assert s3dlio.list(ROOT) == saved
    expect_deadlock(start_writer("fork", f"{ROOT}fork-after-use"))

    for start_method in ("forkserver", "spawn"):
        saved.append(ROOT + start_method)
        expect_success(start_writer(start_method, saved[-1]))
    assert s3dlio.list(ROOT) == saved
    for url in saved:
        assert load(url) == CHECKPOINT, url


if __name__ == "__main__":
    main()
