"""Calls that may block, and so must not run in the client's thread: DNS lookups and the application's functions."""

import asyncio
import concurrent.futures
import inspect
import threading
from collections.abc import Callable
from typing import Any


async def in_thread[T](function: Callable[[], T]) -> T:
    """Unlike asyncio.to_thread, this works after the main thread has returned, and never delays the exit."""
    result: concurrent.futures.Future[T] = concurrent.futures.Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(function())
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=run, name="kvorum-call", daemon=True).start()
    return await asyncio.wrap_future(result)


async def call_application(function: Callable[[], Any], loop: asyncio.AbstractEventLoop | None) -> Any:
    """Calls a function. If it is asynchronous, it runs on the application's loop, whose objects it may use."""
    result = await in_thread(function)
    if not inspect.isawaitable(result):
        return result

    async def finish() -> Any:
        # The application may share what it awaits, so a cancellation must not spread in either direction.
        task = asyncio.ensure_future(result)
        await asyncio.wait([task])
        if task.cancelled():
            raise RuntimeError("the function was cancelled")
        return task.result()

    if loop is not None and loop.is_running():
        return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(finish(), loop))
    return await in_thread(lambda: asyncio.run(finish()))
