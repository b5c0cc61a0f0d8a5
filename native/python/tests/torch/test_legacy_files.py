"""Truncation is recognized in files that PyTorch writes in its format before 1.6."""

import io
import os
import pickle
import zoneinfo

import pytest
import torch

from openlake import _copy
from openlake._cp import legacy_torch

NAME = "pytorch_model.bin"
TYPES = "complex128 complex64 float64 int64 float32 int32 bfloat16 float16 int16 int8 uint8 bool".split()


def saved(value, protocol=2):
    torch.save(value, buffer := io.BytesIO(), pickle_protocol=protocol, _use_new_zipfile_serialization=False)
    return buffer.getvalue()


def is_cut_off(content):
    return legacy_torch.is_cut_off(io.BufferedReader(io.BytesIO(content)), len(content))


def with_tied_weights():
    weights = torch.nn.Linear(8, 8).state_dict()
    return weights | {"tied": weights["weight"], "view": weights["weight"][2:4], "none": torch.empty(0)}


VALUES = {
    "all types": lambda: {name: torch.ones(3, dtype=getattr(torch, name)) for name in TYPES},
    "tied weights": with_tied_weights,
    "module": lambda: torch.nn.Linear(2, 2),
    "no tensor": lambda: {"step": {1, 2}},
    "quantized": lambda: [torch.quantize_per_tensor(torch.ones(3), 0.1, 0, dtype) for dtype in (torch.qint32, torch.qint8)],
    "object made by a method": lambda: [zoneinfo.ZoneInfo("UTC"), torch.ones(3)],
}


@pytest.mark.parametrize("protocol", [1, 2, 5])
@pytest.mark.parametrize("kind", VALUES)
def test_only_the_whole_file_is_whole(kind, protocol):
    content = saved(VALUES[kind](), protocol)
    assert [size for size in range(len(content) + 1) if not is_cut_off(content[:size])] == [len(content)]


def test_the_code_of_a_pickle_does_not_run(tmp_path):
    class MakesFolder:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "made"),)

    assert not is_cut_off(pickle.dumps(torch.serialization.MAGIC_NUMBER) + pickle.dumps(MakesFolder(), protocol=2) * 4)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("protocol", [1, 2, 3, 4, 5])
@pytest.mark.parametrize("is_object", [False, True])
def test_a_copy_replaces_weights_only_with_a_whole_file(origin, prefix, tmp_path, is_object, protocol):
    old, new = saved(torch.nn.Linear(4, 4).state_dict(), protocol), saved(with_tied_weights(), protocol)
    origin.put_from(f"{prefix}m/{NAME}", old)
    for content, expected in ((new[:-1], old), (new, new)):
        (tmp_path / NAME).write_bytes(content)
        origin.put_from(f"{prefix}source/{NAME}", content)
        _copy.copy(origin, f"{prefix}source/" if is_object else str(tmp_path), f"{prefix}m/", False)
        assert origin.get(f"{prefix}m/{NAME}") == expected
