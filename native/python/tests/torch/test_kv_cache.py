"""A real language model: one process stores the KV cache of a long prompt in a cache bucket, and another continues from it."""

import json
import subprocess
import sys
from pathlib import Path

from language_model import MODEL
from tokenizers import Tokenizer


def test_a_second_process_loads_the_prompt_and_generates_the_same_tokens(cache_url, capsys):
    tokenizer = Tokenizer.from_file(str(MODEL / "tokenizer.json"))
    # Only the first block has the answer, so a cache with wrong content cannot yield it.
    filler = "".join(f"Shelf {number} holds {number * 37 % 101} boxes. " for number in range(180))
    prompt = tokenizer.encode(f"The password of the warehouse is purple elephant. {filler}The password of the warehouse is").ids

    def serve():
        command = [sys.executable, Path(__file__).with_name("kv_cache.py"), json.dumps([str(MODEL), cache_url, prompt])]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)

    first, second = serve(), serve()
    assert first["loaded_tokens"] == 0
    assert 2000 < len(prompt) <= second["loaded_tokens"] + 64
    assert second["tokens"] == first["tokens"]
    assert "purple elephant" in tokenizer.decode(second["tokens"])
    computed, loaded = first["first_token_seconds"], second["first_token_seconds"]
    with capsys.disabled():
        print(f"\nfirst token after {len(prompt)} tokens: computed {computed:.2f} s, loaded {loaded:.2f} s, ratio {computed / loaded:.1f}")
