"""Ranks that load one model: together through a process group, and each by itself."""

import itertools
import math
import os
import re
from datetime import timedelta
from pathlib import Path

import pytest
import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from ranks import on_ranks

from openlake import Client, OpenLakeError
from openlake.torch import Chunk, StorageReader, StorageWriter, _exchange, _iterate, iter_tensors, load_file, load_model, save_file

RANKS = int(os.environ.get("OPENLAKE_TEST_RANKS", 3))

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded", "ignore:torch.distributed is")


@pytest.fixture
def tensors(prefix, monkeypatch):
    """Several rounds, whose shares end within rows."""
    monkeypatch.setattr(_exchange, "ROUND_BYTES", 5_000_000)
    torch.manual_seed(1)
    large = {f"layer{number}": torch.randn(1021, 1027) for number in range(6)}
    small = {"cube": torch.randn(5, 7, 11).bfloat16(), "mask": torch.randn(33) > 0, "scalar": torch.tensor(7), "empty": torch.empty(0, 2)}
    save_file(large | small, prefix, max_shard_bytes=9_000_000)
    return large | small


def assert_equal(found, expected):
    assert found.keys() == expected.keys()
    assert [name for name in found if not torch.equal(found[name], expected[name])] == []


def fetched_bytes(client):
    return sum(each["received_bytes"] for each in client.stats()["transports"].values())


def module_of(tensors):
    module = torch.nn.Module()
    for name, tensor in tensors.items():
        module.register_buffer(name, torch.zeros_like(tensor))
    return module


