"""Machines on which vLLM, given the same arguments, chooses other attention backends or packs a block differently."""

import contextlib
import os
from unittest import mock

from vllm.platforms.interface import CpuArchEnum, DeviceCapability, Platform, PlatformEnum

# For `machine`. No two may share a block.
MACHINES = [
    {},
    {"capability": (10, 0)},
    {"kind": "rocm"},
    {"kind": "rocm", "capability": (9, 4)},
    {"kind": "rocm", "VLLM_ROCM_USE_AITER": "1"},
    {"kind": "rocm", "VLLM_ROCM_USE_AITER": "1", "VLLM_ROCM_SHUFFLE_KV_CACHE_LAYOUT": "1"},
    {"VLLM_SSM_CONV_STATE_LAYOUT": "DS"},
    {"kind": "cpu"},
    {"kind": "cpu", "has_amx": True},
    {"kind": "cpu", "architecture": "ARM"},
]


@contextlib.contextmanager
def machine(kind="cuda", capability=(9, 0), architecture="X86", has_amx=False, **variables):
    class Described(Platform):
        _enum, device_name = PlatformEnum[kind.upper()], kind

        def get_device_capability(self, device_id=0):
            return None if kind == "cpu" else DeviceCapability(*capability)

        def get_cpu_architecture(self):
            return CpuArchEnum[architecture]

    with (
        mock.patch("vllm.platforms._current_platform", Described()),
        mock.patch("torch.cpu._is_amx_tile_supported", return_value=has_amx),
        mock.patch.dict(os.environ, variables),
    ):
        yield


def check_only_equal_machines_share(has_hit, store):
    for each in MACHINES:
        with machine(**each):
            assert not has_hit(), each
            store()
            assert has_hit(), each
    # The host's CPU does not touch the blocks of a GPU.
    with machine(has_amx=True, architecture="ARM"):
        assert has_hit()
