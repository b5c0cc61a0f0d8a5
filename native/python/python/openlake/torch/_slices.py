"""The part of a tensor that a rank loads."""

from dataclasses import dataclass
from types import EllipsisType


@dataclass(frozen=True)
class Chunk:
    """Part `index` of `count` along `dim`, divided as by torch.chunk and DTensor. The last parts can be shorter or empty.

    Attributes:
        dim: The dimension that is divided.
        index: The part, from 0.
        count: The number of parts.
    """

    dim: int
    index: int
    count: int

    def __post_init__(self) -> None:
        if not 0 <= self.index < self.count:
            raise ValueError(f"index is {self.index} and count is {self.count}: expected 0 <= index < count")


Selection = Chunk | slice | tuple[slice | EllipsisType, ...] | None


def block_of(name: str, shape: tuple[int, ...], selection: Selection) -> tuple[list[int], list[int]]:
    """The first index and the length in each dimension."""
    parts: list[object] = []
    if isinstance(selection, Chunk):
        if not -len(shape) <= selection.dim < len(shape):
            raise ValueError(f"the slice of {name!r} is {selection}: expected a dimension of the shape {list(shape)}")
        length = -(-shape[selection.dim] // selection.count)
        parts.extend([slice(None)] * (selection.dim % len(shape)))
        parts.append(slice(selection.index * length, (selection.index + 1) * length))
    elif selection is not None:
        parts.extend(selection if isinstance(selection, tuple) else [selection])
    position = parts.index(...) if ... in parts else len(parts)
    before, after = parts[:position], parts[position + 1 :]
    parts = [*before, *[slice(None)] * (len(shape) - len(before) - len(after)), *after]
    slices = [part for part in parts if isinstance(part, slice) and part.step in (None, 1)]
    if not len(slices) == len(parts) == len(shape):
        raise ValueError(f"the slice of {name!r} is {selection!r}: expected a Chunk, or at most {len(shape)} slices with step 1")
    ranges = [range(size)[part] for size, part in zip(shape, slices, strict=True)]
    return [indices.start for indices in ranges], [len(indices) for indices in ranges]