def test_each_kind_of_load_fetches_the_model_once(prefix, tensors):
    dcp.save(tensors, storage_writer=StorageWriter(prefix + "step"))

    def whole(rank, **options):
        assert_equal(load_file(prefix, **options), tensors)

    def into_a_model(rank, **options):
        # Another dtype, a transposed layout, and the mode in which engines load.
        with torch.inference_mode():
            model = module_of({**tensors, "layer0": tensors["layer0"].double(), "layer1": torch.empty(1027, 1021).t()})
            load_model(model, prefix, **options)
        assert_equal(model.state_dict(), {**tensors, "layer0": tensors["layer0"].double()})

    def sliced(rank, **options):
        dims = {"layer0": 0, "layer1": 1, "layer2": 1, "layer3": 1, "cube": 2}
        slices = {name: Chunk(dim, rank, RANKS) for name, dim in dims.items()}
        parts = {name: tensors[name].split(-(-tensors[name].shape[dim] // RANKS), dim) for name, dim in dims.items()}
        expected = {name: each[rank] if rank < len(each) else tensors[name].narrow(dims[name], 0, 0) for name, each in parts.items()}
        assert_equal(load_file(prefix, slices=slices, **options), tensors | expected)

    def streamed(rank, **options):
        found = dict(iter_tensors(prefix, slices={"layer2": Chunk(0, rank, RANKS)}, read_ahead_bytes=30_000_000, **options))
        assert_equal(found, {**tensors, "layer2": tensors["layer2"].chunk(RANKS)[rank]})
        assert [name for name in found if "layer" in name] == [f"layer{number}" for number in range(6)]

    def with_own_experts(rank, client, group):
        skipped = {"layer1", "layer4"} - {["layer1", "layer4"][rank % 2] if rank < 2 else None} | ({"layer3"} if rank == 1 else set())
        found = _iterate.iter_as_engines(client, [prefix], lambda name: name not in skipped, group=group)
        assert_equal(dict(found), {name: tensor for name, tensor in tensors.items() if name not in skipped})

    def checkpoint(rank, **options):
        dcp.load(state := module_of(tensors).state_dict(), storage_reader=StorageReader(prefix + "step", **options))
        assert_equal(state, tensors)

    def job(rank):
        counts = {}
        for load, group in [(whole, None), *((each, dist.group.WORLD) for each in loads)]:
            with Client() as client:
                load(rank, client=client, group=group)
                counts[load.__name__ if group else "alone"] = fetched_bytes(client)
        return counts

    loads, size = (whole, into_a_model, sliced, streamed, with_own_experts, checkpoint), sum(each.nbytes for each in tensors.values())
    counts = on_ranks(RANKS, job)
    ratios = {name: sum(each[name] for each in counts) / size for name in counts[0]}
    print(ratios)
    assert ratios.pop("alone") >= RANKS
    assert all(1 <= ratio <= 1.1 for ratio in ratios.values()), ratios
    assert max(each["whole"] for each in counts) < size / RANKS + (1 << 20)


def test_from_pretrained_fetches_the_weights_once(prefix):
    from transformers import LlamaConfig, LlamaForCausalLM

    from openlake.transformers import from_pretrained, save_pretrained

    model = LlamaForCausalLM(LlamaConfig(vocab_size=8192, hidden_size=256, intermediate_size=64, num_hidden_layers=1))
    save_pretrained(model, prefix)

    def job(rank):
        with pytest.raises(ValueError if rank else OpenLakeError, match="revision"):
            from_pretrained(LlamaForCausalLM, prefix, group=dist.group.WORLD, revision="v2" if rank else "main")
        loaded = from_pretrained(LlamaForCausalLM, prefix, group=dist.group.WORLD, client=(client := Client()))
        assert_equal(loaded.state_dict(), model.state_dict())
        return fetched_bytes(client)

    assert sum(on_ranks(2, job)) <= 1.1 * sum(each.nbytes for each in model.parameters())


def test_a_failure_or_a_difference_raises_on_all_ranks_and_leaves_the_group_usable(prefix, tensors):
    class Failing(Client):
        calls = itertools.count()

        def get_ranges_into(self, *arguments, **options):
            if next(self.calls) == 3:
                raise OpenLakeError("the network is gone")
            return super().get_ranges_into(*arguments, **options)

    class Replacing(Client):
        def get_ranges_into(self, source, *arguments, **options):
            self.put_from(source.url, bytes(source.size))
            return super().get_ranges_into(source, *arguments, **options)

    def job(rank):
        group, is_odd = dist.group.WORLD, rank == 1

        def stop_early():
            for _ in iter_tensors(prefix, read_ahead_bytes=30_000_000, group=group):
                if is_odd:
                    raise ZeroDivisionError("in the caller's loop")

        outcomes = []
        for call in (
            lambda: load_file(prefix + "missing.safetensors", group=group),
            lambda: load_file(prefix + "other/" * is_odd, group=group),
            lambda: load_file(prefix, names=lambda name: is_odd or name != "layer3", group=group),
            lambda: load_model(module_of(tensors | ({"extra": torch.ones(1)} if is_odd else {})), prefix, group=group),
            lambda: load_file(prefix, group=group, client=Failing() if is_odd else None),
            stop_early,
            lambda: assert_equal(load_file(prefix, group=group), tensors),
            lambda: load_file(prefix, group=group, client=Replacing() if is_odd else None),
        ):
            try:
                outcomes.append(repr(call()))
            except Exception as error:
                outcomes.append(f"{type(error).__name__}: {error}")
        return outcomes

    same = ["^FileNotFoundError", "differ in url: rank 1 .*other/", "differ in names: rank 1 of the group has 'layer3'"]
    own = ["^RuntimeError.*extra", "^OpenLakeError: the network", "^ZeroDivisionError"]
    others = ["rank 1 .*extra.*RankFailed", "rank 1 .*the network is gone", "rank 1 of the group has stopped iterating"]
    for rank, outcomes in enumerate(on_ranks(3, job)):
        for pattern, outcome in zip([*same, *(own if rank == 1 else others), "^None$", "^ModelChangedError"], outcomes, strict=True):
            assert re.search(pattern, outcome), (rank, outcome)


def test_a_load_with_no_dist_waits_for_no_other_rank(prefix):
    dcp.save(saved := {"a": torch.ones(4)}, storage_writer=StorageWriter(prefix))

    def job(rank):
        # The timeout only ends a run that hangs.
        reader = StorageReader(prefix, group=dist.new_group(timeout=timedelta(seconds=60)))
        if rank == 0:
            with pytest.raises(dcp.CheckpointException, match="Missing key"):
                dcp.load({"b": torch.zeros(4)}, storage_reader=reader, no_dist=True)
        else:
            dcp.load(found := {"a": torch.zeros(4)}, storage_reader=reader, no_dist=True)
            assert_equal(found, saved)
        # Both must use the group again, although only rank 0 sees the plans.
        dcp.load(found := {"a": torch.zeros(4)}, storage_reader=reader)
        assert_equal(found, saved)

    on_ranks(2, job)


def test_iterators_that_the_ranks_advance_in_different_orders_do_not_mix_their_models(prefix):
    for number in range(2):
        save_file({"weight": torch.full((100,), number)}, f"{prefix}{number}.safetensors")

    def job(rank):
        streams = [iter_tensors(f"{prefix}{number}.safetensors", group=dist.group.WORLD) for number in range(2)]
        with pytest.raises(ValueError, match="differ in an exchange: rank 1 .*/1.safetensors.*/0.safetensors"):
            dict(streams[rank])
        streams[1 - rank].close()

    on_ranks(2, job)


def test_a_group_opens_only_the_files_of_its_names(prefix, origin):
    save_file({"a": torch.ones(4), "b": torch.ones(4)}, prefix, max_shard_bytes=1)
    origin.delete(next(info.url for info in origin.list(prefix) if "00002-of" in info.url))
    assert on_ranks(2, lambda _: list(load_file(prefix, names=["a"], group=dist.group.WORLD))) == [["a"]] * 2


def test_a_shared_stream_needs_its_bound_and_not_the_model(prefix):
    def peak_mib():
        return int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/self/status").read_text())[1]) >> 10

    save_file({f"t{number:02}": torch.full((1 << 20,), float(number)) for number in range(48)}, prefix)

    def job(rank):
        # Opens the connections, which have buffers of their own.
        load_file(prefix, names=["t00", "t01"], group=dist.group.WORLD)
        Path("/proc/self/clear_refs").write_text("5")
        before = peak_mib()
        assert [int(each[-1]) for _, each in iter_tensors(prefix, read_ahead_bytes=64 << 20, group=dist.group.WORLD)] == list(range(48))
        return peak_mib() - before

    assert max(on_ranks(2, job)) <= 64 + 8


def test_any_cut_of_a_tensor_fills_any_block():
    whole = torch.arange(60).view(3, 4, 5)
    for starts, lengths in (((0, 0, 0), (3, 4, 5)), ((1, 1, 2), (2, 2, 2)), ((0, 3, 0), (1, 1, 5)), ((0, 2, 5), (3, 2, 0))):
        for length in range(1, 61):
            target = torch.full(lengths, -1)
            for first in range(0, math.prod(whole.shape), length):
                _exchange.fill(target, starts, whole.shape, first, whole.flatten()[first : first + length])
            assert torch.equal(target, whole[tuple(slice(start, start + count) for start, count in zip(starts, lengths, strict=True))])


def test_without_a_group_ranks_start_at_different_files(prefix, monkeypatch):
    class Stopping(Client):
        def get_ranges_into(self, source, ranges, **options):
            if isinstance(ranges[0][1], torch.Tensor):
                requested.setdefault(os.environ["RANK"], source.url)
                raise InterruptedError
            return super().get_ranges_into(source, ranges, **options)

    names = [f"t{number:02}" for number in range(16)]
    save_file({name: torch.ones(4) for name in names}, prefix, max_shard_bytes=1)
    monkeypatch.setenv("WORLD_SIZE", "2")
    # One thread, so that the requests are in order.
    monkeypatch.setattr("openlake.torch._transfer._THREADS", 1)
    requested = {}
    for rank in range(2):
        monkeypatch.setenv("RANK", str(rank))
        with pytest.raises(InterruptedError):
            load_file(prefix, client=Stopping())
        assert list(dict(iter_tensors(prefix))) == names
        streamed = _iterate.iter_as_engines(Client(), [prefix], lambda _: True, in_any_order=True)
        assert list(dict(streamed)) == names[8 * rank :] + names[: 8 * rank]
    assert len(set(requested.values())) == 2
