"""Hands transformers the tensors of a model as it asks for them, each read directly into its device. No file holds the whole model."""

import contextlib
import functools
import inspect
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError
from typing import Any

import torch

from ._client import Client
from ._engine import cancellation
from .torch._header import Header
from .torch._read_ahead import READ_AHEAD_BYTES, Selected, read_ahead
from .torch._tensors import CPU, allocate_if_room
from .torch._transfer import Read, read_tensors

_PARAMETERS = ["model", "state_dict", "checkpoint_files", "load_config"]
# Of tensors that were read ahead and passed over. Some are asked for a little later, and those that the model lacks never.
_MAX_PASSED_BYTES = 256 << 20


class StreamedFiles:
    """Safetensors files, by path, that have only their headers until transformers has chosen the devices."""

    def __init__(self, client: Client, url: str, headers: Mapping[str, Header], progress: bool, prepare: Callable[[bool], None]) -> None:
        """`prepare(True)` fills the files. `prepare(False)` empties them, so that no reader takes their holes for weights."""
        self.client, self.url, self.headers, self.progress, self.prepare = client, url, headers, progress, prepare
        self.were_loaded = False


_offered: dict[str, StreamedFiles] = {}
_is_hooked = False


def can_stream() -> bool:
    return _is_hooked


@contextlib.contextmanager
def offering(files: StreamedFiles) -> Iterator[None]:
    """For a block in which transformers loads them."""
    _offered.update(dict.fromkeys(files.headers, files))
    try:
        yield
    finally:
        for path in files.headers:
            del _offered[path]
    if not files.were_loaded:
        raise RuntimeError(
            f"the class of the model at {files.url} reads its weights itself: pass disable_mmap=True, which provides whole files"
        )


def _device_of(name: str, device_map: Mapping[str, Any]) -> torch.device:
    """Only a first guess, because transformers may rename the tensor. It then moves it."""
    while name and name not in device_map:
        name = name.rpartition(".")[0]
    device = torch.device(device_map.get(name, next(iter(device_map.values()), CPU)))
    if device.type != "cuda":
        return CPU
    return torch.device("cuda", torch.cuda.current_device()) if device.index is None else device


class _Stream:
    """Reads ahead in the order in which transformers usually asks. Several of its threads share it."""

    def __init__(self, files: StreamedFiles, selected: Sequence[Selected], device_map: Mapping[str, Any]) -> None:
        self._files = files
        self._devices = {each.name: _device_of(each.name, device_map) for each in selected}
        self._coming = set(self._devices)
        self._tensors = read_ahead(files.client, selected, self._allocate, files.url, READ_AHEAD_BYTES, files.progress)
        self._passed: dict[str, torch.Tensor] = {}
        self._wanted: set[str] = set()
        self._failure: BaseException = CancelledError()
        self._lock, self._closed = threading.Lock(), threading.Event()

    def _allocate(self, group: Sequence[Selected]) -> list[torch.Tensor]:
        return [allocate_if_room(each.lengths, each.stored.dtype, self._devices[each.name]) for each in group]

    def take(self, wanted: Selected) -> torch.Tensor:
        # Ctrl-C reaches only the main thread, which then closes the stream.
        token = cancellation.set(self._closed)
        self._wanted.add(wanted.name)
        try:
            with self._lock:
                tensor = self._advance_to(wanted.name)
            if tensor is None:
                [tensor] = self._allocate([wanted])
                read_tensors(self._files.client, [Read(wanted.stored, wanted.starts, tensor)], self._files.url, False)
            return tensor
        finally:
            self._wanted.discard(wanted.name)
            cancellation.reset(token)

    def _advance_to(self, name: str) -> torch.Tensor | None:
        while name in self._coming:
            try:
                arrived = next(self._tensors, None)
            except BaseException as error:
                self._failure = error
                raise
            if arrived is None:
                # transformers may report the error of any thread.
                raise self._failure
            self._coming.remove(arrived[0])
            self._passed[arrived[0]] = arrived[1]
            unwanted = [other for other in self._passed if other not in self._wanted]
            excess = sum(self._passed[other].nbytes for other in unwanted) - _MAX_PASSED_BYTES
            for other in unwanted:
                excess -= self._passed.pop(other).nbytes if excess > 0 else 0
        return self._passed.pop(name, None)

    def close(self) -> None:
        self._closed.set()
        with self._lock:
            self._tensors.close()
            self._passed.clear()


class _Slice:
    """As the result of `get_slice` in the safetensors library."""

    def __init__(self, stream: _Stream, selected: Selected, code: str) -> None:
        self._stream, self._selected, self._code = stream, selected, code

    def get_shape(self) -> list[int]:
        return list(self._selected.lengths)

    def get_dtype(self) -> str:
        return self._code

    def __getitem__(self, index: Any) -> torch.Tensor:
        whole = self._stream.take(self._selected)
        part = whole if index is ... else whole[index]
        # A view would keep the whole tensor.
        return whole if part.shape == whole.shape else part.clone(memory_format=torch.contiguous_format)


def _needs_files(model: Any, load_config: Any) -> bool:
    """Layers on a disk read them in each forward pass, ZeRO-3 takes no slices, and a model's own code may do anything."""
    from transformers.integrations import is_deepspeed_zero3_enabled

    has_own_code = not type(model).from_pretrained.__module__.startswith("transformers.")
    return has_own_code or "disk" in (load_config.device_map or {}).values() or bool(is_deepspeed_zero3_enabled())


def streaming(original: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps the function in which transformers opens the files. One with other parameters stays as it is, and gets whole files."""
    global _is_hooked
    if list(inspect.signature(original).parameters)[: len(_PARAMETERS)] != _PARAMETERS:
        return original
    _is_hooked = True

    @functools.wraps(original)
    def load(model: Any, state_dict: Any, checkpoint_files: Any, load_config: Any, *more: Any, **options: Any) -> Any:
        files = _offered.get(checkpoint_files[0]) if state_dict is None and checkpoint_files else None
        if files is not None:
            files.were_loaded = True
            files.prepare(needs_files := _needs_files(model, load_config) or not files.headers.keys() >= set(checkpoint_files))
        if files is None or needs_files:
            return original(model, state_dict, checkpoint_files, load_config, *more, **options)
        from transformers.core_model_loading import dot_natural_key

        headers = {name: files.headers[path] for path in checkpoint_files for name in files.headers[path].entries}
        selected = [Selected.whole(name, headers[name].stored(name)) for name in sorted(headers, key=dot_natural_key)]
        with contextlib.closing(_Stream(files, selected, load_config.device_map or {})) as stream:
            slices = {each.name: _Slice(stream, each, headers[each.name].entries[each.name].code) for each in selected}
            return original(model, slices, checkpoint_files, load_config, *more, **options)

    return load
