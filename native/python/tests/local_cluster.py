"""Four real nodes, started and stopped through the `openlake` command."""

import contextlib
import json
import os
import shlex
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
OPENLAKE = [os.environ.get("OPENLAKE_TEST_NODE", ROOT / "node_modules/.bin/node"), ROOT / "operator/cli/main.ts"]
RESOURCE = ROOT / "crds/examples/minimal.yaml"
TRANSPORTS = os.environ.get("OPENLAKE_TEST_TRANSPORTS", "http,direct,tcp,shm").split(",")


def wait_until(what, condition, seconds=300):
    """The deadline only ends a run that hangs."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.2)


def read_env(file):
    lines = [shlex.split(line) for line in file.read_text().splitlines() if line.startswith("export ")]
    return dict(words[1].split("=", 1) for words in lines)


def options_of(cluster):
    names = {"endpoint_url": "AWS_ENDPOINT_URL", "aws_access_key_id": "AWS_ACCESS_KEY_ID", "aws_secret_access_key": "AWS_SECRET_ACCESS_KEY"}
    return {option: cluster.env[name] for option, name in names.items()}


class RunningCluster(contextlib.AbstractContextManager):
    """A cluster that the caller of pytest has started, as in test/rdma/machine. Tests cannot stop its nodes."""

    def __init__(self, env_file):
        self.env = read_env(env_file)

    def __exit__(self, *exception):
        pass

    def start_killed_nodes(self):
        pass


class LocalCluster:
    def __init__(self, folder, resource=RESOURCE):
        """Without a resource, the folder must hold a cluster already."""
        self.folder = folder
        self._resource = resource
        self._killed = set()

    def __enter__(self):
        try:
            self._openlake("up", "--detach", *(["--file", self._resource] if self._resource else []))
            self.env = read_env(self.folder / "env")
            self.wait_redundant()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *exception):
        self._openlake("down", check=False)

    def _openlake(self, *words, check=True):
        done = subprocess.run([*OPENLAKE, *words, "--data", self.folder], capture_output=True, text=True)
        assert done.returncode == 0 or not check, f"openlake {words}: {done.stdout}{done.stderr}"
        return done.stdout

    def status(self):
        return json.loads(self._openlake("status", "--json", check=False))

    def wait_redundant(self):
        def is_redundant():
            status = self.status()
            nodes, sets = status["nodes"], status["sets"]
            complete = [each["state"] == "Healthy" and len(each["agreeing"]) == len(nodes) and not each["healing"] for each in sets]
            return sets and all(complete) and all(node["ready"] for node in nodes)

        wait_until("all sets to be fully redundant", is_redundant)

    def kill_node(self, index):
        self._openlake("local", "stop-node", f"p0-{index}", "--signal", "KILL")
        self._killed.add(index)

    def start_node(self, index):
        self._openlake("local", "start-node", f"p0-{index}")
        self._killed.discard(index)
        if not self._killed:
            self.wait_redundant()

    def start_killed_nodes(self):
        for index in sorted(self._killed):
            self.start_node(index)
