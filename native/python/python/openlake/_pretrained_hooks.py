"""Lets transformers and PEFT resolve a URL. Libraries pass a model's `name_or_path` back to them, such as PEFT for each save."""

import functools
import importlib.abc
import importlib.machinery
import inspect
import os
import re
import sys
import weakref
from collections.abc import Callable, Mapping, Sequence
from types import MethodType, ModuleType
from typing import Any

from ._model_files import CONFIG_NAME, parse_config, read_local

_Patch = Callable[[ModuleType], None]

_AUTO = ("configuration", "modeling", "tokenization", "processing", "image_processing", "video_processing", "feature_extraction")
_BASES = ("configuration_utils", "generation.configuration_utils", "modeling_utils", "tokenization_utils_base", "processing_utils")
_MODULES = (
    *(f"transformers.models.auto.{name}_auto" for name in _AUTO),
    *(f"transformers.{name}" for name in (*_BASES, "image_processing_base", "video_processing_utils", "feature_extraction_utils")),
    *(f"transformers.{name}" for name in ("integrations.peft", "pipelines.base", "models.rag.tokenization_rag")),
    *(f"peft.{name}" for name in ("auto", "config", "peft_model", "mixed_model")),
)
_LOADERS = ("from_pretrained", "get_config_dict", "_get_peft_type")
# Each has its own reference to `load_peft_weights`.
_WEIGHT_READERS = ("peft", "peft.utils", "peft.utils.hotswap", "peft.utils.save_and_load")
_NAME_PARAMETERS = ("pretrained_model_name_or_path", "pretrained_model_name", "model_id", "peft_model_id")
_WRAPPERS: "weakref.WeakSet[Callable[..., Any]]" = weakref.WeakSet()


def is_bucket_url(name: object) -> bool:
    return isinstance(name, str) and name.startswith("s3://")


def _redirected(original: Callable[..., Any], target: Callable[..., Any]) -> Callable[..., Any]:
    """Calls `target` with the original method and the URL. A subclass that has called it through `super()` must not run again."""

    @functools.wraps(original)
    def call(owner: Any, /, *arguments: Any, **options: Any) -> Any:
        for position, argument in enumerate(arguments[:2]):
            if is_bucket_url(argument) and not (position and isinstance(arguments[0], str)):
                return target(MethodType(original, owner), argument, *arguments[:position], *arguments[position + 1 :], **options)
        for name in _NAME_PARAMETERS:
            if is_bucket_url(options.get(name)):
                return target(MethodType(original, owner), options.pop(name), *arguments, **options)
        return original(owner, *arguments, **options)

    return call


def _with_files(original: Callable[..., Any], fetch_files: Callable[[dict[str, Any]], None]) -> Callable[..., Any]:
    """An argument can name a file in a bucket even if the folder is local or on the Hub."""

    @functools.wraps(original)
    def call(*arguments: Any, **options: Any) -> Any:
        fetch_files(options)
        return original(*arguments, **options)

    return call


def _with_base_in_bucket(original: Callable[..., Any]) -> Callable[..., Any]:
    """Resolves a local adapter whose base is a URL as the Auto classes do. A model's own class would look for the base on the Hub."""

    @functools.wraps(original)
    def call(owner: Any, /, *arguments: Any, **options: Any) -> Any:
        folder: Any = arguments[0] if arguments else options.get(_NAME_PARAMETERS[0])
        hub = options.get("adapter_kwargs") or {}
        is_local = isinstance(folder, str | os.PathLike) and os.path.isdir(folder) and "_adapter_model_path" not in hub
        if is_local and not os.path.exists(os.path.join(folder, CONFIG_NAME)):
            subfolder = hub.get("subfolder", options.get("subfolder")) or ""
            adapter = parse_config(read_local(os.path.join(folder, subfolder), "adapter_config.json"))
            if is_bucket_url(base := adapter.get("base_model_name_or_path")):
                options.pop(_NAME_PARAMETERS[0], None)
                arguments, options["adapter_kwargs"] = (base, *arguments[1:]), {**hub, "_adapter_model_path": os.fspath(folder)}
        return original(owner, *arguments, **options)

    return call


def _saving(original: Callable[..., Any], target: Callable[..., Any], parameter: str) -> Callable[..., Any]:
    @functools.wraps(original)
    def call(owner: Any, /, *arguments: Any, **options: Any) -> Any:
        place = arguments[0] if arguments else options.get(parameter)
        if isinstance(place, str) and place.startswith("openlake://"):
            raise ValueError(f"{parameter} is {place!r}: expected s3://BUCKET/PREFIX or a local folder")
        if isinstance(place, os.PathLike) and re.match("(s3|openlake):/", str(place)):
            raise ValueError(f"{parameter} is {place!r}, which is on the local disk: expected the URL as a string, not as a Path")
        if not is_bucket_url(place):
            return original(owner, *arguments, **options)
        if not arguments:
            del options[parameter]
        return target(MethodType(original, owner), place, *arguments[1:], **options)

    return call


def _only_local(original: Callable[..., Any], parameter: str, remedy: str) -> Callable[..., Any]:
    @functools.wraps(original)
    def call(owner: Any, /, *arguments: Any, **options: Any) -> Any:
        place = arguments[0] if arguments else options.get(parameter)
        # The Trainer makes a local folder of a URL in `output_dir`.
        if isinstance(place, str | os.PathLike) and re.match("(s3|openlake):/", str(place)) and not os.path.isdir(place):
            raise ValueError(f"{parameter} is {place!r}: expected a local folder. {remedy}")
        return original(owner, *arguments, **options)

    return call


