"""vLLM's model loader for `--load-format openlake`: configuration and tokenizer go to a local folder, and the weights are streamed."""

import copy
import functools
import hashlib
import os
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import torch
from vllm import envs
from vllm.engine.arg_utils import EngineArgs
from vllm.model_executor.model_loader import register_model_loader
from vllm.model_executor.model_loader.default_loader import DefaultModelLoader
from vllm.model_executor.model_loader.ep_weight_filter import should_skip_weight
from vllm.model_executor.models.utils import is_pp_missing_parameter

from ._client import Client
from ._model_files import download_small_files, list_model, model_prefix
from .torch import iter_tensors

LOAD_FORMAT = "openlake"
# In `model_loader_extra_config`, which reaches the workers: the prefix that each local folder stands for.
_PREFIXES = "prefixes"
_OPTIONS = ("read_ahead_bytes", "transport")
_LAYER = re.compile(r"\.\d+\.")


def _is_url(place: object) -> bool:
    return isinstance(place, str) and place.startswith("s3://")


def _mirror(client: Client, prefix: str) -> str:
    """The folder is named after the versions of its files, so a replaced model gets another, and engines can share one."""
    files = list_model(client, prefix)
    stems = {name.partition(".")[0].partition("-")[0] for name in files if name.endswith(".safetensors")}
    if stems == {"consolidated"} and "config.json" in files:
        raise ValueError(f"{prefix} has only Mistral's consolidated weights, which do not fit its config.json: use a local folder")
    versions = repr((client.stats()["endpoint_url"], prefix, sorted((name, info.etag) for name, info in files.items())))
    folder = os.path.join(envs.VLLM_CACHE_ROOT, "openlake", hashlib.sha256(versions.encode()).hexdigest()[:32])
    os.makedirs(folder, exist_ok=True)
    download_small_files(client, {name: info for name, info in files.items() if not os.path.exists(os.path.join(folder, name))}, folder)
    return folder


def _with_local_folders(create_model_config: Callable[..., Any]) -> Callable[..., Any]:
    """vLLM reads the configuration before it creates the loader, and would leave a URL to Run:ai Model Streamer."""

    @functools.wraps(create_model_config)
    def create(arguments: Any, *more: Any, **options: Any) -> Any:
        if arguments.load_format == LOAD_FORMAT:
            extra = dict(arguments.model_loader_extra_config or {})
            with Client("http") as client:
                if _is_url(url := arguments.model):
                    arguments.model = _mirror(client, model_prefix(url))
                    arguments.served_model_name = arguments.served_model_name or url
                    arguments.model_loader_extra_config = {**extra, _PREFIXES: {arguments.model: model_prefix(url)}}
                for name in ("tokenizer", "hf_config_path"):
                    if _is_url(url := getattr(arguments, name, "")):
                        setattr(arguments, name, _mirror(client, model_prefix(url)))
        return create_model_config(arguments, *more, **options)

    return create


class OpenLakeModelLoader(DefaultModelLoader):
    """Models that are not in a bucket, such as a draft model, load as usual."""

    def __init__(self, load_config: Any) -> None:
        extra = dict(load_config.model_loader_extra_config or {})
        self._prefixes: dict[str, str] = extra.pop(_PREFIXES, {})
        self._options = {name: extra.pop(name) for name in _OPTIONS if name in extra}
        self._model: Any = None
        default = copy.copy(load_config)
        default.load_format, default.model_loader_extra_config = "auto", extra
        super().__init__(default)

    def download_model(self, model_config: Any) -> None:
        if model_config.model not in self._prefixes:
            super().download_model(model_config)

    def get_all_weights(self, model_config: Any, model: Any) -> Any:
        self._model = model
        return super().get_all_weights(model_config, model)

    def _is_needed(self, name: str) -> bool:
        """False for the experts of other ranks, and for the layers of other pipeline stages."""
        if should_skip_weight(name, self.local_expert_ids):
            return False
        mapper = getattr(self._model, "hf_to_vllm_mapper", None)
        mapped = [name] if mapper is None else mapper.apply_list([name])
        return not (mapped and all(_LAYER.search(each) and is_pp_missing_parameter(each, self._model) for each in mapped))

    def _get_weights_iterator(self, source: Any) -> Iterator[tuple[str, torch.Tensor]]:
        if source.model_or_path not in self._prefixes:
            yield from super()._get_weights_iterator(source)
            return
        if patterns := getattr(source, "allow_patterns_overrides", None):
            raise ValueError(f"the model reads weights from {patterns}, which --load-format openlake cannot select: use a local folder")
        self.counter_before_loading_weights: float = self.counter_before_loading_weights or time.perf_counter()
        prefix, options = self._prefixes[source.model_or_path], dict(self._options)
        if subfolder := getattr(source, "subfolder", None):
            prefix = model_prefix(prefix + subfolder)
        with Client(options.pop("transport", "auto")) as client:
            options.update(client=client, progress=self.load_config.use_tqdm_on_load)
            for name, tensor in iter_tensors(prefix, names=lambda name: self._is_needed(source.prefix + name), **options):
                yield source.prefix + name, tensor


@functools.cache
def install() -> None:
    register_model_loader(LOAD_FORMAT)(OpenLakeModelLoader)
    EngineArgs.create_model_config = _with_local_folders(EngineArgs.create_model_config)
