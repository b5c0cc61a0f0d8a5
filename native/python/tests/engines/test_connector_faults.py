"""The store fails in each phase of a transfer. Every request ends with the right KV cache, and `drain` finds no block in use."""

import contextlib
import os
import signal
import threading
from functools import partial

import pytest
import torch
from local_cluster import wait_until
from model_configs import model_folder
from model_free_engine import BLOCK_TOKENS, CHUNK_BYTES, CHUNK_TOKENS, Engine, prompt
from proxy import Proxy
from vllm.v1.request import RequestStatus

from openlake import Client

PROMPT = prompt(1, 4 * CHUNK_TOKENS + 9)
ALL = 4 * CHUNK_TOKENS
DONE = RequestStatus.FINISHED_LENGTH_CAPPED


@pytest.fixture
def engine(cache_url, tmp_path):
    return partial(Engine, model_folder(tmp_path), f"{cache_url}/kv")


@pytest.fixture
def gate(cluster):
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as proxy:
        yield proxy
        proxy.shutdown()


def through(gate, **options):
    return {"endpoint_url": gate.url, "transport": "http", **options}


def operation_of(exchange):
    query = exchange.path.partition("?")[2].rstrip("=")
    return {("POST", "exists"): "lookup", ("POST", "batch"): "load", ("GET", ""): "load", ("PUT", ""): "save"}.get((exchange.method, query))


@contextlib.contextmanager
def holding(gate, operation):
    """Delays requests until the block ends, and yields those that have arrived."""
    held, released = [], threading.Event()
    gate.before = lambda exchange: operation_of(exchange) == operation and (held.append(exchange), released.wait())
    try:
        yield held
    finally:
        released.set()


def save_chunks(engine, cache_url, **settings):
    """Returns the URLs of each chunk of PROMPT."""
    urls = []
    with engine(**settings) as replica, Client() as client:
        for count in range(1, 5):
            replica.reused(PROMPT[: count * CHUNK_TOKENS + 1])
            urls.append({info.url for info in client.list(cache_url)}.difference(*urls))
    return urls


def matched_tokens(replica, request):
    """Waits for the lookup without a step, in which other requests would get ahead."""
    match = partial(replica.scheduler.connector.get_num_new_matched_tokens, request, 0)
    wait_until("the lookup", lambda: match()[0] is not None)
    return match()[0]


def start_load(replica, **fields):
    """The workers have the load, and have not yet seen any reply."""
    request = replica.add(PROMPT, max_tokens=1, **fields)
    replica.run_until(lambda: request.status == RequestStatus.WAITING_FOR_REMOTE_KVS)
    return request


@pytest.mark.parametrize("settings", [{}, {"is_async": True, "ranks": 2}, {"window": 150}], ids=str)
@pytest.mark.parametrize("lost", [0, 2])
def test_after_an_eviction_between_lookup_and_load_the_rest_is_computed_and_saved_again(engine, cache_url, gate, settings, lost):
    """https://github.com/vllm-project/vllm/issues/49250: the recovery from a failed load gave wrong tokens."""
    url = min(save_chunks(engine, cache_url, **settings)[lost])
    with engine(options=through(gate), **settings) as replica, Client() as client:
        with holding(gate, "load"):
            request = start_load(replica)
            client.delete(url)
        replica.drain()
        # A window does not load the first chunk, and cannot continue from the middle.
        reused = (0 if lost else ALL) if "window" in settings else lost * CHUNK_TOKENS
        assert (request.status, replica.computed_tokens[request]) == (DONE, len(PROMPT) - reused)
        assert client.exists([url]) == [reused < ALL] == [replica.stats["chunks:load:failed"] > 0]


def test_an_object_of_another_size_is_replaced(engine, cache_url):
    [url] = save_chunks(engine, cache_url)[1]
    with Client() as client:
        client.put_from(url, b"short")
    for expected in (CHUNK_TOKENS, ALL):
        with engine() as replica:
            assert replica.reused(PROMPT) == expected


