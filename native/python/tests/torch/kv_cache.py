"""A small inference server, as a program. It loads the longest stored prefix of a prompt's KV cache, generates, and stores the rest."""

import hashlib
import json
import sys
import time

import torch
from transformers import DynamicCache, LlamaForCausalLM

from openlake import BlockStore

BLOCK_TOKENS = 64
NEW_TOKENS = 8


def block_keys(prompt):
    """Each key covers all tokens up to the end of its block. The last token is always computed, because it yields the logits."""
    return [hashlib.sha256(json.dumps(prompt[:end]).encode()).hexdigest() for end in range(BLOCK_TOKENS, len(prompt), BLOCK_TOKENS)]


def load_prefix(blocks, keys, config):
    """Returns the cache and the number of its blocks."""
    count = [*blocks.exists(keys), False].index(False)
    loaded = torch.empty(count, config.num_hidden_layers, 2, config.num_key_value_heads, BLOCK_TOKENS, config.head_dim)
    count = [*blocks.load(keys[:count], [[block] for block in loaded]), False].index(False)
    cache = DynamicCache(config=config)
    for layer in range(config.num_hidden_layers if count else 0):
        layer_keys, layer_values = torch.cat(list(loaded[:count, layer]), dim=2).unsqueeze(1)
        cache.update(layer_keys, layer_values, layer)
    return cache, count


def block_of(cache, index):
    tokens = slice(index * BLOCK_TOKENS, (index + 1) * BLOCK_TOKENS)
    return [torch.stack([tensor[0, :, tokens] for layer in cache.layers for tensor in (layer.keys, layer.values)])]


def next_token(model, tokens, cache):
    return int(model(torch.tensor([tokens]), past_key_values=cache, logits_to_keep=1).logits[0, -1].argmax())


@torch.inference_mode()
def serve(model, blocks, prompt):
    started, keys = time.perf_counter(), block_keys(prompt)
    cache, count = load_prefix(blocks, keys, model.config)
    tokens = [next_token(model, prompt[count * BLOCK_TOKENS :], cache)]
    seconds = time.perf_counter() - started
    while len(tokens) < NEW_TOKENS:
        tokens.append(next_token(model, tokens[-1:], cache))
    assert all(blocks.store(keys[count:], [block_of(cache, index) for index in range(count, len(keys))]))
    return {"tokens": tokens, "loaded_tokens": count * BLOCK_TOKENS, "first_token_seconds": seconds}


if __name__ == "__main__":
    folder, url, prompt = json.loads(sys.argv[1])
    model = LlamaForCausalLM.from_pretrained(folder, dtype=torch.float32).eval()
    with torch.inference_mode():
        # The first call pages in the weights, which a running server has done.
        next_token(model, prompt[:8], DynamicCache(config=model.config))
    with BlockStore(url, timeout_seconds=3600) as blocks:
        print(json.dumps(serve(model, blocks, prompt)))
