"""The connector in `vllm serve` on a CPU, with a real model. Each start is costly, so test_connector.py has the other cases."""

import json
import os
import re
import socket
import subprocess
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest
from local_cluster import wait_until
from prometheus_client.parser import text_string_to_metric_families
from proxy import Proxy
from safetensors.torch import load_file, save_file
from test_connector_faults import holding
from test_serving import CHUNK_COUNT, CHUNK_TOKENS, ENGINE_PORT, MODEL, PROMPT, complete, lora_adapter, running, variables  # noqa: F401
from tiny_models import one_head_model, two_rank_model

import openlake
import openlake.vllm_connector

CACHED_TOKENS = CHUNK_COUNT * CHUNK_TOKENS
# 30 layers, 3 heads of 64 values for keys and values, in float32.
BLOCK_TOKENS, TOKEN_BYTES = 128, 30 * 3 * 64 * 2 * 4
# On a busy machine, the defaults would turn a slow transfer into a miss.
NO_TIMEOUTS = {"timeout_seconds": 3600, "lookup_timeout_seconds": 3600, "load_timeout_seconds": 3600}

pytestmark = pytest.mark.skipif(not os.environ.get("OPENLAKE_OWN_NETWORK"), reason="this build of vLLM runs only without a network")


def transfer_config(options):
    """From the command in the connector's docstring."""
    transfer = json.loads(re.search(r"--kv-transfer-config '(.*?)'", openlake.vllm_connector.__doc__, re.DOTALL)[1])
    transfer["kv_connector_extra_config"] |= options
    return json.dumps(transfer)


def serve(model, options, cache_bytes, *flags):
    """A prompt takes several steps, which end within chunks."""
    return [
        *("env", "vllm", "serve", model, "--kv-transfer-config", transfer_config(options), "--enable-prompt-tokens-details"),
        *("--host", "127.0.0.1", "--enforce-eager", "--dtype", "float32", "--max-model-len", "768", "--max-num-batched-tokens", "200"),
        *("--max-num-seqs", "2", "--kv-cache-memory-bytes", str(cache_bytes), "--gpu-memory-utilization", "0.05", *flags),
    ]


def metric(name, **labels):
    with urllib.request.urlopen(f"http://127.0.0.1:{ENGINE_PORT}/metrics") as response:
        samples = [sample for family in text_string_to_metric_families(response.read().decode()) for sample in family.samples]
    return sum(sample.value for sample in samples if sample.name == f"vllm:{name}_total" and labels.items() <= sample.labels.items())


def chunks(operation, result):
    return metric("openlake_chunks", operation=operation, result=result)


def forget_local_cache():
    def is_reset():
        with urllib.request.urlopen(f"http://127.0.0.1:{ENGINE_PORT}/reset_prefix_cache", b"") as response:
            return json.load(response)["success"]

    # vLLM refuses while any block is in use.
    wait_until("all blocks to be free", is_reset)


def check_other_requests_miss():
    assert complete(max_tokens=1, cache_salt="tenant")[2] == 0
    assert complete(max_tokens=1, model="tuned")[2] == 0


def check_cancelled_load(proxy, expected):
    body = json.dumps({"model": str(MODEL), "prompt": PROMPT}).encode()
    head = b"POST /v1/completions HTTP/1.1\r\nhost: engine\r\ncontent-type: application/json\r\ncontent-length: %d\r\n\r\n" % len(body)
    with holding(proxy, "load") as held:
        with socket.create_connection(("127.0.0.1", ENGINE_PORT)) as connection:
            connection.sendall(head + body)
            wait_until("the load to start", lambda: held)
        wait_until("the load to be cancelled", lambda: chunks("load", "cancelled") == CHUNK_COUNT)
        forget_local_cache()
    assert complete() == (*expected, CACHED_TOKENS)


