"""load_file and save_file, compared with the safetensors library."""

import json
import pty
import random
import re
import sys

import pytest
import safetensors.torch
import torch
import torch.distributed.checkpoint as dcp
from seed import SEED

from openlake.torch import (
    Chunk,
    SafetensorsError,
    StorageReader,
    StorageWriter,
    _transfer,
    load_file,
    load_model,
    read_metadata,
    save_file,
    save_model,
)

DTYPES = """bool uint8 int8 int16 uint16 int32 uint32 int64 uint64 float16 bfloat16 float32 float64 complex64
float8_e5m2 float8_e4m3fn float8_e5m2fnuz float8_e4m3fnuz float8_e8m0fnu float4_e2m1fn_x2""".split()


def every_kind():
    tensors = {"scalar": torch.tensor(1.5), "empty": torch.empty(0, 3), 'größe "1"\n': torch.arange(3), "large": torch.randn(3000, 1001)}
    for name in DTYPES:
        if dtype := getattr(torch, name, None):
            tensors[name] = torch.randint(2 if name == "bool" else 256, (3, 5 * dtype.itemsize), dtype=torch.uint8).view(dtype)
    return tensors


def assert_same(found, expected):
    assert found.keys() == expected.keys()
    for name, tensor in expected.items():
        assert (found[name].dtype, found[name].shape) == (tensor.dtype, tensor.shape), name
        if tensor.numel() > 0:
            own, other = (one.contiguous().as_strided((one.numel(),), (1,)) for one in (found[name], tensor))
            assert torch.equal(own.view(torch.uint8), other.view(torch.uint8)), name


@pytest.mark.parametrize("metadata", [None, {"format": "pt"}, {"long": "é" * 300_000}], ids=["none", "short", "long"])
def test_files_are_those_of_the_library_byte_for_byte(client, prefix, metadata):
    tensors, url = every_kind(), prefix + "model.safetensors"
    save_file(tensors, url, metadata, client=client)
    is_identical = client.get(url) == safetensors.torch.save(tensors, metadata)
    assert is_identical
    assert_same(load_file(url, client=client), tensors)
    assert read_metadata(url, client=client) == (metadata or {})


def test_a_file_without_tensors(client, prefix):
    save_file({}, prefix + "none", client=client)
    assert safetensors.torch.load(client.get(prefix + "none")) == {}
    assert load_file(prefix + "none", client=client) == {}


def test_bytes_move_from_and_to_the_memory_of_the_tensors(observed, prefix):
    weight = torch.nn.Parameter(torch.randn(2000, 1000))
    save_file({"weight": weight}, prefix + "file", client=observed)
    assert observed.calls[0][2][1].data_ptr() == weight.data_ptr()
    loaded = load_file(prefix + "file", slices={"weight": Chunk(0, 1, 2)}, client=observed)["weight"]
    _, buffer = observed.ranges()[-1]
    assert (buffer.data_ptr(), buffer.numel()) == (loaded.data_ptr(), 4_000_000)
    assert torch.equal(loaded, weight[1000:])


def test_refuses_what_the_library_refuses(client, prefix):
    base = torch.randn(4, 4)
    cases = [
        ({"a": base.t()}, ValueError, "contiguous"),
        ({"a": base, "b": base[1:]}, RuntimeError, "share memory"),
        ({"a": base.to_sparse()}, ValueError, "dense"),
        ({"a": 1}, ValueError, "torch.Tensor"),
    ]
    for tensors, error, text in cases:
        with pytest.raises(error):
            safetensors.torch.save(tensors)
        with pytest.raises(error, match=text):
            save_file(tensors, prefix + "file", client=client)
    with pytest.raises(ValueError, match="complex128"):
        save_file({"a": base.to(torch.complex128)}, prefix + "file", client=client)
    with pytest.raises(TypeError, match="step"):
        save_file({"a": base}, prefix + "file", {"step": 1}, client=client)
    assert list(client.list(prefix)) == []


def test_disjoint_and_conjugate_views_are_saved_by_value(client, prefix):
    base, numbers = torch.randn(4, 4), torch.randn(3, dtype=torch.complex64)
    save_file({"top": base[:2], "bottom": base[2:], "conjugate": numbers.conj()}, prefix + "file", client=client)
    expected = {"top": base[:2], "bottom": base[2:], "conjugate": numbers.conj().resolve_conj()}
    assert_same(safetensors.torch.load(client.get(prefix + "file")), expected)


def tied_model(width=4):
    model = torch.nn.Sequential(torch.nn.Embedding(9, width), torch.nn.BatchNorm1d(width), torch.nn.Linear(width, 9))
    model[2].weight = model[0].weight
    model.register_buffer("transposed", torch.randn(3, 5).t())
    return model


