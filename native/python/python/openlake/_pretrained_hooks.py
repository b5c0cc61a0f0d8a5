"""Lets transformers and PEFT resolve a URL. Libraries pass a model's `name_or_path` back to them, such as PEFT for each save."""

import functools
import importlib.abc
import importlib.machinery
import inspect
import os
import re
import sys
import weakref
from collections.abc import Callable, Sequence
from types import MethodType, ModuleType
from typing import Any

from ._internals import PACKAGES, check, check_module, owners_of, warn_of_missing
from ._local_twins import check_save
from ._model_files import CONFIG_NAME, parse_config, read_local
from ._object_info import is_url
from ._streamed_weights import streaming

_MODULES = dict.fromkeys(module for name in ("transformers", "peft") for module in (name, *PACKAGES[name].read, *PACKAGES[name].patched))
_NAME_PARAMETERS = ("pretrained_model_name_or_path", "pretrained_model_name", "model_id", "peft_model_id")
_WRAPPERS: "weakref.WeakSet[Callable[..., Any]]" = weakref.WeakSet()


def _redirected(original: Callable[..., Any], target: Callable[..., Any]) -> Callable[..., Any]:
    """Calls `target` with the original method and the URL. A subclass that has called it through `super()` must not run again."""

    @functools.wraps(original)
    def call(owner: Any, /, *arguments: Any, **options: Any) -> Any:
        for position, argument in enumerate(arguments[:2]):
            if is_url(argument) and not (position and isinstance(arguments[0], str)):
                return target(MethodType(original, owner), argument, *arguments[:position], *arguments[position + 1 :], **options)
        for name in _NAME_PARAMETERS:
            if is_url(options.get(name)):
                return target(MethodType(original, owner), options.pop(name), *arguments, **options)
        return original(owner, *arguments, **options)

    return call


def _preceded(original: Callable[..., Any], prepare: Callable[[tuple[Any, ...], dict[str, Any]], None]) -> Callable[..., Any]:
    @functools.wraps(original)
    def call(*arguments: Any, **options: Any) -> Any:
        prepare(arguments, options)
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
            if is_url(base := adapter.get("base_model_name_or_path")):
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
        if not isinstance(place, str) or not is_url(place):
            return original(owner, *arguments, **options)
        check_save(parameter, place)
        if not arguments:
            del options[parameter]
        return target(MethodType(original, owner), place, *arguments[1:], **options)

    return call


def _require_local(parameter: str, place: object, remedy: str) -> None:
    if isinstance(place, str | os.PathLike) and re.match("(s3|openlake):/", str(place)):
        raise ValueError(f"{parameter} is {place!r}: expected a local folder. {remedy}")


def _check_vocabulary(arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
    _require_local("save_directory", arguments[1] if arguments[1:] else options.get("save_directory"), "For a bucket, use save_pretrained")


def _check_training(arguments: tuple[Any, ...], options: dict[str, Any]) -> None:
    """The Trainer makes a local folder of a URL. Its first save would fail, but only after it has trained."""
    callback = "openlake.trainer.BucketCheckpoints(RUN_URL)"
    place = arguments[1] if arguments[1:] else options.get("resume_from_checkpoint")
    _require_local("output_dir", arguments[0].args.output_dir, f"Upload the checkpoints with the callback {callback}")
    _require_local("resume_from_checkpoint", place, f"Pass the result of {callback}.download(args)")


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


def _answering(original: Callable[..., Any], answer: Callable[..., Any]) -> Callable[..., Any]:
    """For a function whose first argument is a repository. `answer` gets the function, and its arguments."""
    first = next(iter(inspect.signature(original).parameters))

    @functools.wraps(original)
    def call(*arguments: Any, **options: Any) -> Any:
        if not arguments and first in options:
            arguments = (options.pop(first),)
        return answer(original, *arguments, **options) if arguments and is_url(arguments[0]) else original(*arguments, **options)

    return call


class _Finder(importlib.abc.MetaPathFinder):
    """Patches a module when it is imported. Importing all of them now would take seconds, and some need optional packages."""

    def __init__(self, patch: Callable[[str], None]) -> None:
        self._patch = patch

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> importlib.machinery.ModuleSpec | None:
        spec = importlib.machinery.PathFinder.find_spec(name, path, target) if name in _MODULES else None
        if spec is None or not isinstance(spec.loader, importlib.machinery.SourceFileLoader):
            return None
        execute = spec.loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            self._patch(name)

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
    """Applies the patches of the table of internals, and no others."""
    answers: dict[str, Callable[..., Any]] = {
        "load_peft_weights": load_adapter,
        # Without the base model's configuration, PEFT assumes that the embeddings were not resized, and does not save them.
        "check_file_exists_on_hf_hub": lambda _, url, filename, **options: has_file(url, filename),
        "find_adapter_config_file": lambda _, url, *arguments, **options: find_adapter_config(url),
        # `from_config` looks for a model's own code under the `name_or_path` of its configuration.
        "get_cached_module_file": lambda get, url, *rest, **options: get(code_folder(url, options.get("cache_dir")), *rest, **options),
    }
    inherited: dict[str, tuple[Any, ...]] = {
        "save_pretrained": (_saving, save_pretrained, "save_directory"),
        "save_model": (_saving, save_model, "output_dir"),
        "save_vocabulary": (_preceded, _check_vocabulary),
        "train": (_preceded, _check_training),
    }

    def patch_name(owner: Any, name: str) -> None:
        original = vars(owner)[name]
        if name in answers:
            setattr(owner, name, _answering(original, answers[name]))
        elif name in inherited:
            _patch_method(owner, name, *inherited[name])
        elif name == "load_adapter":
            setattr(owner, name, _redirected(original, load_adapter))
        elif name == "_load_pretrained_model":
            # Before transformers 5, it is a class method that takes no slices.
            if isinstance(original, staticmethod):
                setattr(owner, name, staticmethod(streaming(original.__func__)))
        elif isinstance(original, classmethod):
            # An argument can name a file in a bucket even if the folder is local or on the Hub.
            load = _redirected(_preceded(original.__func__, lambda _, options: fetch_files(options)), from_pretrained)
            setattr(owner, name, classmethod(_with_base_in_bucket(load) if owner.__module__ == "transformers.modeling_utils" else load))
        else:
            warn_of_missing(f"{owner.__name__}.{name} as a class method")

    def patch(module: str) -> None:
        if (package := module.partition(".")[0]) == module:
            check(package)
        check_module(package, module)
        for path in PACKAGES[package].patched.get(module, "").split():
            for owner in owners_of(sys.modules[module], path):
                patch_name(owner, path.rpartition(".")[2])

    sys.meta_path.insert(0, _Finder(patch))
    for module in [module for module in _MODULES if sys.modules.get(module) is not None]:
        patch(module)
