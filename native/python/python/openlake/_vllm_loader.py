"""vLLM's model loader for `--load-format openlake`: configuration and tokenizer go to a local folder, and the weights are streamed."""

import copy
import functools
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import torch
from vllm import envs
from vllm.distributed import get_tp_group
from vllm.engine.arg_utils import EngineArgs
from vllm.model_executor.model_loader import register_model_loader
from vllm.model_executor.model_loader.default_loader import DefaultModelLoader
from vllm.model_executor.model_loader.ep_weight_filter import should_skip_weight
from vllm.model_executor.models.utils import is_pp_missing_parameter

from ._client import Client
from ._engine_weights import stream_weights
from ._model_files import LOAD_FORMAT, model_prefix, take_stream_options
from ._model_mirror import mirror_model
from ._object_info import is_url

# In `model_loader_extra_config`, which reaches the workers: the prefix that each local folder stands for.
_PREFIXES = "prefixes"
_LAYER = re.compile(r"\.\d+\.")


def _with_local_folders(create_model_config: Callable[..., Any]) -> Callable[..., Any]:
    """vLLM reads the configuration before it creates the loader, and would leave a URL to Run:ai Model Streamer."""

    @functools.wraps(create_model_config)
    def create(arguments: Any, *more: Any, **options: Any) -> Any:
        if arguments.load_format == LOAD_FORMAT:
            extra = dict(arguments.model_loader_extra_config or {})
            with Client("http") as client:
                if is_url(url := arguments.model):
                    arguments.model = mirror_model(client, model_prefix(url), envs.VLLM_CACHE_ROOT)
                    arguments.served_model_name = arguments.served_model_name or url
                    arguments.model_loader_extra_config = {**extra, _PREFIXES: {arguments.model: model_prefix(url)}}
                for name in ("tokenizer", "hf_config_path"):
                    if is_url(url := getattr(arguments, name, "")):
                        setattr(arguments, name, mirror_model(client, model_prefix(url), envs.VLLM_CACHE_ROOT, with_pickled=False))
        return create_model_config(arguments, *more, **options)

    return create


class OpenLakeModelLoader(DefaultModelLoader):
    """Models that are not in a bucket, such as a draft model, load as usual."""

    def __init__(self, load_config: Any) -> None:
        extra = dict(load_config.model_loader_extra_config or {})
        self._prefixes: dict[str, str] = extra.pop(_PREFIXES, {})
        self._options = take_stream_options(extra)
        self._is_shared = extra.pop("share", False)
        if not isinstance(self._is_shared, bool):
            raise ValueError(f"share is {self._is_shared!r} in --model-loader-extra-config: expected true or false")
        self._model: Any = None
        self._group: Any = None
        self._is_quantized = True
        default = copy.copy(load_config)
        default.load_format, default.model_loader_extra_config = "auto", extra
        super().__init__(default)

    def download_model(self, model_config: Any) -> None:
        if model_config.model not in self._prefixes:
            super().download_model(model_config)

    def load_model(self, *arguments: Any, **options: Any) -> Any:
        """Every tensor parallel rank makes this call. Only some may read the weights again later, as after a rank has failed."""
        self._group = get_tp_group().cpu_group if self._is_shared else None
        try:
            return super().load_model(*arguments, **options)
        finally:
            self._group = None

    def get_all_weights(self, model_config: Any, model: Any) -> Any:
        self._model, self._is_quantized = model, model_config.quantization is not None
        return super().get_all_weights(model_config, model)

    def _is_needed(self, name: str) -> bool:
        """False for the experts of other ranks, and for the layers of other pipeline stages."""
        if should_skip_weight(name, self.local_expert_ids):
            return False
        mapper = getattr(self._model, "hf_to_vllm_mapper", None)
        mapped = [name] if mapper is None else mapper.apply_list([name])
        return not (mapped and all(_LAYER.search(each) and is_pp_missing_parameter(each, self._model) for each in mapped))

    def _get_weights_iterator(self, source: Any) -> Iterator[tuple[str, torch.Tensor]]:
        folder, patterns = source.model_or_path, source.allow_patterns_overrides
        is_unused = getattr(source, "is_unused_weight", None) or (lambda _: False)

        def choose() -> Any:
            return self._prepare_weights(folder, source.subfolder, source.revision, source.fall_back_to_pt, patterns)[1]

        def is_needed(name: str) -> bool:
            return not is_unused(name) and self._is_needed(source.prefix + name)

        tensors = None
        if folder in self._prefixes:
            # Quantizing a layer while it loads can take a collective, so the ranks then need the same order.
            in_any_order = not self._is_quantized or getattr(self.load_config, "shuffle_safetensors_files", False)
            options = {**self._options, "progress": self.load_config.use_tqdm_on_load, "group": self._group, "in_any_order": in_any_order}
            tensors = stream_weights(self._prefixes[folder], folder, choose, not (patterns or source.subfolder), is_needed, options)
        if tensors is None:
            yield from super()._get_weights_iterator(source)
            return
        # vLLM rebuilds these tensors from their parts while it reads the files. The stream would give the model the parts.
        if getattr(self.load_config, "safetensors_load_strategy", None) == "torchao":
            raise ValueError(f"{self._prefixes[folder]} has safetensors of torchao, which cannot be streamed: serve a local copy")
        self.counter_before_loading_weights: float = self.counter_before_loading_weights or time.perf_counter()
        for name, tensor in tensors:
            yield source.prefix + name, tensor


@functools.cache
def install() -> None:
    register_model_loader(LOAD_FORMAT)(OpenLakeModelLoader)
    EngineArgs.create_model_config = _with_local_folders(EngineArgs.create_model_config)
