"""The names of weight files, and the rule for which of them a save or a copy supersedes."""

import posixpath
import re
from collections.abc import Collection

# The limit of the safetensors library.
MAX_HEADER_BYTES = 100_000_000
# The ID precedes the numbers, because transformers and SGLang recognize a shard by the end of its name.
SHARD = re.compile(r"(?P<stem>.+?)(?P<id>-[0-9a-f]{16})?(?P<numbers>-\d+-of-\d+)(?P<format>\.safetensors|\.bin)")
INDEX = re.compile(r"(?P<stem>.+)(?P<format>\.safetensors|\.bin)\.index(?P<variant>\.[^/]+)?\.json")
# The stems that transformers, PEFT and diffusers look for, as safetensors and pickled. Any other file may be the user's own.
_STEMS = (("model", "pytorch_model"), ("adapter_model", "adapter_model"), ("diffusion_pytorch_model", "diffusion_pytorch_model"))


def whole_name(name: str) -> str | None:
    """The name that the weights of this file, shard or index have as a single file. None for other files."""
    if shard := SHARD.fullmatch(name):
        # Qwen names its shards model.safetensors-N-of-M.safetensors.
        return shard["stem"].removesuffix(shard["format"]) + shard["format"]
    if index := INDEX.fullmatch(name):
        return index["stem"] + (index["variant"] or "") + index["format"]
    return name if name.endswith((".safetensors", ".bin")) else None


def has_save_id(name: str) -> bool:
    """Whether this is a shard whose name no other save uses."""
    return bool((shard := SHARD.fullmatch(name)) and shard["id"])


def index_name(whole: str) -> str:
    folder, name = posixpath.split(whole)
    stem, *variant, suffix = name.split(".")
    return posixpath.join(folder, ".".join([stem, suffix, "index", *variant, "json"]))


def _formats(whole: str) -> tuple[str, str] | None:
    """The names of these weights as safetensors, which readers prefer, and pickled."""
    folder, name = posixpath.split(whole)
    stem, *variant, suffix = name.split(".")
    for safe, pickled in _STEMS:
        if (stem, suffix) in ((safe, "safetensors"), (pickled, "bin")):
            middle = "".join(f".{part}" for part in variant)
            return posixpath.join(folder, f"{safe}{middle}.safetensors"), posixpath.join(folder, f"{pickled}{middle}.bin")
    return None


def saved_models(saved: Collection[str]) -> set[str]:
    """The whole names of the models that these files hold. Shards without their index are none, nor is an index alone."""
    with_data = {posixpath.dirname(name) for name in saved if name.endswith((".safetensors", ".bin"))}
    wholes = {whole_name(name) for name in saved if not SHARD.fullmatch(name) and posixpath.dirname(name) in with_data}
    return {whole for whole in wholes if whole and _formats(whole)}


def rivals(saved: Collection[str]) -> set[str]:
    """The whole names under which a reader may find other weights in place of those saved."""
    return {rival for whole in saved_models(saved) for rival in _formats(whole) or ()}


def listing_stems(wholes: Collection[str]) -> list[str]:
    """Listing only these skips the checkpoints and datasets that may lie in the same folders."""
    return sorted({posixpath.join(posixpath.dirname(whole), posixpath.basename(whole).partition(".")[0]) for whole in wholes})


def superseded(saved: Collection[str], present: Collection[str]) -> list[str]:
    """The files that a reader would load in place of the saved weights, or together with them. Shards come last.

    These are the other form of the same weights, single or sharded, and safetensors beside a save that is only pickled.
    """
    models, wanted = saved_models(saved), rivals(saved)

    def is_superseded(name: str) -> bool:
        whole = whole_name(name)
        if whole is None or whole not in wanted:
            return False
        if whole not in models:
            return whole.endswith(".safetensors")
        # Readers ignore a shard that the index does not name. Without an index, vLLM loads every file.
        return not SHARD.fullmatch(name) or index_name(whole) not in saved

    return sorted(filter(is_superseded, set(present).difference(saved)), key=lambda name: (bool(SHARD.fullmatch(name)), name))