@pytest.mark.parametrize("end", ["timeout", "cancelled"])
def test_a_late_reply_does_not_reach_blocks_that_another_request_has_taken(engine, cache_url, gate, end):
    save_chunks(engine, cache_url)
    options = through(gate, load_timeout_seconds=0.2 if end == "timeout" else 3600)
    with engine(options=options, blocks=len(PROMPT) // BLOCK_TOKENS + 2) as replica:
        with holding(gate, "load") as held:
            request = start_load(replica)
            wait_until("the downloads to start", lambda: len(held) == 4)
            if end == "cancelled":
                replica.abort(request)
            replica.drain()
            assert replica.stats[f"chunks:load:{end}"] == 4 and (request.status == DONE) == (end == "timeout")
            # It needs every block.
            assert replica.reused(prompt(2, len(PROMPT))) == 0
            before = [layer.clone() for layer in replica.caches[0]]
        # This waits for the replies.
        replica.workers[0].shutdown()
        replica.step()
        assert [exchange.status for exchange in held] in ([200] * 4, [206] * 4)
        assert all(map(torch.equal, before, replica.caches[0]))


def test_a_request_with_the_id_of_one_that_has_just_ended_gets_its_own_load(engine, cache_url):
    save_chunks(engine, cache_url)
    with engine() as replica:
        first = start_load(replica, request_id="same")
        replica.run_until(lambda: "same" in replica.scheduler.finished_recving_kv_req_ids)
        replica.abort(first)
        assert replica.reused(PROMPT, request_id="same") == ALL


@pytest.mark.parametrize("is_async", [False, True])
def test_saves_in_flight_outlive_preemptions_and_hold_no_block(engine, gate, is_async):
    """https://github.com/vllm-project/vllm/issues/51637: saves from before a preemption were counted for the resumed request."""
    prompts = [prompt(seed, 2 * CHUNK_TOKENS + 9) for seed in range(3)]
    with engine(options=through(gate), blocks=22, is_async=is_async) as replica:
        with holding(gate, "save"):
            requests = [replica.add(tokens, max_tokens=150) for tokens in prompts]
            assert [matched_tokens(replica, request) for request in requests] == [0] * 3
            pool = replica.scheduler.kv_cache_manager.block_pool
            replica.run_until(lambda: all(request.status == DONE for request in requests) and pool.get_num_free_blocks() == 21)
            assert any(request.num_preemptions for request in requests) and replica.stats["chunks:save:ok"] == 0
        replica.drain()
    with engine() as replica:
        assert [replica.reused(tokens) for tokens in prompts] == [2 * CHUNK_TOKENS] * 3


def test_a_preempted_request_loads_its_prompt_again(engine, cache_url):
    uncached = {"settings": {"cache_config": {"enable_prefix_caching": False}}}
    save_chunks(engine, cache_url)
    with engine(blocks=36, **uncached) as replica:
        requests = []
        # One can end before the other has loaded.
        while not (preemptions := sum(request.num_preemptions for request in requests)):
            assert len(requests) < 100
            requests += [replica.add(PROMPT, max_tokens=100) for _ in range(2)]
            replica.drain()
        assert replica.stats["chunks:load:ok"] == 4 * (len(requests) + preemptions)


def test_saves_beyond_the_limit_are_dropped_and_a_later_request_adds_them(engine, gate):
    with engine(options=through(gate, max_pending_save_bytes=3 * CHUNK_BYTES - 1)) as replica:
        with holding(gate, "save"):
            request = replica.add(PROMPT)
            replica.run_until(request.is_finished)
        replica.drain()
        assert (replica.stats["chunks:save:ok"], replica.stats["chunks:save:dropped"]) == (2, 2)
        # From the engine's own cache. The request lasts until its lookup has returned.
        replica.add([*PROMPT, *prompt(2, CHUNK_TOKENS)])
        replica.drain()
    with engine() as replica:
        assert replica.reused(PROMPT) == ALL


def test_refused_saves_are_counted_by_their_code(engine, gate):
    def deny(exchange):
        if exchange.method == "PUT":
            exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    gate.before = deny
    with engine(options=through(gate)) as replica:
        assert replica.reused(PROMPT) == 0
        assert replica.stats["chunks:save:failed"] == replica.stats["errors:AccessDenied"] == 4


def test_other_requests_run_while_a_lookup_waits(engine, gate):
    with engine(options=through(gate)) as replica:
        with holding(gate, "lookup") as held:
            waiting, short = replica.add(PROMPT), replica.add(PROMPT[:9])
            replica.run_until(lambda: held and short.status == DONE)
            assert waiting.status == RequestStatus.WAITING
        replica.drain()


@contextlib.contextmanager
def paused(cluster):
    pids = [node["pid"] for node in cluster.status()["nodes"]]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            # The liveness probe may have restarted the node.
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
        cluster.wait_redundant()


def test_requests_end_while_the_whole_cluster_is_paused(engine, cache_url, cluster):
    """The client would wait for an hour, so only the connector's own timeouts end these."""
    save_chunks(engine, cache_url)
    with engine(options={"lookup_timeout_seconds": 0.5, "load_timeout_seconds": 0.5}) as replica:
        # On a busy machine, this lookup can time out too.
        for _ in range(100):
            if matched_tokens(replica, loading := replica.add(PROMPT)):
                break
            replica.abort(loading)
        with paused(cluster):
            looking = replica.add(prompt(2, len(PROMPT)))
            replica.run_until(lambda: loading.status == looking.status == DONE)
            assert replica.stats["chunks:load:timeout"] == 4 <= replica.stats["chunks:lookup:timeout"]
        replica.drain()


def test_requests_end_when_a_node_is_killed_during_a_load(engine, cache_url, cluster):
    save_chunks(engine, cache_url)
    with engine(options={"timeout_seconds": 6, "max_pending_load_bytes": CHUNK_BYTES}) as replica:
        request = start_load(replica)
        cluster.kill_node(1)
        replica.drain()
        assert request.status == DONE
        assert replica.reused(prompt(2, len(PROMPT))) == 0
