"""A second connection for the renewals of leases, while they would wait behind other data on the first."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from ._clock import now
from ._connection import TICK, cancel
from ._mailbox import Mailbox
from ._options import Settings
from ._sender import Reply, Sender

# The connection counts towards the user's limit, so it is closed after this time without use.
IDLE_TIME = 15.0


class Spare:
    def __init__(self, settings: Settings, mailbox: Mailbox, main: Sender) -> None:
        self._settings = settings
        self._mailbox = mailbox
        self._main = main
        self._sender: Sender | None = None
        self._task: asyncio.Task[None] | None = None
        self._used = 0.0

    async def race(self, request: Callable[[Sender], Coroutine[Any, Any, Reply]]) -> Reply:
        """Sends a request on the main connection, and here too if that is busy. Only the main one can fail it."""
        calls = [asyncio.create_task(request(self._main))]
        try:
            while not calls[0].done():
                if len(calls) > 1:
                    self._used = now()
                    if calls[1].done() and calls[1].exception() is None:
                        return calls[1].result()
                pending = [call for call in calls if not call.done()]
                done, _ = await asyncio.wait(pending, timeout=TICK, return_when=asyncio.FIRST_COMPLETED)
                if not done and len(calls) == 1 and self._main.link.monitor.busy:
                    calls.append(asyncio.create_task(request(self._open())))
            return calls[0].result()
        finally:
            for call in calls:
                await cancel(call)

    def _open(self) -> Sender:
        if self._sender is None:
            self._sender = Sender(self._settings, self._mailbox)
            self._sender.start()
            self._task = asyncio.create_task(self._close_when_idle())
        return self._sender

    async def _close_when_idle(self) -> None:
        while (left := self._used + IDLE_TIME - now()) > 0:  # noqa: ASYNC110 - Each use moves the deadline.
            await asyncio.sleep(left)
        await self._close_sender()

    async def _close_sender(self) -> None:
        sender, self._sender = self._sender, None
        if sender is not None:
            await sender.close()

    async def close(self) -> None:
        if self._task is not None:
            await cancel(self._task)
        await self._close_sender()
