"""Random models of a few hundred kilobytes, whose files an engine also reads beside its loader."""

import json

import torch
from safetensors.torch import load_file, save_file
from tokenizers import Tokenizer, models, pre_tokenizers

WIDTH, WORDS = 128, 64
_PROJECTIONS = [*(f"self_attn.{name}_proj" for name in "qkvo"), *(f"mlp.{name}_proj" for name in ("gate", "up", "down"))]


def _write_json(path, document):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(document))


def _llama(folder, projection, **settings):
    torch.manual_seed(0)
    sizes = {"hidden_size": WIDTH, "intermediate_size": WIDTH, "vocab_size": WORDS, "num_hidden_layers": 1, "num_attention_heads": 2}
    config = {"architectures": ["LlamaForCausalLM"], "model_type": "llama", "max_position_embeddings": 64, "dtype": "bfloat16"}
    _write_json(folder / "config.json", config | sizes | settings)
    tokenizer = Tokenizer(models.WordLevel({f"w{number}": number for number in range(WORDS)}, unk_token="w0"))
    tokenizer.pre_tokenizer = pre_tokenizers.Whitespace()
    tokenizer.save(str(folder / "tokenizer.json"))
    _write_json(folder / "tokenizer_config.json", {"tokenizer_class": "PreTrainedTokenizerFast", "eos_token": "w2"})
    weights = {name: torch.randn(WORDS, WIDTH).bfloat16() for name in ("model.embed_tokens.weight", "lm_head.weight")}
    norms = ("model.norm", "model.layers.0.input_layernorm", "model.layers.0.post_attention_layernorm")
    weights |= {f"{name}.weight": torch.ones(WIDTH).bfloat16() for name in norms}
    weights |= {f"model.layers.0.{name}.{part}": tensor for name in _PROJECTIONS for part, tensor in projection().items()}
    save_file(weights, folder / "model.safetensors", {"format": "pt"})


def embedding_model(folder):
    """Its last layer keeps the length of the vectors, so only their values show whether it was applied."""
    _llama(folder, lambda: {"weight": torch.randn(WIDTH, WIDTH).bfloat16() / 10})
    kinds = {"": "Transformer", "1_Pooling": "Pooling", "2_Dense": "Dense"}
    _write_json(folder / "modules.json", [{"path": path, "type": f"sentence_transformers.models.{kind}"} for path, kind in kinds.items()])
    _write_json(folder / "1_Pooling/config.json", {"word_embedding_dimension": WIDTH, "pooling_mode_lasttoken": True})
    _write_json(folder / "2_Dense/config.json", {"in_features": WIDTH, "out_features": WIDTH, "bias": False})
    # Only the first two elements of a projected vector are not zero.
    save_file({"linear.weight": torch.cat([torch.randn(2, WIDTH), torch.zeros(WIDTH - 2, WIDTH)])}, folder / "2_Dense/model.safetensors")
    return folder


def gptq_model(folder):
    """Only the headers say which layers are quantized, and that `lm_head` is not tied, contrary to the configuration."""

    def projection():
        return {
            "qweight": torch.randint(-(2**31), 2**31, (WIDTH // 8, WIDTH), dtype=torch.int32),
            "qzeros": torch.full((1, WIDTH // 8), 0x77777777, dtype=torch.int32),
            "scales": torch.full((1, WIDTH), 0.02).half(),
            "g_idx": torch.zeros(WIDTH, dtype=torch.int32),
        }

    quantization = {"quant_method": "gptq", "bits": 4, "group_size": WIDTH, "desc_act": False, "sym": True}
    _llama(folder, projection, quantization_config=quantization, tie_word_embeddings=True)
    return folder


def two_rank_model(folder):
    """Its two heads can be divided between ranks, and its outputs depend on the whole of a long prompt."""
    _llama(folder, lambda: {"weight": torch.randn(WIDTH, WIDTH).bfloat16() / 4}, max_position_embeddings=1024)
    return folder


def one_head_model(folder):
    """Both heads of its queries attend to the same keys and values, so two ranks hold the same KV cache."""
    weights = load_file(two_rank_model(folder) / "model.safetensors")
    halves = {name: tensor[: WIDTH // 2].clone() for name, tensor in weights.items() if "k_proj" in name or "v_proj" in name}
    save_file({name: tensor.clone() for name, tensor in (weights | halves).items()}, folder / "model.safetensors", {"format": "pt"})
    _write_json(folder / "config.json", json.loads((folder / "config.json").read_text()) | {"num_key_value_heads": 1})
    return folder