def _patch_method(base: Any, name: str, wrap: Callable[..., Any], *arguments: Any) -> None:
    """Also in all present and future subclasses, because those write further files before or after they call `super()`."""

    def patch(cls: Any) -> None:
        if inspect.isfunction(method := vars(cls).get(name)) and method not in _WRAPPERS:
            setattr(cls, name, wrapper := wrap(method, *arguments))
            _WRAPPERS.add(wrapper)
        for each in cls.__subclasses__():
            patch(each)

    own = vars(base).get("__init_subclass__")

    def init_subclass(cls: Any, /, **options: Any) -> None:
        (own.__get__(None, cls) if own else super(base, cls).__init_subclass__)(**options)
        patch(cls)

    patch(base)
    base.__init_subclass__ = classmethod(init_subclass)


def _answering(name: str, answer: Callable[..., Any]) -> _Patch:
    """For a function whose first argument is a repository."""

    def patch(module: ModuleType) -> None:
        if (original := getattr(module, name, None)) is None:
            return

        @functools.wraps(original)
        def call(*arguments: Any, **options: Any) -> Any:
            return answer(*arguments) if arguments and is_bucket_url(arguments[0]) else original(*arguments, **options)

        setattr(module, name, call)

    return patch


def _reading_weights(target: Callable[..., Any]) -> _Patch:
    def patch(module: ModuleType) -> None:
        if (original := getattr(module, "load_peft_weights", None)) is None:
            return

        @functools.wraps(original)
        def call(model_id: Any, *arguments: Any, **options: Any) -> Any:
            return (
                target(original, model_id, *arguments, **options) if is_bucket_url(model_id) else original(model_id, *arguments, **options)
            )

        setattr(module, "load_peft_weights", call)  # noqa: B010

    return patch


class _Finder(importlib.abc.MetaPathFinder):
    """Patches a module when it is imported. Importing all of them now would take seconds, and some need optional packages."""

    def __init__(self, patches: Mapping[str, list[_Patch]]) -> None:
        self._patches = patches

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        spec = importlib.machinery.PathFinder.find_spec(name, path, target) if name in self._patches else None
        if spec is None or not isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            return None
        execute = spec.loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            for patch in self._patches[name]:
                patch(module)

        spec.loader.exec_module = exec_module  # type: ignore[method-assign]
        return spec


def install(
    from_pretrained: Callable[..., Any],
    load_adapter: Callable[..., Any],
    save_pretrained: Callable[..., Any],
    save_model: Callable[..., Any],
    has_file: Callable[[str, str], bool | None],
    find_adapter_config: Callable[[str], str | None],
    fetch_files: Callable[[dict[str, Any]], None],
    code_folder: Callable[[str, Any], str],
) -> None:
    def patch_classes(module: ModuleType) -> None:
        for cls in {each for each in vars(module).values() if isinstance(each, type) and each.__module__ == module.__name__}:
            for name in _LOADERS:
                if isinstance(method := vars(cls).get(name), classmethod):
                    setattr(cls, name, classmethod(_redirected(_with_files(method.__func__, fetch_files), from_pretrained)))
            if "save_pretrained" in vars(cls):
                _patch_method(cls, "save_pretrained", _saving, save_pretrained, "save_directory")
            if "save_vocabulary" in vars(cls):
                _patch_method(cls, "save_vocabulary", _only_local, "save_directory", "For a bucket, use save_pretrained")
            if inspect.isfunction(method := vars(cls).get("load_adapter")):
                setattr(cls, "load_adapter", _redirected(method, load_adapter))  # noqa: B010

    def patch_model(module: ModuleType) -> None:
        cls = module.PreTrainedModel
        cls.from_pretrained = classmethod(_with_base_in_bucket(cls.from_pretrained.__func__))

    def patch_trainer(module: ModuleType) -> None:
        _patch_method(module.Trainer, "save_model", _saving, save_model, "output_dir")
        remedy = "Pass the result of openlake.trainer.BucketCheckpoints(RUN_URL).download(args)"
        _patch_method(module.Trainer, "train", _only_local, "resume_from_checkpoint", remedy)

    def patch_code(module: ModuleType) -> None:
        """`from_config` looks for a model's own code under the `name_or_path` of its configuration."""
        original = module.get_cached_module_file

        @functools.wraps(original)
        def call(pretrained_model_name_or_path: Any, *arguments: Any, **options: Any) -> Any:
            place = pretrained_model_name_or_path
            return original(code_folder(place, options.get("cache_dir")) if is_bucket_url(place) else place, *arguments, **options)

        setattr(module, "get_cached_module_file", call)  # noqa: B010

    patches: dict[str, list[_Patch]] = {name: [patch_classes] for name in _MODULES}
    patches |= {name: [_reading_weights(load_adapter)] for name in _WEIGHT_READERS}
    # Without the base model's configuration, PEFT assumes that the embeddings were not resized, and does not save them.
    patches["peft.utils.save_and_load"].append(_answering("check_file_exists_on_hf_hub", has_file))
    patches["transformers.pipelines"] = [_answering("find_adapter_config_file", find_adapter_config)]
    patches["transformers.modeling_utils"].append(patch_model)
    patches["transformers.dynamic_module_utils"] = [patch_code]
    patches["transformers.trainer"] = [patch_trainer]
    sys.meta_path.insert(0, _Finder(patches))
    for name, of_module in patches.items():
        if (module := sys.modules.get(name)) is not None:
            for patch in of_module:
                patch(module)
