"""The client for asyncio. Each call runs on a thread, and has ended when its coroutine has."""

from __future__ import annotations

import asyncio
import builtins
import contextvars
import functools
import inspect
import os
import sys
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Concatenate, ParamSpec, TypeVar

from ._buffers import export, export_all, export_placed, export_ranges
from ._client import Client, ObjectInfo
from ._engine import cancellation

P = ParamSpec("P")
R = TypeVar("R")

_THREADS = 64


def _awaitable(
    method: Callable[Concatenate[Client, P], R], **exporters: Callable[[Any], object]
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, R]]:
    """With the signature of a method of Client, and the description of its arguments.

    `exporters` are for the arguments that hold buffers. They run in the call itself: when its task begins, another stream may be current.
    """
    name, arguments = method.__name__, (inspect.getdoc(method) or "").partition("Args:")[2]
    signature = inspect.signature(method)

    async def run(self: AsyncClient, given: inspect.BoundArguments, failure: Exception | None) -> R:
        if failure is not None:
            raise failure
        bound: Callable[..., R] = getattr(self.client, name)
        return await self._run(bound, *given.args[1:], **given.kwargs)

    @functools.wraps(method, ("__name__", "__annotations__"))
    def call(self: AsyncClient, /, *positional: P.args, **options: P.kwargs) -> Coroutine[Any, Any, R]:
        given = signature.bind(self.client, *positional, **options)
        try:
            for parameter, exporter in exporters.items():
                given.arguments[parameter] = exporter(given.arguments[parameter])
        except Exception as error:
            # Like every other error, so that `gather` can return it.
            return run(self, given, error)
        return run(self, given, None)

    @functools.wraps(call)
    async def call_without_buffers(self: AsyncClient, /, *positional: P.args, **options: P.kwargs) -> R:
        return await call(self, *positional, **options)

    chosen = call if exporters else call_without_buffers
    chosen.__qualname__, chosen.__doc__ = f"AsyncClient.{name}", f"As `Client.{name}`.\n\nArgs:{arguments}"
    run.__qualname__ = chosen.__qualname__
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(chosen)
    else:
        # What asyncio and unittest.mock look for.
        vars(chosen)["_is_coroutine"] = vars(asyncio.coroutines)["_is_coroutine"]
    return chosen


class AsyncClient:
    """Has the arguments and methods of `Client`, except for `open`. `progress` is called on another thread.

    A cancelled call raises CancelledError only when its requests have ended and its multipart upload is aborted.

    Args:
        transport: As for `Client`.
        **options: The other arguments of `Client`.
    """

    def __init__(self, transport: str = "auto", **options: Any) -> None:
        self.client = Client(transport, **options)
        self._pool: tuple[int, ThreadPoolExecutor] | None = None

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_pool": None}

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    async def _run(self, function: Callable[..., R], *arguments: object, **options: object) -> R:
        if self._pool is None or self._pool[0] != os.getpid():
            self._pool = os.getpid(), ThreadPoolExecutor(_THREADS, "openlake-async")
        cancelled, context = threading.Event(), contextvars.copy_context()
        context.run(cancellation.set, cancelled)
        # The pool keeps its task after it has set the result, and must not be the last to hold a tensor.
        task = [functools.partial(function, *arguments, **options)]
        call = self._pool[1].submit(context.run, lambda: task[0]())
        result = asyncio.wrap_future(call)
        try:
            return await asyncio.shield(result)
        except asyncio.CancelledError:
            cancelled.set()
            call.cancel()
            while not result.done():
                try:
                    await asyncio.wait([result])
                except asyncio.CancelledError:
                    # The caller's buffer is still in use.
                    continue
            if not result.cancelled():
                result.exception()
            raise
        finally:
            if call.done():
                task.clear()

    async def close(self) -> None:
        """As `Client.close`."""
        await self._run(self.client.close)
        pool, self._pool = self._pool, None
        if pool is not None:
            pool[1].shutdown(wait=False)

    get = _awaitable(Client.get)
    get_into = _awaitable(Client.get_into, buffer=export)
    get_ranges_into = _awaitable(Client.get_ranges_into, ranges=export_ranges)
    get_many_into = _awaitable(Client.get_many_into, ranges=export_placed)
    put_from = _awaitable(Client.put_from, buffer=export_all)
    upload_file = _awaitable(Client.upload_file)
    download_file = _awaitable(Client.download_file)
    exists = _awaitable(Client.exists)
    stat = _awaitable(Client.stat)
    is_cache = _awaitable(Client.is_cache)
    list_folder = _awaitable(Client.list_folder)
    delete = _awaitable(Client.delete)
    flush = _awaitable(Client.flush)
    warm = _awaitable(Client.warm)
    sync = _awaitable(Client.sync)
    verify = _awaitable(Client.verify)

    # A ParamSpec cannot carry its overloads.
    async def get_many(self, urls: Iterable[str], *, return_exceptions: bool = False) -> builtins.list[Any]:
        """As `Client.get_many`.

        Args:
            urls: The objects.
            return_exceptions: Whether to return errors instead of raising the first.
        """
        return await self._run(self.client.get_many, urls, return_exceptions=return_exceptions)

    async def list(self, url_prefix: str) -> AsyncIterator[ObjectInfo]:
        """As `Client.list`.

        Args:
            url_prefix: `s3://BUCKET/`, and the start of the keys.
        """
        pages = self.client._pages(url_prefix)
        while (page := await self._run(lambda: next(pages, None))) is not None:
            for info in page[0]:
                yield info

    def stats(self) -> dict[str, Any]:
        """As `Client.stats`."""
        return self.client.stats()