def check_eviction_after_lookup(proxy, client, url, expected):
    """https://github.com/vllm-project/vllm/issues/49250: after a failed load, the tokens were wrong."""
    with ThreadPoolExecutor() as pool:
        with holding(proxy, "load") as held:
            reply = pool.submit(complete)
            wait_until("the load to start", lambda: held)
            client.delete(url)
        assert reply.result()[:2] == expected
    assert chunks("load", "failed") > 0
    wait_until("the chunk to be saved again", lambda: client.exists([url])[0])


def check_preemption():
    """Together, the two requests outgrow the cache."""
    requests = [{"prompt": list(range(first, first + 3 * BLOCK_TOKENS - 8)), "max_tokens": 24, "ignore_eos": True} for first in (500, 1500)]
    expected = [complete(**request)[1] for request in requests]
    forget_local_cache()
    # As one request of the API, so that they arrive together.
    body = {"model": str(MODEL), **requests[0], "prompt": [each["prompt"] for each in requests], "temperature": 0, "return_token_ids": True}
    post = urllib.request.Request(f"http://127.0.0.1:{ENGINE_PORT}/v1/completions", json.dumps(body).encode())
    post.add_header("content-type", "application/json")

    def is_preempted():
        with urllib.request.urlopen(post) as response:
            assert [choice["token_ids"] for choice in json.load(response)["choices"]] == expected
        return metric("num_preemptions") > 0

    # One can end before the other has loaded.
    wait_until("a preemption", is_preempted)


def test_another_engine_reuses_a_prompt_and_generates_the_same_tokens_whatever_fails(cluster, cache_url, variables, tmp_path):  # noqa: F811
    variables["VLLM_SERVER_DEV_MODE"] = "1"
    flags = ["--enable-lora", "--lora-modules", f"tuned={lora_adapter(tmp_path / 'tuned')}"]
    with Proxy(cluster.env["AWS_ENDPOINT_URL"], "openlake") as proxy, openlake.Client() as client:
        options = {"url": f"{cache_url}/model", **NO_TIMEOUTS}
        with running(serve(MODEL, options, 16 * BLOCK_TOKENS * TOKEN_BYTES, *flags), ENGINE_PORT, variables):
            *expected, cached_tokens = complete()
            assert "violet walrus" in expected[0] and cached_tokens == 0
            wait_until("the chunks to be saved", lambda: chunks("save", "ok") == CHUNK_COUNT)
        urls, expected = [info.url for info in client.list(cache_url)], tuple(expected)

        # With 7 blocks, besides the one that vLLM reserves.
        options |= {"endpoint_url": proxy.url, "transport": "http"}
        with running(serve(MODEL, options, 8 * BLOCK_TOKENS * TOKEN_BYTES, *flags), ENGINE_PORT, variables):
            # First, so that the engine's memory has never held this prompt.
            assert complete() == (*expected, CACHED_TOKENS)
            assert (chunks("lookup", "hit"), metric("external_prefix_cache_hits")) == (CHUNK_COUNT, CACHED_TOKENS)
            loaded_bytes = metric("openlake_bytes", operation="load")
            assert loaded_bytes == CACHED_TOKENS * TOKEN_BYTES == metric("openlake_transport_bytes", transport="http")
            check_other_requests_miss()
            forget_local_cache()
            check_cancelled_load(proxy, expected)
            forget_local_cache()
            check_eviction_after_lookup(proxy, client, urls[0], expected)
            check_preemption()
            forget_local_cache()
        proxy.shutdown()


