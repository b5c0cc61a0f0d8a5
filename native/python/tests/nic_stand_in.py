"""Builds the stand-in for two RDMA NICs, with a sysfs tree that puts each behind a PCIe switch with some of the GPUs."""

import subprocess

from cuda_stand_in import build_driver, compile_library


def nearest_nic(gpu):
    """The opposite of the order in which equally near NICs take turns."""
    return f"nic{1 - gpu % 2}"


def withholding_processes(folder):
    """The IDs of the processes that have written through the NICs of `build_host`."""
    return {int(path.name) for path in (folder / "withheld").iterdir()}


def _link(link, target):
    target.mkdir(parents=True)
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(target)


def build_host(folder):
    """Returns the value of LD_PRELOAD for a process that has the NICs and the GPUs."""
    (folder / "withheld").mkdir()
    for nic in ("nic0", "nic1"):
        _link(folder / f"sys/class/infiniband/{nic}/device", folder / f"sys/devices/switch-of-{nic}/nic")
    for gpu in range(5):
        _link(folder / f"sys/bus/pci/devices/ffff:{gpu:02x}:00.0", folder / f"sys/devices/switch-of-{nearest_nic(gpu)}/gpu{gpu}")
    real = subprocess.run(["cc", "-print-file-name=libfabric.so"], capture_output=True, text=True, check=True).stdout.strip()
    driver = build_driver(folder)
    fabric = compile_library(folder / "libfabric.so.1", "nic_stand_in.c", f'-DROOT="{folder}"', f'-DREAL_LIBRARY="{real}"', driver, "-ldl")
    # Its soname is enough for dlopen. By its file name, the client would take it for a libfabric that another library has loaded.
    return f"{driver}:{fabric.rename(folder / 'nic-stand-in.so')}"


def add_ports(folder, rates_gbps):
    """Gives each NIC of `build_host` a RoCE port and a device file, so that the control plane finds it too."""
    files = {"dev/infiniband/rdma_cm": ""}
    for index, rate in enumerate(rates_gbps):
        port = {
            "state": "4: ACTIVE",
            "link_layer": "Ethernet",
            "rate": f"{rate} Gb/sec",
            "gids/0": f"0000:0000:0000:0000:0000:ffff:c000:020{index + 1}",
            "gid_attrs/types/0": "RoCE v2",
            "gid_attrs/ndevs/0": f"nic{index}",
        }
        files |= {f"sys/class/infiniband/nic{index}/ports/1/{name}": text for name, text in port.items()}
        files |= {f"sys/class/infiniband_verbs/uverbs{index}/ibdev": f"nic{index}", f"dev/infiniband/uverbs{index}": ""}
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(f"{text}\n")
