"""The format of `torch.save` before PyTorch 1.6: five pickles, and then each storage as its number of elements and its bytes."""

import pickle
from typing import BinaryIO

_MAGIC_NUMBER = 0x1950A86A20F9469CFC6C
# The first pickle, for each `pickle_protocol`. PyTorch cannot load the tensors that it saves with protocol 0.
_STARTS = [pickle.dumps(_MAGIC_NUMBER, protocol) for protocol in range(1, pickle.HIGHEST_PROTOCOL + 1)]
# The magic number, the format's version, the machine, the saved object, and the keys of its storages.
_PICKLES = 5
_COUNT_BYTES = 8
# Any other storage counts with one byte, so that a whole file never seems too short.
_ELEMENT_BYTES = {
    "ComplexDoubleStorage": 16,
    "ComplexFloatStorage": 8,
    "DoubleStorage": 8,
    "LongStorage": 8,
    "FloatStorage": 4,
    "IntStorage": 4,
    "QInt32Storage": 4,
    "BFloat16Storage": 2,
    "HalfStorage": 2,
    "ShortStorage": 2,
}


class _Placeholder:
    """Takes the place of every class and function that a pickle names, so that none is imported or called."""

    def _ignore(self, *_arguments: object, **_keywords: object) -> None:
        pass

    __init__ = __setstate__ = __setitem__ = extend = add = _ignore

    def __call__(self, *_arguments: object) -> "_Placeholder":
        """A pickle gets a method as the result of `getattr`, and then calls it."""
        return self


class _StorageCounter(pickle.Unpickler):
    def __init__(self, file: BinaryIO, bytes_by_key: dict[str, int]) -> None:
        # Python 2 wrote many of these files.
        super().__init__(file, encoding="latin1")
        self._bytes_by_key = bytes_by_key

    def find_class(self, _module: str, name: str, /) -> type:
        return type(name, (_Placeholder,), {})

    def persistent_load(self, reference: tuple[object, ...], /) -> object:
        match reference:
            case ("storage", type() as kind, str(key), _, int(elements), *_):
                self._bytes_by_key[key] = _COUNT_BYTES + elements * _ELEMENT_BYTES.get(kind.__name__, 1)
        return _Placeholder


def may_begin_with(start: bytes) -> bool:
    return any(first_pickle.startswith(start) for first_pickle in _STARTS)


def is_cut_off(file: BinaryIO, size: int) -> bool:
    """Reads only the pickles. Tensors that share a storage have the same key."""
    bytes_by_key: dict[str, int] = {}
    file.seek(0)
    try:
        for _ in range(_PICKLES):
            _StorageCounter(file, bytes_by_key).load()
    except (EOFError, pickle.UnpicklingError):
        # Before the end, a placeholder may be the cause.
        return file.tell() >= size
    return size < file.tell() + sum(bytes_by_key.values())
