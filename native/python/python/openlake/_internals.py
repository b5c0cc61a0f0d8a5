"""The one table of what this package patches in other packages, and of the private names that it reads from callers.

It takes no further library: where one offers no interface, refuse the call or ask for an argument. test_internals.py enforces that.
"""

import inspect
import os
import sys
import warnings
from collections.abc import Mapping
from types import ModuleType
from typing import Any, NamedTuple


class Package(NamedTuple):
    """`patched` and `read` have names by module. `*` stands for any class, and a name below a function for one in its code."""

    releases: tuple[str, ...]
    # Our files that patch or inspect it.
    users: tuple[str, ...]
    read: Mapping[str, str]
    patched: Mapping[str, str] = {}
    # Whether we also rely on what its names mean, so that any other release is a warning.
    is_pinned: bool = True


def _fabric(root: str) -> dict[str, str]:
    return {f"{root}.wrappers": "_FabricDataLoader.__init__._num_iter_calls"}


def _lightning(root: str) -> dict[str, str]:
    return {
        f"{root}.callbacks.model_checkpoint": "ModelCheckpoint._find_last_checkpoints ModelCheckpoint._should_remove_checkpoint",
        f"{root}.loops.fit_loop": "_FitLoop.__init__._combined_loader _FitLoop.__init__.epoch_progress",
        f"{root}.loops.loop": "_Loop.restarting",
        f"{root}.loops.training_epoch_loop": "_TrainingEpochLoop.__init__.batch_progress",
        f"{root}.trainer.connectors.checkpoint_connector": "_CheckpointConnector.__init__._loaded_checkpoint",
        f"{root}.trainer.trainer": "Trainer._run.ckpt_path Trainer.__init__._checkpoint_connector",
        f"{root}.utilities.combined_loader": "CombinedLoader.__init__._mode",
    }


_LOOP, _HOOKS = "torch/_loop.py", "_pretrained_hooks.py"
_CONNECTORS = "vllm.distributed.kv_transfer.kv_connector.v1"
_BOTH = "*.from_pretrained *.save_pretrained"
_AUTO = ("configuration", "modeling", "tokenization", "processing", "image_processing", "video_processing", "feature_extraction")
_BASES = "generation.configuration_utils processing_utils image_processing_base video_processing_utils feature_extraction_utils".split()
_LOADERS = " ".join(f"DataLoader{kind}.set_epoch.iteration DataLoader{kind}.__iter__.skip_batches" for kind in ("Dispatcher", "Shard"))

# By the name of the imported package. Lightning publishes the same code under three names.
PACKAGES = {
    "accelerate": Package(("1.16",), (_LOOP,), {"accelerate.data_loader": f"IterableDatasetShard.__init__.num_processes {_LOADERS}"}),
    "fsspec": Package(
        ("2027.1",),
        ("_fsspec/callers.py", "_fsspec/writer.py"),
        {"fsspec.core": "PickleableTextIOWrapper.__init__", "fsspec.mapping": "FSMap"},
        is_pinned=False,
    ),
    "lightning": Package(("2.6",), (_LOOP,), _lightning("lightning.pytorch") | _fabric("lightning.fabric")),
    "lightning_fabric": Package(("2.6",), (_LOOP,), _fabric("lightning_fabric")),
    "pandas": Package(("3.1",), ("_fsspec/callers.py",), {"pandas.io.common": "get_handle"}, is_pinned=False),
    "peft": Package(
        ("0.22",),
        (_HOOKS, "_pretrained_weights.py"),
        {},
        {
            # Each has its own reference to it.
            **dict.fromkeys(("peft", "peft.utils", "peft.utils.hotswap"), "load_peft_weights"),
            **dict.fromkeys(("peft.mixed_model", "peft.peft_model"), f"{_BOTH} *.load_adapter"),
            "peft.auto": "*.from_pretrained",
            "peft.config": f"{_BOTH} *._get_peft_type",
            "peft.utils.save_and_load": "load_peft_weights check_file_exists_on_hf_hub",
        },
    ),
    # `_datasets.py` looks at the frame of a subclass.
    "python": Package(("3.13",), ("torch/_datasets.py",), {}, is_pinned=False),
    "pytorch_lightning": Package(("2.6",), (_LOOP,), _lightning("pytorch_lightning")),
    "sglang": Package(
        ("1.0",), ("sglang_plugin.py",), {}, {"sglang.srt.model_loader.loader": "DefaultModelLoader._get_weights_iterator"}, is_pinned=False
    ),
    "transformers": Package(
        ("5.27",),
        (_LOOP, _HOOKS, "_pretrained_weights.py"),
        {
            "transformers.core_model_loading": "dot_natural_key revert_weight_conversion",
            # It is replaced only during a save.
            "transformers.modeling_utils": "safe_save_file",
            "transformers.trainer": "Trainer.num_examples Trainer.evaluation_loop",
        },
        {
            **{f"transformers.models.auto.{name}_auto": "*.from_pretrained" for name in _AUTO},
            **{f"transformers.{name}": _BOTH for name in (*_BASES, "models.rag.tokenization_rag")},
            "transformers.configuration_utils": f"{_BOTH} *.get_config_dict",
            "transformers.dynamic_module_utils": "get_cached_module_file",
            "transformers.integrations.peft": "*.load_adapter",
            "transformers.modeling_utils": f"{_BOTH} PreTrainedModel._load_pretrained_model",
            "transformers.pipelines": "find_adapter_config_file",
            "transformers.pipelines.base": "*.save_pretrained",
            "transformers.tokenization_utils_base": f"{_BOTH} *.save_vocabulary",
            "transformers.trainer": "Trainer.save_model Trainer.train",
        },
    ),
    "vllm": Package(
        ("0.36",),
        ("_kv/vllm_settings.py", "_vllm_loader.py"),
        {
            f"{_CONNECTORS}.base": "KVConnectorBase_V1.__init__._vllm_config",
            f"{_CONNECTORS}.offloading.scheduler": "OffloadingConnectorScheduler.on_new_request.request",
        },
        {"vllm.engine.arg_utils": "EngineArgs.create_model_config"},
        is_pinned=False,
    ),
}


