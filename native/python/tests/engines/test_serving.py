"""Whole engines on a CPU, started with the commands of docs/operating/cache-lmcache.md. test/provision/cpu-engine.mjs installs them."""

import base64
import contextlib
import io
import json
import os
import shlex
import signal
import socket
import subprocess
import urllib.request
import uuid
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import torch
from cache_counts import cache_counts
from examples import example
from local_cluster import OPENLAKE, wait_until
from manual import commands
from safetensors.torch import save_file
from tiny_models import embedding_model, gptq_model

import openlake

PAGE = "cache-lmcache.md"
ENVIRONMENT = Path(os.environ.get("OPENLAKE_TEST_CPU_ENGINE", ""))
# test/provision/language-model.mjs puts it into the same cache.
MODEL = ENVIRONMENT.parent / "SmolLM2-135M"
# The defaults of the commands, which are free in the test's own network.
SERVER_PORT, ENGINE_PORT = 5555, 8000
CHUNK_COUNT, CHUNK_TOKENS = 2, 256
SMALL_ENGINE = [
    *("--host", "127.0.0.1", "--enforce-eager", "--dtype", "float32", "--max-model-len", "640", "--max-num-batched-tokens", "640"),
    *("--max-num-seqs", "2", "--kv-cache-memory-bytes", str(128 << 20), "--gpu-memory-utilization", "0.05"),
]
# The answer is in the first chunk, so it can only come from the KV cache.
PROMPT = "The password is violet walrus 7319.\n" + "The grass is green, and the sky is blue.\n" * 47 + "The password is"

pytestmark = pytest.mark.skipif(not os.environ.get("OPENLAKE_OWN_NETWORK"), reason="this build of vLLM runs only without a network")


@pytest.fixture
def cache_url(cluster):
    url = f"s3://cache-{uuid.uuid4().hex}"
    [words] = commands(PAGE, "openlake bucket", url)
    subprocess.run([*OPENLAKE, *words[1:]], check=True)
    return url


@pytest.fixture
def variables(cluster):
    """The environment of an engine."""
    return {
        **os.environ,
        "PATH": f"{ENVIRONMENT / 'bin'}:{os.environ['PATH']}",
        "PYTHONPATH": str(Path(openlake.__file__).parents[1]),
        # Otherwise each engine compiles vLLM and inspects the model's class again, which takes longer than all else.
        "VLLM_CACHE_ROOT": str(ENVIRONMENT / "vllm-cache"),
        "PYTHONDONTWRITEBYTECODE": "",
        "PYTHONPYCACHEPREFIX": str(ENVIRONMENT / "bytecode"),
        "TORCH_COMPILE_DISABLE": "1",
        # The worker runs in the scheduler's process, as it does with one GPU.
        "VLLM_ENABLE_V1_MULTIPROCESSING": "0",
        "VLLM_CPU_OMP_THREADS_BIND": "nobind",
        "VLLM_HOST_IP": "127.0.0.1",
        "GLOO_SOCKET_IFNAME": "lo",
    }


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def running(command, port, variables):
    def has_started():
        assert process.poll() is None, f"{command} has ended"
        return is_listening(port)

    process = subprocess.Popen(command, env=variables, start_new_session=True)
    try:
        wait_until(f"port {port} to open", has_started, seconds=1800)
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        wait_until(f"port {port} to close", lambda: not is_listening(port))


def lora_adapter(folder):
    folder.mkdir()
    (folder / "adapter_config.json").write_text(json.dumps({"peft_type": "LORA", "r": 8, "lora_alpha": 8, "target_modules": ["k_proj"]}))
    name = "base_model.model.model.layers.0.self_attn.k_proj"
    weights = {f"{name}.lora_A.weight": torch.full((8, 576), 0.01), f"{name}.lora_B.weight": torch.full((192, 8), 0.01)}
    save_file(weights, folder / "adapter_model.safetensors")
    return folder


def embeddings(value):
    """A request whose prompt has no tokens, and fills one chunk."""
    file = io.BytesIO()
    torch.save(torch.full((CHUNK_TOKENS + 1, 576), value), file)
    return {"prompt": None, "prompt_embeds": base64.b64encode(file.getvalue()).decode()}


