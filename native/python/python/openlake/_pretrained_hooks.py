"""Lets transformers and PEFT resolve a URL. Libraries pass a model's `name_or_path` back to them, such as PEFT for each save."""

import functools
import importlib.abc
import importlib.machinery
import inspect
import sys
from collections.abc import Callable, Mapping, Sequence
from types import MethodType, ModuleType
from typing import Any

_Patch = Callable[[ModuleType], None]

_AUTO = ("configuration", "modeling", "tokenization", "processing", "image_processing", "video_processing", "feature_extraction")
_BASES = ("configuration_utils", "generation.configuration_utils", "modeling_utils", "tokenization_utils_base", "processing_utils")
_MODULES = (
    *(f"transformers.models.auto.{name}_auto" for name in _AUTO),
    *(f"transformers.{name}" for name in (*_BASES, "image_processing_base", "video_processing_utils", "feature_extraction_utils")),
    "transformers.integrations.peft",
    *(f"peft.{name}" for name in ("auto", "config", "peft_model", "mixed_model")),
)
_NAME_PARAMETERS = ("pretrained_model_name_or_path", "pretrained_model_name", "model_id", "peft_model_id")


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


class _Finder(importlib.abc.MetaPathFinder):
    """Patches a module when it is imported. Importing all of them now would take seconds, and some need optional packages."""

    def __init__(self, patches: Mapping[str, _Patch]) -> None:
        self._patches = patches

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        spec = importlib.machinery.PathFinder.find_spec(name, path, target) if name in self._patches else None
        if spec is None or not isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            return None
        execute = spec.loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            self._patches[name](module)

        spec.loader.exec_module = exec_module  # type: ignore[method-assign]
        return spec


def install(
    from_pretrained: Callable[..., Any],
    load_adapter: Callable[..., Any],
    has_file: Callable[[str, str], bool | None],
    find_adapter_config: Callable[[str], str | None],
) -> None:
    def patch_classes(module: ModuleType) -> None:
        for cls in {each for each in vars(module).values() if isinstance(each, type) and each.__module__ == module.__name__}:
            if isinstance(method := vars(cls).get("from_pretrained"), classmethod):
                setattr(cls, "from_pretrained", classmethod(_redirected(method.__func__, from_pretrained)))  # noqa: B010
            if inspect.isfunction(method := vars(cls).get("load_adapter")):
                setattr(cls, "load_adapter", _redirected(method, load_adapter))  # noqa: B010

    patches: dict[str, _Patch] = dict.fromkeys(_MODULES, patch_classes)
    # Without the base model's configuration, PEFT assumes that the embeddings were not resized, and does not save them.
    patches["peft.utils.save_and_load"] = _answering("check_file_exists_on_hf_hub", has_file)
    patches["transformers.pipelines"] = _answering("find_adapter_config_file", find_adapter_config)
    sys.meta_path.insert(0, _Finder(patches))
    for name, patch in patches.items():
        if (module := sys.modules.get(name)) is not None:
            patch(module)
