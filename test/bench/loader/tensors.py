"""The tensors that `npm run bench:loader` saves and loads."""

import torch

_LAYER = {"attention": (4096, 2048), "up": (4096, 2048), "gate": (4096, 2048), "down": (2048, 4096), "norm": (2048,)}
_LAYER_MIB = 64


def weights(mebibytes: int, seed: int) -> dict[str, torch.Tensor]:
    """Layers of a transformer in bfloat16, with random bits."""
    torch.manual_seed(seed)
    return {
        f"layers.{layer}.{name}": torch.randint(1 << 62, (*shape[:-1], shape[-1] // 4)).view(torch.bfloat16)
        for layer in range(mebibytes // _LAYER_MIB)
        for name, shape in _LAYER.items()
    }


def verify(found: dict[str, torch.Tensor], expected: dict[str, torch.Tensor]) -> None:
    assert found.keys() == expected.keys()
    for name, tensor in expected.items():
        assert found[name].dtype == tensor.dtype and torch.equal(found[name].view(torch.int16), tensor.view(torch.int16)), name