def _members(value: Any) -> Mapping[str, Any]:
    if inspect.isfunction(value):
        code = inspect.unwrap(value).__code__
        return dict.fromkeys((*code.co_names, *code.co_varnames, *code.co_cellvars))
    return value if isinstance(value, dict) else getattr(value, "__dict__", {})


def owners_of(module: ModuleType, path: str) -> list[Any]:
    """What has the last name of a path in the table. Empty if it is missing."""
    *parents, name = path.split(".")
    owners: list[Any] = [module]
    for parent in parents:
        if parent == "*":
            owners = list({each for each in vars(module).values() if isinstance(each, type) and each.__module__ == module.__name__})
        else:
            owners = [_members(owner).get(parent) for owner in owners]
    return [owner for owner in owners if name in _members(owner)]


def _is_gone(module: str) -> bool:
    """Without importing it, which could take seconds."""
    root, *parts = module.split(".")
    paths = [os.path.join(folder, *parts) for folder in getattr(sys.modules.get(root), "__path__", ()) if os.path.isdir(folder)]
    return bool(paths) and not any(os.path.exists(path + suffix) for path in paths for suffix in ("", ".py", ".pyc"))


def warn_of_missing(name: str) -> None:
    advice = "install a release that the manual lists as tested, because saves, epochs or resumes can be wrong"
    warnings.warn(f"openlake relies on {name}, which is missing: {advice}", RuntimeWarning, stacklevel=1)


def check_module(name: str, module: str) -> None:
    """For one that is completely imported."""
    package = PACKAGES[name]
    for path in f"{package.read.get(module, '')} {package.patched.get(module, '')}".split():
        if not owners_of(sys.modules[module], path):
            warn_of_missing(f"{module}.{path}")


def check(name: str) -> None:
    """Warns of an untested release, of missing modules, and of the missing names of imported ones."""
    package, version = PACKAGES[name], str(getattr(sys.modules.get(name), "__version__", "unknown"))
    if package.is_pinned and ".".join(version.split(".")[:2]) not in package.releases:
        problem = f"openlake relies on internals of {name}, and is tested with {' and '.join(package.releases)}, not {version}"
        advice = "check that saved models load, that each epoch has every sample once, and that a resume continues where it stopped"
        warnings.warn(f"{problem}: {advice}", RuntimeWarning, stacklevel=1)
    for module in {**package.read, **package.patched}:
        if (found := sys.modules.get(module)) is None:
            if _is_gone(module):
                warn_of_missing(module)
        elif not getattr(found.__spec__, "_initializing", False):
            check_module(name, module)