def complete(**request):
    """The generated text and tokens, and how many of the prompt's tokens were not computed."""
    body = {"model": str(MODEL), "prompt": PROMPT, "max_tokens": 8, "temperature": 0, "return_token_ids": True, **request}
    post = urllib.request.Request(f"http://127.0.0.1:{ENGINE_PORT}/v1/completions", json.dumps(body).encode())
    post.add_header("content-type", "application/json")
    with urllib.request.urlopen(post) as response:
        reply = json.load(response)
    [choice], details = reply["choices"], reply["usage"]["prompt_tokens_details"] or {}
    return choice["text"], choice.get("token_ids"), details.get("cached_tokens", 0)


def is_hit(**request):
    return complete(max_tokens=1, **request)[2] > 0


def serve_command(connector, cache_url):
    [words] = [words for words in commands(PAGE, "vllm serve", cache_url) if json.loads(words[-1])["kv_connector"] == connector]
    return [str(MODEL) if word == "MODEL" else word for word in words]


@pytest.mark.parametrize(("adapter", "connector"), [("native_plugin", "OpenLakeMPConnector"), ("s3", "LMCacheMPConnector")])
def test_another_engine_loads_the_prompt_and_generates_the_same_tokens(cache_url, tmp_path, variables, adapter, connector):
    [server] = [words for words in commands(PAGE, "lmcache server", cache_url) if json.loads(words[-1])["type"] == adapter]
    if adapter == "native_plugin":
        # On a busy machine, the default would turn a slow load into a miss.
        server[-1] = server[-1].replace('"url"', '"timeout_seconds": 3600, "url"')
    else:
        # The S3 adapter names the bucket by the host, and few machines resolve names below localhost.
        address = urlsplit(os.environ["AWS_ENDPOINT_URL"]).hostname
        (tmp_path / "hosts").write_text(f"127.0.0.1 localhost\n{address} {cache_url.removeprefix('s3://')}.localhost\n")
        server = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', tmp_path / "hosts", *server]
    server += ["--supported-transfer-mode", "auto", "--l1-size-gb", "0.25"]
    engine = [*serve_command(connector, cache_url), *SMALL_ENGINE, "--enable-prompt-tokens-details", "--enable-prompt-embeds"]
    engine += ["--enable-lora", "--lora-modules", f"tuned={lora_adapter(tmp_path / 'tuned')}"]

    with openlake.Client() as client, running(server, SERVER_PORT, variables), running(engine, ENGINE_PORT, variables):
        text, tokens, cached_count = complete()
        assert "violet walrus" in text and cached_count == 0
        assert not is_hit(**embeddings(0.1))
        # Only LMCache's own connector stores the chunk of the embeddings.
        stored_count = CHUNK_COUNT + (connector == "LMCacheMPConnector")
        wait_until("the chunks to be stored", lambda: len(list(client.list(cache_url))) == stored_count)
    assert cache_counts(cache_url)["Hits"] == 0

    with running(server, SERVER_PORT, variables):
        with running(engine, ENGINE_PORT, variables):
            # First, so that the engine's memory has never held this prompt.
            assert complete() == (text, tokens, CHUNK_COUNT * CHUNK_TOKENS)
            # A client may read a chunk in several ranges.
            assert cache_counts(cache_url)["Hits"] >= CHUNK_COUNT
            assert not is_hit(cache_salt="tenant")
            wrong_hits = {"adapter": is_hit(model="tuned"), "embeddings": is_hit(**embeddings(0.2))}
        with running([*engine, "--hf-overrides", '{"rms_norm_eps": 0.001}'], ENGINE_PORT, variables):
            wrong_hits["configuration"] = is_hit()
    # The manual warns that LMCache's own connector has them all.
    assert wrong_hits == dict.fromkeys(wrong_hits, connector == "LMCacheMPConnector")


