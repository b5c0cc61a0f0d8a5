"""A sharded checkpoint that two ranks save and load through `msc://`, with the profiles and the example of the manual."""

import os
import re
from pathlib import Path

import boto3
import torch
import torch.distributed as dist
from torch.distributed.device_mesh import DeviceMesh, init_device_mesh
from torch.distributed.tensor import DTensor, Shard

PAGE = Path(__file__).parents[3] / "docs/reference/s3-clients.md"
SECTION = PAGE.read_text().split("\n## multi-storage-client\n")[1].split("\n## ")[0]
PROFILES, EXAMPLE = re.findall(r"^```(?:yaml|python)\n(.*?)^```$", SECTION, re.DOTALL | re.MULTILINE)
# The Rust client goes first, because it can crash a process that exits right after a transfer.
PROFILE_NAMES = ("openlake-rust", "openlake")
RANKS = 2
# A rank's file exceeds 64 MiB, from which the client transfers in parts.
SHARD_SHAPE, LAYERS = (2304, 1024), 8


def shards(mesh: DeviceMesh, seed: int) -> dict[str, DTensor]:
    torch.manual_seed(seed * RANKS + dist.get_rank())
    return {f"layer.{number}": DTensor.from_local(torch.rand(SHARD_SHAPE), mesh, [Shard(0)]) for number in range(LAYERS)}


def save_and_load(mesh: DeviceMesh, profile: str, seed: int) -> None:
    """The state is replaced between the example's save and its load."""
    example = EXAMPLE.replace("msc://openlake/", f"msc://{profile}/{profile}/")
    saving, separator, loading = example.partition("dcp.load(")
    names = {"state": shards(mesh, seed)}
    exec(saving, names)
    names["state"] = shards(mesh, seed + 100)
    exec(separator + loading, names)
    for name, saved in shards(mesh, seed).items():
        assert torch.equal(names["state"][name].to_local(), saved.to_local()), (profile, name)


def train(rank: int, folder: str) -> None:
    dist.init_process_group("gloo", init_method=f"file://{folder}/ranks", rank=rank, world_size=RANKS)
    mesh = init_device_mesh("cpu", (RANKS,))
    for seed, profile in enumerate(PROFILE_NAMES):
        save_and_load(mesh, profile, seed)
    dist.destroy_process_group()


def part_count(etag: str) -> int:
    return int(etag.strip('"').partition("-")[2] or 1)


def main() -> None:
    config = Path("msc.yaml").absolute()
    config.write_text(PROFILES)
    os.environ["MSC_CONFIG"] = str(config)
    torch.multiprocessing.spawn(train, args=(os.getcwd(),), nprocs=RANKS)
    for profile in PROFILE_NAMES:
        objects = boto3.client("s3").list_objects_v2(Bucket=os.environ["BUCKET"], Prefix=f"{profile}/")["Contents"]
        is_multipart = {Path(entry["Key"]).name: part_count(entry["ETag"]) > 1 for entry in objects}
        assert is_multipart == {".metadata": False, "__0_0.distcp": True, "__1_0.distcp": True}, objects


if __name__ == "__main__":
    main()
