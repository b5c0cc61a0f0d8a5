"""A small model's folder, and vLLM's configuration for it."""

import dataclasses
import json
from types import SimpleNamespace

CONFIG = {
    "architectures": ["LlamaForCausalLM"],
    "model_type": "llama",
    "dtype": "bfloat16",
    "hidden_size": 192,
    "num_attention_heads": 3,
    "num_hidden_layers": 4,
    "max_position_embeddings": 2048,
}
# Each changes the KV cache of a prompt.
VARIANTS = [
    {"revision": "v2"},
    {"quantization": "fp8"},
    {"dtype": "float16"},
    {"hf_overrides": {"rope_parameters": {"rope_type": "default", "rope_theta": 5.0}}},
    {"max_model_len": 1024},
    {"load_format": "pt"},
]


def model_folder(folder, weights=b"base!"):
    (folder / "config.json").write_text(json.dumps(CONFIG))
    (folder / "pytorch_model.bin").write_bytes(weights)
    return str(folder)


def without_media_hashes(config):
    config.model_config.multimodal_config = SimpleNamespace(mm_processor_cache_gb=0)
    config.cache_config.enable_prefix_caching = False
    return config


def vllm_config(model, hf_overrides=(), load_format="auto", **settings):
    """vLLM's own classes need a device and the model's code, so this has only their fields and defaults. test_serving.py uses real ones."""
    from transformers import LlamaConfig
    from vllm import config

    def section(kind, **values):
        defaults = {field.name: field.default for field in dataclasses.fields(kind)}
        assert set(values) <= set(defaults)
        return SimpleNamespace(**defaults | values)

    hf_config = LlamaConfig.from_pretrained(model, **dict(hf_overrides))
    return section(
        config.VllmConfig,
        model_config=section(config.ModelConfig, model=model, hf_config=hf_config, **settings),
        cache_config=section(config.CacheConfig),
        load_config=section(config.LoadConfig, load_format=load_format, model_loader_extra_config={}),
        parallel_config=section(config.ParallelConfig),
    )
