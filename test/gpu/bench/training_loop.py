"""A training loop that is bound by the GPU, and the time that it loses to a checkpoint."""

import statistics
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import torch
from device import DEVICE, Tensors, elapsed_seconds, sized, synchronize

_STEP_SECONDS = sized(1.0, 0.02)
_CALIBRATION_KERNELS = 200


class TrainingLoop:
    def __init__(self, state: Tensors) -> None:
        self._words = [tensor.view(torch.int16) for tensor in state.values()]
        # Zeros draw little power, so the GPU keeps its clock and all steps take the same time.
        self._matrix = torch.zeros(sized((4096, 4096), (64, 64)), dtype=torch.bfloat16, device=DEVICE)
        self._product = torch.empty_like(self._matrix)
        self._kernels = _CALIBRATION_KERNELS
        self._kernels = max(1, round(_CALIBRATION_KERNELS * _STEP_SECONDS / min(elapsed_seconds(self._step) for _ in range(3))))
        steps = [elapsed_seconds(self._step) for _ in range(3)]
        self._step_seconds = statistics.median(steps)
        print(f"A step has {self._kernels} kernels, and takes {min(steps):.4f} to {max(steps):.4f} s.")

    def _step(self, before_optimizer: Callable[[], object] = lambda: None) -> None:
        for _ in range(self._kernels):
            torch.mm(self._matrix, self._matrix, out=self._product)
        before_optimizer()
        # Changes every element, so that a late copy of any part of the state is noticed.
        for words in self._words:
            words.add_(1)
        self._product[0, 0].item()

    def beside(self, async_save: Callable[[], Any]) -> dict[str, float]:
        """Starts a save, and trains until it has ended. If the save stages in the background, the first optimizer step waits for that."""
        synchronize()
        start = time.perf_counter()
        response = async_save()
        stall, ended = time.perf_counter() - start, Future[float]()
        upload = response if isinstance(response, Future) else response.upload_completion
        upload.add_done_callback(lambda _: ended.set_result(time.perf_counter()))
        self._step(lambda: response is upload or response.staging_completion.result())
        steps = 1
        while not upload.done():
            self._step()
            steps += 1
        lost = time.perf_counter() - start - steps * self._step_seconds
        upload.result()
        return {"stall": stall, "training lost": lost, "whole save": ended.result() - start}
