"""The model of the benchmark: Llama 3 8B with half of its layers, 9.08 GB. All sections of a run share one stored copy."""

import json

import torch
from device import DEVICE, Tensors, size_of, sized, verify_loaded
from floors import tcp_floor
from rows import Ratio, throughput, values
from store import BUCKET

import openlake
import openlake.torch

MODEL = f"{BUCKET}/model/"
_HIDDEN, _INNER, _VOCABULARY, _LAYERS = sized((4096, 14336, 128256, 16), (256, 896, 2048, 2))
CONFIG = {
    "model_type": "llama",
    "architectures": ["LlamaForCausalLM"],
    "hidden_size": _HIDDEN,
    "intermediate_size": _INNER,
    "vocab_size": _VOCABULARY,
    "num_hidden_layers": _LAYERS,
    "num_attention_heads": 32,
    "num_key_value_heads": 8,
    "tie_word_embeddings": False,
}
_LAYER = {
    "self_attn.q_proj": (_HIDDEN, _HIDDEN),
    "self_attn.k_proj": (_HIDDEN // 4, _HIDDEN),
    "self_attn.v_proj": (_HIDDEN // 4, _HIDDEN),
    "self_attn.o_proj": (_HIDDEN, _HIDDEN),
    "mlp.gate_proj": (_INNER, _HIDDEN),
    "mlp.up_proj": (_INNER, _HIDDEN),
    "mlp.down_proj": (_HIDDEN, _INNER),
    "input_layernorm": (_HIDDEN,),
    "post_attention_layernorm": (_HIDDEN,),
}


def random_weights(layers: int = _LAYERS) -> dict[str, torch.Tensor]:
    """The same values in every process."""
    shapes = {
        "model.embed_tokens": (_VOCABULARY, _HIDDEN),
        **{f"model.layers.{layer}.{name}": shape for layer in range(layers) for name, shape in _LAYER.items()},
        "model.norm": (_HIDDEN,),
        "lm_head": (_VOCABULARY, _HIDDEN),
    }
    options = {"dtype": torch.bfloat16, "device": DEVICE, "generator": torch.Generator(DEVICE).manual_seed(0)}
    return {f"{name}.weight": torch.randn(shape, **options) for name, shape in shapes.items()}


def module_of(tensors: Tensors) -> torch.nn.Module:
    """A module whose parameters share the memory and the names of `tensors`."""
    model = torch.nn.Module()
    for name, tensor in tensors.items():
        *path, leaf = name.split(".")
        module = model
        for part in path:
            if not hasattr(module, part):
                module.add_module(part, torch.nn.Module())
            module = module.get_submodule(part)
        module.register_parameter(leaf, torch.nn.Parameter(tensor, requires_grad=False))
    return model


def store_model(client: openlake.Client, weights: Tensors) -> list[str]:
    """Saves the model unless an earlier section has, and returns the URLs of its shards."""
    if client.exists([f"{MODEL}config.json"]) != [True]:
        openlake.torch.save_file(weights, MODEL, {"format": "pt"}, client=client, progress=False)
        client.put_from(f"{MODEL}config.json", json.dumps(CONFIG).encode())
    return [info.url for info in client.list(MODEL) if info.url.endswith(".safetensors")]


def load(client: openlake.Client, url: str = MODEL) -> dict[str, torch.Tensor]:
    return openlake.torch.load_file(url, DEVICE, client=client, progress=False)


def load_file_row(client: openlake.Client, weights: Tensors) -> str:
    """Measures `load_file` unless an earlier section has, and returns the name of the row."""
    name = "load_file"
    if name not in values:
        store_model(client, weights)
        throughput(
            name,
            size_of(weights),
            lambda: load(client),
            check=lambda loaded: verify_loaded(loaded, weights),
            ratios=[Ratio(tcp_floor(), at_least=0.7)],
            with_host_memory=True,
        )
    return name