SALTS_OF_REQUESTS = """
import json, sys, types
from pathlib import Path
from unittest import mock
from model_configs import model_folder, vllm_config, without_media_hashes
from vllm import SamplingParams
from vllm.lora.request import LoRARequest
from vllm.multimodal.inputs import MultiModalFeatureSpec, PlaceholderRange
from vllm.v1.request import Request
from openlake.lmcache_vllm import LMCacheMPConnector, OpenLakeMPConnector

model, adapter = map(Path, sys.argv[1:])

def new_connector(weights=b"base", group="fp8", has_amx=False, **settings):
    config = without_media_hashes(vllm_config(model_folder(model, weights), **settings))
    role = types.SimpleNamespace(name="SCHEDULER")
    # LMCache's constructor needs a server.
    with mock.patch.object(LMCacheMPConnector, "__init__", return_value=None):
        with mock.patch("torch.cpu._is_amx_tile_supported", return_value=has_amx):
            connector = OpenLakeMPConnector(config, role, types.SimpleNamespace(kv_cache_groups=[group]))
    connector.request_trackers, connector.lazy_offload, connector._role = {}, False, role
    return connector

def salt(connector, **fields):
    "None if LMCache stores nothing of the request."
    connector.request_trackers.clear()
    tracker = connector._get_or_create_request_tracker(Request("id", [1, 2], SamplingParams(), None, **fields))
    return None if tracker.max_offload_tokens == 0 else tracker.cache_salt

def salt_with_adapter(connector, weights):
    (adapter / "adapter_model.safetensors").write_bytes(weights)
    return salt(connector, lora_request=LoRARequest("tuned", 1, str(adapter)))

running = new_connector()
image = [MultiModalFeatureSpec(data=None, modality="image", identifier="0-image-0", mm_position=PlaceholderRange(0, 1))]
first = [salt(running), salt_with_adapter(running, b"old")]
again = [salt(new_connector()), salt_with_adapter(new_connector(), b"old")]
others = [salt(new_connector(**each)) for each in ({"weights": b"tuned"}, {"group": "fp8_ds_mla"}, {"has_amx": True})]
others += [salt(running, cache_salt="tenant"), salt_with_adapter(new_connector(), b"newer")]
unshared = [salt_with_adapter(running, b"newer"), salt(running, mm_features=image), salt(new_connector(load_format="ipc_cache"))]
running.reset_cache()
print("\\nsalts=" + json.dumps([first, again, others, [*unshared, salt(running)]]))
"""


def test_the_salt_covers_the_weights_and_unidentified_ones_are_not_stored(variables, tmp_path):
    folders = [tmp_path / "model", tmp_path / "adapter"]
    for folder in folders:
        folder.mkdir()
    command = ["env", "python", "-c", SALTS_OF_REQUESTS, *folders]
    output = subprocess.check_output(command, env=variables, text=True, cwd=Path(__file__).parent)
    first, again, others, unshared = json.loads(output.partition("\nsalts=")[2].splitlines()[0])
    assert first == again and len({*first, *others} - {None}) == len(first + others)
    assert unshared == [None] * 4


def upload_model(url):
    with openlake.Client() as client:
        for path in filter(Path.is_file, MODEL.glob("*.*")):
            client.upload_file(path, f"{url}/{path.name}")


def test_a_model_from_a_bucket_generates_the_same_tokens_as_from_its_folder(bucket, variables):
    with running(["env", "vllm", "serve", MODEL, *SMALL_ENGINE], ENGINE_PORT, variables):
        expected = complete()
    words = shlex.split(example("vLLM", "sh", bucket))
    upload_model(words[2])
    with running(["env", *words, *SMALL_ENGINE], ENGINE_PORT, variables):
        assert complete(model=words[2]) == expected and "violet walrus" in expected[0]


OUTPUTS_OF_MODELS = """
import hashlib, json, sys, torch
from vllm import LLM, SamplingParams
def digest(model):
    tensors = sorted(model.state_dict().items())
    return [(name, hashlib.sha256(tensor.contiguous().view(-1).view(torch.uint8).numpy()).hexdigest()) for name, tensor in tensors]
if __name__ == "__main__":
    small = {"enforce_eager": True, "max_model_len": 64, "max_num_seqs": 2, "kv_cache_memory_bytes": 16 << 20}
    for kind, model in json.loads(sys.argv[1]):
        options = {"load_format": "openlake" if model.startswith("s3://") else "auto", "gpu_memory_utilization": 0.05, **small}
        if kind == "embedding":
            output = LLM(model, runner="pooling", dtype="float32", **options).embed("w5 w9 w33")[0].outputs.embedding
        else:
            engine = LLM(model, **options)
            [output] = engine.apply_model(digest)
            # vLLM has this kernel only for CPUs with AVX-512.
            if hasattr(torch.ops._C, "cpu_gemm_wna16"):
                [choice] = engine.generate("w5 w9 w33", SamplingParams(temperature=0, ignore_eos=True, logprobs=1))[0].outputs
                output += [*choice.token_ids, choice.cumulative_logprob]
        print("\\noutput=" + json.dumps(output), flush=True)
"""