def test_models_with_tied_and_transposed_weights(client, prefix, tmp_path):
    model, url = tied_model(), prefix + "file"
    save_model(model, url, client=client)
    safetensors.torch.save_model(model, str(tmp_path / "file"))
    assert client.get(url) == (tmp_path / "file").read_bytes()
    for other in (tied_model(), tied_model().double()):
        assert load_model(other, url, client=client) == ([], [])
        assert_same(other.float().state_dict(), model.state_dict())
    with pytest.raises(RuntimeError, match=r"shape of '0.weight' is \[9, 4\]: expected \[9, 5\]"):
        load_model(tied_model(5), url, client=client)
    with pytest.raises(RuntimeError, match=r"missing \['bias', 'weight'\]"):
        load_model(torch.nn.Linear(2, 2), url, client=client)


def file_of(header, data_bytes=0):
    text = header if isinstance(header, bytes) else json.dumps(header).encode()
    return len(text).to_bytes(8, "little") + text + bytes(data_bytes)


def entry(**fields):
    return {"dtype": "F32", "shape": [1], "data_offsets": [0, 4], **fields}


MALFORMED = [
    (b"", "at least 8 bytes"),
    (b"\xff" * 16, "header length"),
    (file_of(b"{}")[:-1], "header length"),
    (file_of(b""), "JSON"),
    (file_of(b'{"\xff":1}'), "UTF-8"),
    (file_of(b"[" * 200_000), "JSON"),
    (file_of([]), "JSON object"),
    (file_of(b'{"a":1,"a":2}'), "duplicate key 'a'"),
    (file_of({"__metadata__": {"a": 1}}), "__metadata__"),
    (file_of({"a": None}), "entry of 'a'"),
    (file_of({"a": entry(dtype="F33")}, 4), "dtype of 'a' is 'F33'"),
    (file_of({"a": entry(dtype=[])}, 4), "dtype of 'a'"),
    (file_of({"a": entry(dtype="F6_E2M3", shape=[4], data_offsets=[0, 3])}, 3), "PyTorch"),
    (file_of({"a": entry(shape=[-1, -1])}, 4), "shape of 'a'"),
    (file_of({"a": entry(shape=[True])}, 4), "shape of 'a'"),
    (file_of({"a": entry(shape=[0, 2**62, 2**62], data_offsets=[0, 0])}), "shape of 'a'"),
    (file_of({"a": entry(shape=[2])}, 4), "data_offsets of 'a'"),
    (file_of({"a": entry(data_offsets=[4, 0])}, 4), "data_offsets of 'a'"),
    (file_of({"a": entry(data_offsets=[4, 8])}, 8), "gaps or overlaps"),
    (file_of({"a": entry(), "b": entry()}, 4), "gaps or overlaps"),
    (file_of({"a": entry(shape=[2**40], data_offsets=[0, 2**42])}, 4), "size of the object"),
    (file_of({"a": entry()}, 5), "size of the object"),
]


def test_a_malformed_file_is_an_error_that_names_the_field(client, prefix):
    for content, text in MALFORMED:
        client.put_from(prefix + "file", content)
        with pytest.raises(SafetensorsError, match=text) as raised:
            load_file(prefix + "file", client=client)
        assert str(raised.value).startswith(prefix + "file: ")
        assert len(str(raised.value)) < 500


def layers():
    return {f"layer.{number}": torch.randn(10, 10) for number in range(5)}


def test_a_sharded_model_by_index_and_by_prefix(client, observed, prefix):
    tensors, index = layers(), prefix + "model.safetensors.index.json"
    save_file(tensors, prefix, max_shard_bytes=800, client=client)
    files = json.loads(client.get(index))["weight_map"]
    assert files["layer.4"] == "model-00003-of-00003.safetensors"
    assert_same({name: safetensors.torch.load(client.get(prefix + file))[name] for name, file in files.items()}, tensors)
    assert_same(load_file(prefix, client=client), tensors)
    assert_same(load_file(prefix.rstrip("/"), client=client), tensors)
    with pytest.raises(FileNotFoundError):
        load_file(prefix[:-2], client=client)
    with pytest.raises(ValueError, match="shards and their index"):
        save_file(tensors, index, client=client)
    assert_same(load_file(index, names=["layer.4"], client=observed), {"layer.4": tensors["layer.4"]})
    assert [call[1] for call in observed.calls if call[0] == "stat"] == [index, prefix + files["layer.4"]]
    assert list(load_file(index, names=lambda name: name.endswith("1"), client=client)) == ["layer.1"]
    with pytest.raises(KeyError, match="layer.9"):
        load_file(index, names=["layer.9"], client=client)
    client.delete(index)
    assert_same(load_file(prefix, client=client), tensors)
    client.delete(prefix + files["layer.4"])
    with pytest.raises(SafetensorsError, match="found 2 files, expected 3"):
        load_file(prefix, client=client)


