"""Overlapping attempts to connect, so that a silent address does not hold up the others."""

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine, Iterable
from typing import Any

from ._connection import Connection, cancel
from ._options import Server

# The first connection waits this long for an address before it also tries the next one.
STAGGER = 0.2


class Race:
    """One round of attempts. Only one logs in at a time, because each login costs a server a password check."""

    def __init__(self, overlap: bool) -> None:
        self.winner: tuple[Server, Connection] | None = None
        self._stagger = STAGGER if overlap else None
        self._login = asyncio.Lock()  # The winner keeps it.
        self._logging_in: Connection | None = None

    async def run(self, attempts: Iterable[Callable[[], Coroutine[Any, Any, None]]]) -> None:
        """Starts one attempt after another, until there is a winner or all have ended. Calls may be nested."""
        waiting = deque(attempts)
        running: set[asyncio.Task[None]] = set()
        try:
            while self.winner is None and (waiting or running):
                if waiting and not (running and self._login.locked()):
                    running.add(asyncio.create_task(waiting.popleft()()))
                ended, running = await asyncio.wait(running, timeout=self._stagger, return_when=asyncio.FIRST_COMPLETED)
                for task in ended:
                    task.result()
        finally:
            for task in running:
                task.cancel()
            await asyncio.gather(*map(cancel, running))

    async def await_turn(self, connection: Connection) -> None:
        """Waits until the connection may log in."""
        await self._login.acquire()
        self._logging_in = connection

    def withdraw(self, connection: Connection) -> None:
        """Lets the next connection log in after this one has failed."""
        if self._logging_in is connection:
            self._logging_in = None
            self._login.release()
