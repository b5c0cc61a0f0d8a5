"""Direct transfers use all cores of a node, and few of its connections."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import botocore.session
from local_cluster import RESOURCE, LocalCluster, options_of, wait_until
from test_descriptors import ALLOWED_CONNECTIONS, connected, count_sockets

MIB = 1 << 20
DATA = random.Random(4).randbytes(8 * MIB) * 12
_DRIVES = ", ".join(f"d{number}" for number in range(16))
WIDE_SET = {"count": (4, 1), "names": ("[d0]", f"[{_DRIVES}]"), "setSize": (4, 16), "parity": (2, 4), "memory": ("256Mi", "2Gi")}


@contextlib.contextmanager
def cluster_with(folder, **replacements):
    text = RESOURCE.read_text()
    for field, (old, new) in replacements.items():
        assert f"{field}: {old}" in text
        text = text.replace(f"{field}: {old}", f"{field}: {new}")
    (folder / "resource.yaml").write_text(text)
    with LocalCluster(folder / "data", folder / "resource.yaml") as cluster:
        options = options_of(cluster)
        botocore.session.Session().create_client("s3", **options).create_bucket(Bucket="load")
        before = count_sockets()
        # With the default timeout, a part is relayed if one drive of a busy machine is half a second late.
        with connected("s3://load/a", concurrency=32, timeout_seconds=3600, **options) as client:
            yield cluster, client, before


def cpu_ns_of_cores(pid):
    threads = [task for task in Path(f"/proc/{pid}/task").iterdir() if (task / "comm").read_text().startswith("openlake-core")]
    return [int((task / "schedstat").read_text().split()[0]) for task in sorted(threads)]


def test_no_core_does_most_of_the_work_of_a_drive(new_folder):
    with cluster_with(new_folder(), memory=("256Mi", "1Gi\n    cores: 4")) as (cluster, client, _):
        pids = [node["pid"] for node in cluster.status()["nodes"]]
        buffer = bytearray(len(DATA))

        def busiest_share(transfer):
            before = [cpu_ns_of_cores(pid) for pid in pids]
            for _ in range(4):
                transfer()
            after = [cpu_ns_of_cores(pid) for pid in pids]
            used = [[end - start for start, end in zip(*node, strict=True)] for node in zip(before, after, strict=True)]
            assert [len(cores) for cores in used] == [4] * 4
            return sum(max(cores) for cores in used) / sum(map(sum, used))

        write = busiest_share(lambda: client.put_from("s3://load/a", DATA))
        read = busiest_share(lambda: client.get_into("s3://load/a", buffer))
        direct = client.stats()["transports"]["direct"]
        assert buffer == DATA and direct["sent_bytes"] == direct["received_bytes"] == 4 * len(DATA)
        print(f"the busiest of four cores has {write:.0%} of a write, and {read:.0%} of a read")
        # CPU times vary with the load of the machine. A core that did all work of its drive would have over 80%.
        assert max(write, read) < 0.6


def test_a_client_of_a_wide_set_keeps_to_its_connections(new_folder):
    with cluster_with(new_folder(), **WIDE_SET) as (_, client, before), ThreadPoolExecutor(4) as threads:
        counts = []

        def copy(number):
            buffer = bytearray(len(DATA))
            client.get_into(client.put_from(f"s3://load/{number}", DATA).url, buffer)
            return buffer == DATA

        futures = [threads.submit(copy, number) for number in range(4)]
        wait_until("the transfers", lambda: counts.append(count_sockets() - before) or all(future.done() for future in futures))
        assert [future.result() for future in futures] == [True] * 4
        direct = client.stats()["transports"]["direct"]
        assert direct["sent_bytes"] == direct["received_bytes"] == 4 * len(DATA)
        print(f"at most {max(counts)} connections at once, {client.stats()['connections']} in all")
        assert max(counts) <= ALLOWED_CONNECTIONS