def test_a_failed_overwrite_leaves_the_previous_model_and_nothing_else(client, observed, prefix):
    save_file(tensors := layers(), prefix, max_shard_bytes=800, client=client)
    before = list(client.list(prefix))

    def interrupt(method, *args):
        if method == "put_from" and any(call[0] == method for call in observed.calls):
            raise ConnectionError

    observed.before = interrupt
    with pytest.raises(ConnectionError):
        save_file(layers(), prefix, max_shard_bytes=800, client=observed)
    assert_same(load_file(prefix, client=client), tensors)
    assert list(client.list(prefix)) == before


def test_an_ambiguous_prefix_and_a_wrong_index(client, prefix):
    with pytest.raises(FileNotFoundError):
        load_file(prefix, client=client)
    for name in ("one", "two"):
        save_file({"a": torch.ones(1)}, f"{prefix}{name}.safetensors", client=client)
    with pytest.raises(SafetensorsError, match="one.safetensors and in"):
        load_file(prefix, client=client)
    for files, text in [({"a": "../one.safetensors"}, "below the prefix"), ({"b": "one.safetensors"}, "no tensor 'b'"), ([], "weight_map")]:
        client.put_from(prefix + "x.safetensors.index.json", json.dumps({"weight_map": files}).encode())
        with pytest.raises(SafetensorsError, match=text):
            load_file(prefix, client=client)


@pytest.mark.parametrize(("staging_bytes", "gap_bytes"), [(1 << 20, 1 << 20), (64, 1 << 20), (1 << 20, 16)])
def test_slices_equal_indexing(client, prefix, monkeypatch, staging_bytes, gap_bytes):
    monkeypatch.setattr(_transfer, "_STAGING_BYTES", staging_bytes)
    monkeypatch.setattr(_transfer, "_MAX_GAP_BYTES", gap_bytes)
    generator = random.Random(SEED)
    tensors = {str(number): torch.randn([generator.randint(1, 7) for _ in range(number % 5)]) for number in range(200)}

    def any_slice(size):
        return slice(generator.choice([None, generator.randint(-size, size)]), generator.choice([None, generator.randint(1, size + 1)]))

    slices = {name: tuple(any_slice(size) for size in tensor.shape) for name, tensor in tensors.items()}
    slices["3"] = (..., slice(1))
    save_file(tensors, prefix + "file", client=client)
    expected = {name: tensor[slices[name]] for name, tensor in tensors.items()}
    assert_same(load_file(prefix + "file", slices=slices, client=client), expected)


def test_a_rank_reads_its_columns_with_one_range(client, observed, prefix):
    weight = torch.randn(4000, 100)
    save_file({"weight": weight}, prefix + "file", client=client)
    for rank in range(3):
        observed.calls.clear()
        loaded = load_file(prefix + "file", slices=lambda name, shape, rank=rank: Chunk(-1, rank, 3), client=observed)
        assert torch.equal(loaded["weight"], weight.chunk(3, -1)[rank])
        assert len(observed.ranges()) == 2, "the header and the tensor"
    for selection in (Chunk(2, 0, 2), slice(None, None, 2), (slice(1),) * 3, 0):
        with pytest.raises(ValueError, match="slice of 'weight'"):
            load_file(prefix + "file", slices={"weight": selection}, client=client)


def output_on_terminal(action, monkeypatch):
    """The size of a new pseudo-terminal is 0 by 0."""
    reader, writer = pty.openpty()
    with open(reader, "rb", buffering=0) as screen, open(writer, "w") as terminal, monkeypatch.context() as patch:
        patch.setattr(sys, "stderr", terminal)
        action()
        print("end", file=terminal, flush=True)
        output = b""
        while not output.endswith(b"end\r\n"):
            output += screen.read(4096)
    return output.decode().removesuffix("end\r\n")


@pytest.mark.filterwarnings("ignore:torch.distributed is")
def test_progress_is_shown_only_on_a_terminal(client, prefix, monkeypatch, capfd):
    def transfer(**options):
        save_file(layers(), prefix + "file", client=client, **options)
        load_file(prefix + "file", client=client, **options)
        state = {**layers(), "step": 1}
        dcp.save(state, storage_writer=StorageWriter(prefix + "step", client=client, **options))
        dcp.load(state, storage_reader=StorageReader(prefix + "step", client=client, **options))

    last_states = [line.rpartition("\r")[2] for line in output_on_terminal(transfer, monkeypatch).split("\r\n")[:-1]]
    for line, (verb, name) in zip(last_states, [(verb, name) for name in ("file", "step/") for verb in ("Saving", "Loading")], strict=True):
        assert re.fullmatch(rf"{verb} \.\.\..*/{name}: 100%.*B/s\] *", line)
    assert output_on_terminal(lambda: transfer(progress=False), monkeypatch) == ""
    transfer()
    assert capfd.readouterr() == ("", "")


def test_the_default_client_follows_the_environment(prefix, monkeypatch):
    save_file(layers(), prefix + "file")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(PermissionError):
        load_file(prefix + "file")