def test_two_tensor_parallel_ranks_reuse_a_prompt_only_if_both_have_it(cache_url, variables, tmp_path):  # noqa: F811
    """The heads of the real model cannot be divided by two. Without its own prefix cache, the engine reuses only the bucket."""
    model = two_rank_model(tmp_path / "model")
    flags = ["--tensor-parallel-size", "2", "--no-enable-prefix-caching"]
    request = {"model": str(model), "prompt": [number * number % 61 for number in range(CACHED_TOKENS + 9)], "max_tokens": 16}
    del variables["VLLM_ENABLE_V1_MULTIPROCESSING"]
    with running(serve(model, {"url": cache_url, **NO_TIMEOUTS}, 4 << 20, *flags), ENGINE_PORT, variables), openlake.Client() as client:
        text, tokens, cached_tokens = complete(**request, ignore_eos=True)
        assert cached_tokens == 0 and len(set(tokens)) > 4
        wait_until("the chunks to be saved", lambda: chunks("save", "ok") == 2 * CHUNK_COUNT)
        # So that the blocks no longer have the first prompt.
        complete(**{**request, "prompt": [5] * 200})
        assert complete(**request, ignore_eos=True) == (text, tokens, CACHED_TOKENS)
        urls = [info.url for info in client.list(cache_url)]
        assert len({client.get(url) for url in urls}) == 2 * CHUNK_COUNT
        for url in urls[CHUNK_COUNT:]:
            client.delete(url)
        assert complete(**request, ignore_eos=True) == (text, tokens, 0)


def reload_other_weights(model):
    """From the same path, and without a reset of any cache."""
    weights = load_file(model / "model.safetensors")
    save_file({name: -tensor if "v_proj" in name else tensor for name, tensor in weights.items()}, model / "new", {"format": "pt"})
    (model / "new").replace(model / "model.safetensors")
    post = urllib.request.Request(f"http://127.0.0.1:{ENGINE_PORT}/collective_rpc", json.dumps({"method": "reload_weights"}).encode())
    post.add_header("content-type", "application/json")
    urllib.request.urlopen(post).close()


def test_two_ranks_with_the_same_head_store_it_once_and_reuse_nothing_after_a_reload(cache_url, variables, tmp_path):  # noqa: F811
    def generate():
        # So that the blocks no longer have the prompt.
        complete(**{**request, "prompt": [5] * 200})
        return complete(**request, ignore_eos=True)[1:]

    model = one_head_model(tmp_path / "model")
    flags = ["--tensor-parallel-size", "2", "--no-enable-prefix-caching"]
    request = {"model": str(model), "prompt": [number * number % 61 for number in range(CACHED_TOKENS + 9)], "max_tokens": 16}
    variables |= {"VLLM_SERVER_DEV_MODE": "1", "VLLM_ENABLE_V1_MULTIPROCESSING": "1"}
    with running(serve(model, {"url": cache_url, **NO_TIMEOUTS}, 4 << 20, *flags), ENGINE_PORT, variables), openlake.Client() as client:
        tokens, cached_tokens = generate()
        assert cached_tokens == 0 and len(set(tokens)) > 4
        wait_until("the chunks to be saved", lambda: chunks("save", "ok") >= CHUNK_COUNT)
        assert generate() == (tokens, CACHED_TOKENS)
        assert len(list(client.list(cache_url))) == CHUNK_COUNT

        reload_other_weights(model)
        new_tokens, cached_tokens = generate()
        assert new_tokens != tokens and cached_tokens == 0
        assert generate() == (new_tokens, 0)
        assert len(list(client.list(cache_url))) == CHUNK_COUNT


START_WITH_MLA = """
import json, sys, transformers
from vllm import LLM
sizes = {"hidden_size": 128, "intermediate_size": 128, "vocab_size": 64, "num_hidden_layers": 1, "first_k_dense_replace": 1}
sizes |= {"num_attention_heads": 2, "num_key_value_heads": 2, "q_lora_rank": None, "n_routed_experts": 2, "num_experts_per_tok": 1}
transformers.AutoModelForCausalLM.from_config(transformers.AutoConfig.for_model("deepseek_v2", **sizes)).save_pretrained(sys.argv[2])
small = {"enforce_eager": True, "max_model_len": 640, "max_num_seqs": 2, "kv_cache_memory_bytes": 4 << 20, "dtype": "float32"}
LLM(sys.argv[2], kv_transfer_config=json.loads(sys.argv[1]), gpu_memory_utilization=0.05, skip_tokenizer_init=True, **small)
"""


