"""The configuration and the indexes of a model, and which weights belong to them."""

import json
import os
import posixpath
import re
from collections.abc import Mapping
from typing import Any

from ._weight_names import BOUND_INDEX, SAVE_ID_KEY

LOAD_FORMAT = "openlake"
CONFIG_NAME = "config.json"
ADAPTER_CONFIG_NAME = "adapter_config.json"
# The list of a model's versions. With this suffix, a link uploads it after the files below its folder.
VERSIONS_NAME = "versions.index.json"
# With this field, transformers loads only the weights that it names.
WEIGHTS_FIELD = "transformers_weights"


def model_prefix(url: str) -> str:
    if not isinstance(url, str) or not re.match("s3://[^/]", url):
        raise ValueError(f"url is {url!r}: expected a string s3://BUCKET/PREFIX")
    return url.removesuffix("/") + "/"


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


def shards_of(index: str, text: bytes) -> set[str]:
    """By their names beside that of the index. Those that would lead out of its folder are omitted."""
    files = [file for file in files_in_index(text) if "\0" not in file and {"", ".", ".."}.isdisjoint(file.split("/"))]
    return {posixpath.join(posixpath.dirname(index), file) for file in files}


def encode_json(document: object) -> bytes:
    """As transformers writes it."""
    return (json.dumps(document, indent=2, sort_keys=True) + "\n").encode()


def encode_index(weight_map: Mapping[str, str], size: int, save_id: str) -> bytes:
    return encode_json({"metadata": {"total_size": size, SAVE_ID_KEY: save_id}, "weight_map": weight_map})


def bound_index(config: dict[str, Any]) -> re.Match[str] | None:
    return BOUND_INDEX.fullmatch(str(config.get(WEIGHTS_FIELD)))


def read_local(folder: str, name: str) -> bytes | None:
    try:
        with open(os.path.join(folder, name), "rb") as file:
            return file.read()
    except FileNotFoundError:
        return None


def weights_url(prefix: str, folder: str) -> str:
    """The weights that belong to the configuration in a local copy of a prefix's small files."""
    index = bound_index(parse_config(read_local(folder, CONFIG_NAME)))
    return prefix if index is None else prefix + index[0]


def take_stream_options(extra_config: dict[str, Any]) -> dict[str, Any]:
    """Removes our keys from an engine's `--model-loader-extra-config`, because its own loader refuses them."""
    return {name: extra_config.pop(name) for name in ("read_ahead_bytes", "transport") if name in extra_config}
