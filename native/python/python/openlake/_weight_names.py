"""The names of weight files, and which of them belong to one model."""

import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterable

SINGLE_NAME = "model.safetensors"
INDEX_NAME = "model.safetensors.index.json"
# After an interrupted save of a release up to 0.6.0, the index can name this file. It never exists.
UNFINISHED_NAME = "save-in-progress-or-interrupted.safetensors"
# In the metadata of each shard and of the index. Releases up to 0.3.0 replaced shards one by one, which could leave a mixture.
SAVE_ID_KEY = "openlake_save_id"
# The limit of the safetensors library.
MAX_HEADER_BYTES = 100_000_000
# The ID precedes the numbers, because transformers and SGLang recognize a shard by the end of its name.
SHARD = re.compile(r"(?P<stem>.+?)(?P<id>-[0-9a-f]{16})?(?P<numbers>-\d+-of-\d+)(?P<format>\.safetensors|\.bin)")
INDEX = re.compile(r"(?P<stem>.+)(?P<format>\.safetensors|\.bin)\.index(?P<variant>\.[^/]+)?\.json")
# A copy of the index, which releases up to 0.6.0 have named in config.json in a linked bucket.
BOUND_INDEX = re.compile(r"model-r(\d+)-[0-9a-f]{16}\.safetensors\.index\.json")
# Mistral's own layout: the same weights under other names. transformers ignores these files, and vLLM prefers them.
CONSOLIDATED = re.compile(r"consolidated[^/]*\.safetensors")
# Files that load together. Logs, datasets and Lightning's self-contained *.ckpt are not among them.
_MODEL_FILE = re.compile(
    r".*\.(distcp|gguf|h5|jinja|metadata|model|msgpack|onnx|onnx[._]data|pt|pth|safetensors)|.*(model|optimizer|scheduler).*\.bin"
    r"|.*(config|index(\.\w+)?)\.json|(added_tokens|modules|params|special_tokens_map|tekken|tokenizer|vocab)\.json|(merges|vocab)\.txt"
)
TENSOR_SUFFIXES = (".bin", ".gguf", ".h5", ".msgpack", ".onnx", ".pt", ".pth", ".safetensors")
_MODEL_SUFFIXES = (*TENSOR_SUFFIXES, ".distcp", ".jinja", ".json", ".model", ".txt", "data")
# The stems that transformers, PEFT and diffusers look for, as safetensors and pickled. Any other file may be the user's own.
_STEMS = (("model", "pytorch_model"), ("adapter_model", "adapter_model"), ("diffusion_pytorch_model", "diffusion_pytorch_model"))


def is_model_file(name: str) -> bool:
    return name.endswith(_MODEL_SUFFIXES) and bool(_MODEL_FILE.fullmatch(name.rpartition("/")[2]))


def whole_name(name: str) -> str | None:
    """The name that the weights of this file, shard or index have as a single file. None for other files."""
    if shard := SHARD.fullmatch(name):
        # Qwen names its shards model.safetensors-N-of-M.safetensors.
        return shard["stem"].removesuffix(shard["format"]) + shard["format"]
    if index := INDEX.fullmatch(name):
        if BOUND_INDEX.fullmatch(posixpath.basename(name)):
            return posixpath.join(posixpath.dirname(name), SINGLE_NAME)
        return index["stem"] + (index["variant"] or "") + index["format"]
    return name if name.endswith((".safetensors", ".bin")) else None


def has_save_id(name: str) -> bool:
    """Whether this is a shard whose name no other save uses."""
    return bool((shard := SHARD.fullmatch(name)) and shard["id"])


def usual_name(name: str) -> str:
    """The name of a shard without its ID."""
    return SHARD.sub(r"\g<stem>\g<numbers>\g<format>", name)


def numbered_sets(names: Iterable[str]) -> dict[tuple[str, int], set[str]]:
    """The shards that are numbered as transformers numbers them, by what precedes and follows their number, and by their total."""
    sets = defaultdict[tuple[str, int], set[str]](set)
    for name in filter(is_saved_shard, names):
        start, _, _, end = name.rsplit("-", 3)
        sets[f"{start}-*-of-{end}", int(end.partition(".")[0])].add(name)
    return sets


def complete_shards(names: Iterable[str]) -> set[str]:
    """Those of which none is missing, by their numbers."""
    return {name for (_, total), shards in numbered_sets(names).items() if len(shards) >= total for name in shards}


def is_saved_shard(name: str) -> bool:
    """Whether it is numbered as transformers numbers shards. `model-1-of-3.safetensors` may be a fold of a cross-validation."""
    return bool((shard := SHARD.fullmatch(name)) and re.fullmatch(r"-\d{5}-of-\d{5,6}", shard["numbers"]))


def index_name(whole: str) -> str:
    folder, name = posixpath.split(whole)
    stem, *variant, suffix = name.split(".")
    return posixpath.join(folder, ".".join([stem, suffix, "index", *variant, "json"]))


def formats(whole: str) -> tuple[str, str] | None:
    """The names of these weights as safetensors, which readers prefer, and pickled."""
    folder, name = posixpath.split(whole)
    stem, *variant, suffix = name.split(".") if "." in name else (name, "")
    for safe, pickled in _STEMS:
        if (stem, suffix) in ((safe, "safetensors"), (pickled, "bin")):
            middle = "".join(f".{part}" for part in variant)
            return posixpath.join(folder, f"{safe}{middle}.safetensors"), posixpath.join(folder, f"{pickled}{middle}.bin")
    return None


def preferred_format(whole: str) -> str:
    """The name of these weights as safetensors. Any name that `formats` does not know stays as it is."""
    safetensors, _ = formats(whole) or (whole, whole)
    return safetensors


def saved_models(saved: Collection[str]) -> set[str]:
    """The whole names of the models that readers find in these files. Shards without their index are none."""
    wholes = {whole_name(name) for name in saved if INDEX.fullmatch(name) or formats(name)}
    return set(filter(None, wholes))