def test_a_dense_layer_and_quantized_weights_give_the_outputs_of_their_folders(s3, bucket, variables, tmp_path):
    folders, models = {"embedding": embedding_model(tmp_path / "embedding"), "gptq": gptq_model(tmp_path / "gptq")}, []
    for kind, folder in folders.items():
        for path in filter(Path.is_file, folder.rglob("*")):
            s3.put_object(Bucket=bucket, Key=str(path.relative_to(tmp_path)), Body=path.read_bytes())
        models += [(kind, f"s3://{bucket}/{kind}"), (kind, str(folder))]
    # One process for all, because importing vLLM takes longer than running these models.
    (tmp_path / "outputs.py").write_text(OUTPUTS_OF_MODELS)
    text = subprocess.check_output(["env", "python", tmp_path / "outputs.py", json.dumps(models)], env=variables, text=True)
    vector, local_vector, tokens, local_tokens = (json.loads(line[7:]) for line in text.splitlines() if line.startswith("output="))
    assert vector == local_vector and all(vector[:2]) and not any(vector[2:])
    assert tokens == local_tokens and "qweight" in str(tokens)


def test_sglang_serves_a_model_from_a_bucket(bucket, variables, tmp_path):
    words, folder = shlex.split(example("SGLang", "sh", bucket)), os.environ["OPENLAKE_TEST_CPU_SGLANG"]
    upload_model(words[3])
    variables |= {"PATH": f"{folder}/bin:{variables['PATH']}", "PYTHONPATH": f"{variables['PYTHONPATH']}:{folder}"}
    variables |= {"SGLANG_CACHE_DIR": str(tmp_path), "SGLANG_HOST_IP": "127.0.0.1"}
    words += ["--model-loader-extra-config", '{"read_ahead_bytes": 33554432}', "--port", str(ENGINE_PORT), "--skip-server-warmup"]
    words += ["--device", "cpu", "--attention-backend", "torch_native", "--sampling-backend", "pytorch", "--grammar-backend", "none"]
    words += ["--disable-overlap-schedule", "--dtype", "float32", "--max-total-tokens", "1024", "--mem-fraction-static", "0.9"]
    with running(["env", *words], ENGINE_PORT, variables):
        assert "violet walrus" in complete(model=words[3])[0]
    assert [path.stat().st_size < 1 << 20 for path in tmp_path.rglob("*.safetensors")] == [True]


LOAD_AS_TORCHAO = """
import sys
from vllm.config import LoadConfig
from openlake import Client
from openlake._model_mirror import mirror_model
from openlake._vllm_loader import OpenLakeModelLoader
folder = mirror_model(Client("http"), *sys.argv[1:])
loader = OpenLakeModelLoader(LoadConfig(model_loader_extra_config={"prefixes": {folder: sys.argv[1]}}))
loader.load_config.safetensors_load_strategy = "torchao"  # As load_weights does for such a model.
next(loader._get_weights_iterator(loader.Source(folder, None)))
"""


def test_the_parts_of_torchao_tensors_are_refused(s3, bucket, variables, tmp_path):
    save_file({"layer._weight_qdata": torch.ones(2)}, tmp_path / "weights")
    s3.put_object(Bucket=bucket, Key="model.safetensors", Body=(tmp_path / "weights").read_bytes())
    command = [ENVIRONMENT / "bin/python", "-c", LOAD_AS_TORCHAO, f"s3://{bucket}/", tmp_path]
    assert "has safetensors of torchao" in subprocess.run(command, env=variables, capture_output=True, text=True).stderr