def test_mla_is_refused_on_a_cpu_for_which_vllm_turns_off_prefix_caching(cache_url, variables, tmp_path):  # noqa: F811
    """A CPU with AMX would have another backend."""
    script = f"import torch; torch.cpu._is_amx_tile_supported = lambda: False{START_WITH_MLA}"
    command = ["env", "python", "-c", script, transfer_config({"url": cache_url, **NO_TIMEOUTS}), tmp_path]
    assert "vLLM turns off prefix caching" in subprocess.run(command, env=variables, text=True, capture_output=True).stderr


OUTPUTS_OF_MODELS = """
import json, sys, torch, transformers
from vllm import LLM, SamplingParams
if __name__ == "__main__":
    transfer, models = map(json.loads, sys.argv[1:3])
    sizes = {"hidden_size": 128, "intermediate_size": 128, "vocab_size": 64, "num_hidden_layers": 2, "initializer_range": 0.3}
    sizes |= {"num_attention_heads": 2, "num_key_value_heads": 2, "head_dim": 64, "tie_word_embeddings": False}
    small = {"enforce_eager": True, "max_model_len": 640, "max_num_seqs": 2, "kv_cache_memory_bytes": 4 << 20, "dtype": "float32"}
    small |= {"gpu_memory_utilization": 0.05, "skip_tokenizer_init": True, "enable_prefix_caching": False}
    prompt, sampling = [number * number % 61 for number in range(521)], SamplingParams(temperature=0, ignore_eos=True)
    for kind, settings in models.items():
        torch.manual_seed(0)
        config = transformers.AutoConfig.for_model(kind, **sizes | settings)
        transformers.AutoModelForCausalLM.from_config(config).save_pretrained(folder := f"{sys.argv[3]}/{kind}")
        try:
            engine = LLM(folder, kv_transfer_config=transfer, **small)
        except ValueError as error:
            output = str(error)
        else:
            [first] = [again] = engine.generate([prompt], sampling)
            # Until the saves have ended. The other prompt overwrites the blocks.
            for _ in range(1000):
                if again.num_cached_tokens == 512:
                    break
                engine.generate([[5] * 255] * 2, sampling)
                [again] = engine.generate([prompt], sampling)
            output = [[each.num_cached_tokens, each.outputs[0].token_ids] for each in (first, again)]
            # vLLM keeps a worker's connector in a global variable.
            engine.llm_engine.engine_core.shutdown()
            output.append(LLM(folder, **small).generate([prompt], sampling)[0].outputs[0].token_ids)
        print("\\noutput=" + json.dumps(output), flush=True)
"""


def test_sliding_windows_work_alone_and_with_full_attention_and_a_recurrent_state_is_refused(cache_url, variables, tmp_path):  # noqa: F811
    """https://github.com/vllm-project/vllm/issues/45474: with several kinds of cache, the engine ran until its first failed load."""
    models = {
        "mistral": {"sliding_window": 300},
        "llama": {"sliding_window": 100, "layer_types": ["sliding_attention", "full_attention"]},
        "lfm2": {"layer_types": ["conv", "full_attention"], "conv_dim": 128, "block_dim": 128, "tie_word_embeddings": True},
    }
    # One process for all, because importing vLLM takes longer than running these models.
    (tmp_path / "outputs.py").write_text(OUTPUTS_OF_MODELS)
    arguments = [transfer_config({"url": cache_url, **NO_TIMEOUTS}), json.dumps(models), tmp_path]
    text = subprocess.check_output(["env", "python", tmp_path / "outputs.py", *arguments], env=variables, text=True)
    *served, refusal = (json.loads(line[7:]) for line in text.splitlines() if line.startswith("output="))
    assert [type(each) for each in served] == [list, list], served
    assert "Hybrid KV cache manager is disabled for this hybrid model" in text
    for (cached_before, computed), (cached_after, loaded), without_connector in served:
        assert (cached_before, cached_after) == (0, CACHED_TOKENS) and computed == loaded == without_connector and len(set(loaded)) > 4
    assert "cannot serve" in refusal and "Lfm2ForCausalLM" in refusal
