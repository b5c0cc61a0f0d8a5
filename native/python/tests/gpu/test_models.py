"""Buffers and models arrive whole in the memory of a device, and leave it whole."""

import contextlib
import random

import pytest
import torch
import torch.distributed as dist

from openlake import Client
from openlake.torch import Chunk, iter_tensors, load_file, load_model, save_file, save_model
from openlake.torch._exchange import exchange, fill
from openlake.torch._group import Ranks
from openlake.torch._iterate import iter_as_engines
from openlake.torch._shards import find_tensors

MIB = 1 << 20


def assert_equal(found, expected):
    torch.testing.assert_close(found, expected, rtol=0, atol=0)


def module_of(tensors):
    module = torch.nn.Module()
    for name, tensor in tensors.items():
        module.register_buffer(name, tensor)
    return module


@contextlib.contextmanager
def full(device, spare_bytes=0):
    """PyTorch may allocate no more than it has, and so much."""
    torch.cuda.empty_cache()
    torch.cuda.set_per_process_memory_fraction((torch.cuda.memory_reserved() + spare_bytes) / torch.cuda.mem_get_info()[1], device)
    try:
        yield
    finally:
        torch.cuda.set_per_process_memory_fraction(1.0, device)


@pytest.mark.parametrize("transport", ["auto", "http"])
def test_ranges_of_any_size_and_offset(cluster, transport, prefix, device):
    client, chance = Client(transport), random.Random(2)
    source = torch.randint(0, 256, (61 * MIB + 5,), dtype=torch.uint8, device=device)
    info = client.put_from(prefix + "object", [source[:3], bytes(source[3:9].tolist()), source[9:]])
    assert client.get(info.url) == source.cpu().numpy().tobytes()
    spans = [(0, len(source))] + [(chance.randrange(30 * MIB), int(2 ** chance.uniform(0, 24.9))) for _ in range(30)]
    # The bytes around each target must stay.
    targets = [torch.full((size + 2,), 77, dtype=torch.uint8, device=device) for _, size in spans]
    client.get_ranges_into(info, [(offset, target[1:-1]) for (offset, _), target in zip(spans, targets, strict=True)])
    for (offset, size), target in zip(spans, targets, strict=True):
        assert torch.equal(target[1:-1], source[offset : offset + size]) and target[0] == target[-1] == 77


def test_every_loader_returns_the_saved_tensors(client, prefix, weights, device, stream, delay):
    with stream:
        delay()
        save_file({name: tensor.neg_() for name, tensor in weights.items()}, prefix, max_shard_bytes=20 * MIB)
        loaded = [load_file(prefix, device), dict(iter_tensors(prefix, device, read_ahead_bytes=4 * MIB))]
        loaded.append(dict(iter_as_engines(client, [prefix], lambda _: True, read_ahead_bytes=4 * MIB)))
    assert_equal(loaded, [weights] * 3)


def test_slices_dtypes_and_strides_are_converted(prefix, weights, device, stream, delay):
    save_model(module_of({name: tensor.transpose(0, -1).contiguous().transpose(0, -1) for name, tensor in weights.items()}), prefix)
    wide = {
        name: torch.empty(tensor.shape[::-1], device=device).permute(list(range(tensor.dim()))[::-1]) for name, tensor in weights.items()
    }
    with stream:
        delay()
        load_model(module_of({name: tensor.fill_(9) for name, tensor in wide.items()}), prefix)
        columns = dict(iter_tensors(prefix, device, slices=lambda _, shape: Chunk(1, 1, 3) if len(shape) > 1 else None))
    assert_equal(wide, {name: tensor.float() for name, tensor in weights.items()})
    assert_equal(columns, {name: tensor.chunk(3, 1)[1] if tensor.dim() > 1 else tensor for name, tensor in weights.items()})


def test_thousands_of_small_tensors(prefix, device):
    rows = {f"expert.{n}": row for n, row in enumerate(torch.randn(3000, 1001, device=device))}
    save_file(rows, prefix)
    assert_equal(
        torch.stack([tensor for _, tensor in sorted(load_file(prefix, device).items())]), torch.stack([rows[n] for n in sorted(rows)])
    )


def test_a_tensor_that_reuses_the_memory_of_a_dropped_one_follows_its_kernels(prefix, device, delay):
    save_file({f"t{n:02}": torch.full((MIB,), n, dtype=torch.uint8) for n in range(16)}, prefix)
    copies = []
    for _, tensor in iter_tensors(prefix, device, read_ahead_bytes=2 * MIB):
        delay(0.03)
        copies.append(tensor.clone())
    assert [copy.unique().tolist() for copy in copies] == [[n] for n in range(16)]


@pytest.mark.cuda
def test_on_a_full_gpu_engines_get_host_tensors_and_conversions_use_the_host(client, prefix, device):
    saved = {"large": torch.randn(4096, 8192, dtype=torch.bfloat16, device=device)}
    save_file(saved, prefix)
    wide = module_of({"large": torch.zeros(4096, 8192, device=device)})
    with full(device):
        [(_, tensor)] = iter_as_engines(client, [prefix], lambda _: True)
        load_model(wide, prefix)
    assert tensor.is_cpu
    assert_equal([tensor.to(device), wide.large.bfloat16()], [saved["large"]] * 2)


def test_a_group_exchanges_shares_on_the_device(client, prefix, weights, device):
    """With one rank, because NCCL needs a GPU for each."""
    save_file(weights, prefix)
    stored = find_tensors(client, prefix, ["w5"])["w5"].stored("w5")
    target = torch.zeros_like(weights["w5"])
    dist.init_process_group("nccl" if device.type == "cuda" else "gloo", store=dist.HashStore(), rank=0, world_size=1)
    try:
        for _, first, elements in exchange(client, Ranks(dist.group.WORLD), {stored: range(target.numel())}, prefix, device, 3 * MIB):
            assert elements.device == device
            fill(target, [0, 0], stored.shape, first, elements)
    finally:
        dist.destroy_process_group()
    assert_equal(target, weights["w5"])


@pytest.mark.parametrize("placement", ["one device", "auto", "head on the host"])
def test_from_pretrained_and_save_pretrained(prefix, device, placement):
    transformers = pytest.importorskip("transformers")
    from openlake.transformers import from_pretrained, save_pretrained

    sizes = {"vocab_size": 4096, "hidden_size": 256, "intermediate_size": 512, "num_hidden_layers": 3, "num_local_experts": 4}
    config = transformers.MixtralConfig(**sizes, num_attention_heads=2, num_key_value_heads=2)
    model = transformers.AutoModelForCausalLM.from_config(config, dtype=torch.bfloat16).to(device)
    save_pretrained(model, prefix, max_shard_size="4MB")
    maps = {"one device": device, "auto": "auto", "head on the host": {"model": str(device), "lm_head": "cpu"}}
    loaded = from_pretrained(transformers.AutoModelForCausalLM, prefix, device_map=maps[placement], dtype=torch.float32)
    tokens = torch.arange(16, device=device)[None]
    with torch.no_grad():
        assert_equal(loaded(tokens).logits.to(device), model.float()(tokens).logits)
