"""Clients, nodes and their status on a host with a slow NIC, nic0, and a fast one, nic1. Both are stand-ins."""

import json
import multiprocessing
import re
import urllib.request
from concurrent.futures import ProcessPoolExecutor

import botocore.session
import pytest
from cuda_stand_in import Cuda, Tensor
from local_cluster import RESOURCE, LocalCluster, wait_until
from nic_stand_in import add_ports, build_host, nearest_nic

from openlake import Client

MIB = 1 << 20
URL = "s3://nic-speeds/object"
GPU = 1


@pytest.fixture(scope="module")
def preload(new_folder):
    folder = new_folder()
    libraries = build_host(folder)
    add_ports(folder, [25, 400])
    return libraries


@pytest.fixture(scope="module")
def nic_cluster(preload, new_folder):
    resource = new_folder() / "cluster.yaml"
    pod = {"env": [{"name": "LD_PRELOAD", "value": preload}]}
    resource.write_text(f"{RESOURCE.read_text()}  pod: {json.dumps(pod)}\n")
    with pytest.MonkeyPatch.context() as patch, LocalCluster(new_folder(), resource) as cluster:
        for name, value in cluster.env.items():
            patch.setenv(name, value)
        yield cluster


def test_nodes_receive_on_the_faster_nic_and_say_so(nic_cluster):
    # No bulk has been sent yet, so all endpoints are those that receive.
    def nics_with_endpoints(node):
        text = urllib.request.urlopen(f"{node['endpoints']['admin']}/metrics").read().decode()
        return re.findall(r'^openlake_rdma_endpoints.*device="(\w+)".* [1-9]\d*$', text, re.M)

    nodes = nic_cluster.status()["nodes"]
    wait_until("an endpoint on each node", lambda: all(map(nics_with_endpoints, nodes)))
    assert [nics_with_endpoints(node) for node in nodes] == [["nic1"]] * len(nodes)
    assert {node["rdma"]["uses"] for node in nodes} == {"nodes use nic1 (400 Gb/s) among themselves; as a fallback: nic0 (25 Gb/s)"}


def nics_of_a_read(names):
    tensor = Tensor(Cuda("libcuda.so.1"), GPU, MIB)
    with Client("verbs", rdma_devices=names) as client:
        client.get_into(URL, tensor)
        return [name for name, each in client.stats()["devices"].items() if each["gpus"]]


@pytest.mark.parametrize(("names", "expected"), [([], "nic1"), (["nic0", "nic1"], "nic0")])
def test_a_client_prefers_a_faster_nic_to_a_nearer_one_unless_both_are_named(nic_cluster, preload, monkeypatch, names, expected):
    assert nearest_nic(GPU) == "nic0"
    botocore.session.Session().create_client("s3").create_bucket(Bucket="nic-speeds")
    Client("http").put_from(URL, bytes(MIB))
    monkeypatch.setenv("LD_PRELOAD", preload)
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        assert pool.submit(nics_of_a_read, names).result() == [expected]
