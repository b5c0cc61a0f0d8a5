"""The bytes that torch.save writes around the elements of a tensor, so that the elements can be uploaded from their own memory.

The ZIP entry of the elements has no valid CRC-32, as with `torch.serialization.set_crc32_options(False)`. torch.load does not check it.
"""

import functools
import io
import os

import torch


class _Recorder(io.BytesIO):
    """Records the position and size of each gap instead of storing it."""

    def __init__(self) -> None:
        super().__init__()
        self.gaps: list[tuple[int, int]] = []

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        self.gaps.append((self.tell(), offset if whence == os.SEEK_CUR else -1))
        return self.tell()


@functools.lru_cache(maxsize=4096)
def envelope(dtype: torch.dtype, shape: tuple[int, ...]) -> tuple[bytes, bytes] | None:
    """The bytes before and after the elements in row-major order. None if this PyTorch does not leave exactly one gap for them."""
    if not hasattr(torch.serialization, "skip_data"):
        return None
    # Its pages are never touched.
    tensor, stream = torch.empty(shape, dtype=dtype, device="cpu"), _Recorder()
    with torch.serialization.skip_data():
        torch.save(tensor, stream)
    if [size for _, size in stream.gaps] != [tensor.nbytes]:
        return None
    written, (position, _) = stream.getvalue(), stream.gaps[0]
    return written[:position], written[position:]
