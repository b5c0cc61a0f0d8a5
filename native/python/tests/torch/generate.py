"""Generates text with a language model. As a program, it loads the weights over each transport and prints the tokens."""

import json
import sys

import torch
from transformers import AutoConfig, LlamaForCausalLM

from openlake import Client
from openlake.torch import load_file


def tokens_of(model, prompt):
    with torch.inference_mode():
        return model.float().eval().generate(torch.tensor([prompt]), max_new_tokens=6, do_sample=False)[0].tolist()


if __name__ == "__main__":
    folder, url, prompt, transports = json.loads(sys.argv[1])
    weights = load_file(url, client=Client(transports[0]))
    for transport in transports[1:]:
        again = load_file(url, client=Client(transport))
        assert again.keys() == weights.keys() and all(torch.equal(again[name], weights[name]) for name in weights), transport
    model = LlamaForCausalLM.from_pretrained(None, config=AutoConfig.from_pretrained(folder), state_dict=weights)
    print(json.dumps(tokens_of(model, prompt)))
