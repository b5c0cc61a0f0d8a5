"""The files of a model other than its weights. Frameworks read its configuration and tokenizer only from a local folder."""

import hashlib
import json
import os
import re
from typing import Any

from ._client import Client, ObjectInfo
from ._errors import not_found
from ._local_files import local_path
from ._threads import in_parallel

LOAD_FORMAT = "openlake"
_WEIGHTS = re.compile(r".*\.(bin|ckpt|distcp|gguf|h5|msgpack|onnx|onnx_data|ot|pt|pth|safetensors|tensors|tflite)", re.DOTALL)
# Those of transformers and of sentence-transformers. Others, such as checkpoints, can be large.
_SUBFOLDER = re.compile(r"(additional_chat_templates|\d+_\w+|\w*tokenizer\w*)/")
_MAX_BYTES = 256 << 20

CONFIG_NAME = "config.json"
# With this field, transformers loads only the weights that it names.
WEIGHTS_FIELD = "transformers_weights"
# The copy of the index that a save names there: the revision of the configuration in its folder, and a digest of it.
BOUND_INDEX = re.compile(r"model-r(\d+)-[0-9a-f]{16}\.safetensors\.index\.json")


def model_prefix(url: str) -> str:
    if not isinstance(url, str) or not re.match("s3://[^/]", url):
        raise ValueError(f"url is {url!r}: expected a string s3://BUCKET/PREFIX")
    return url.removesuffix("/") + "/"


def list_model(client: Client, prefix: str) -> dict[str, ObjectInfo]:
    """By name below the prefix."""
    objects, folders = client.list_folder(prefix)
    for folder in folders:
        if _SUBFOLDER.fullmatch(folder[len(prefix) :]):
            objects += client.list_folder(folder)[0]
    if not objects:
        raise not_found(f"{prefix} has no objects", "NoSuchKey")
    return {info.url[len(prefix) :]: info for info in objects if not info.url.endswith("/")}


def download_small_files(client: Client, files: dict[str, ObjectInfo], folder: str) -> None:
    names = [name for name, info in files.items() if not _WEIGHTS.fullmatch(name) and info.size <= _MAX_BYTES]
    in_parallel(lambda name: client.download_file(files[name].url, local_path(folder, name)), names, 8)


def mirror_model(client: Client, prefix: str, cache_folder: str) -> str:
    """The folder is named after the versions of its files, so a replaced model gets another, and engines can share one."""
    files = list_model(client, prefix)
    stems = {name.partition(".")[0].partition("-")[0] for name in files if name.endswith(".safetensors")}
    if stems == {"consolidated"} and "config.json" in files:
        raise ValueError(f"{prefix} has only Mistral's consolidated weights, which do not fit its config.json: use a local folder")
    versions = repr((client.stats()["endpoint_url"], prefix, sorted((name, info.etag) for name, info in files.items())))
    # Engines recognize some models by their path, for example to choose a chat template.
    name = re.sub(r"[^\w.-]+", "_", prefix.removeprefix("s3://")).strip("_")[-60:].lstrip(".")
    folder = os.path.join(cache_folder, "openlake", hashlib.sha256(versions.encode()).hexdigest()[:32], name)
    os.makedirs(folder, exist_ok=True)
    download_small_files(client, {name: info for name, info in files.items() if not os.path.exists(os.path.join(folder, name))}, folder)
    return folder


def parse_config(text: bytes | None) -> dict[str, Any]:
    """Empty for anything but a JSON object. The framework that reads the file reports that."""
    try:
        config = json.loads(text or b"{}")
    except ValueError:
        return {}
    return config if isinstance(config, dict) else {}


def files_in_index(text: bytes | None) -> list[str]:
    weight_map = parse_config(text).get("weight_map")
    return sorted({file for file in weight_map.values() if isinstance(file, str)}) if isinstance(weight_map, dict) else []


def bound_index(config: dict[str, Any]) -> re.Match[str] | None:
    return BOUND_INDEX.fullmatch(str(config.get(WEIGHTS_FIELD)))


def weights_url(prefix: str, folder: str) -> str:
    """The weights that belong to the configuration in a local copy of a prefix's small files."""
    try:
        with open(os.path.join(folder, CONFIG_NAME), "rb") as file:
            index = bound_index(parse_config(file.read()))
    except FileNotFoundError:
        return prefix
    return prefix if index is None else prefix + index[0]


def take_stream_options(extra_config: dict[str, Any]) -> dict[str, Any]:
    """Removes our keys from an engine's `--model-loader-extra-config`, because its own loader refuses them."""
    return {name: extra_config.pop(name) for name in ("read_ahead_bytes", "transport") if name in extra_config}
