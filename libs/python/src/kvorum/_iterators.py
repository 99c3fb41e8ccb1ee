"""The iterators of the asyncio API.

They are not generators, because a generator ends when a wait for its next item is cancelled, as by a timeout. These
keep their state, and a later call continues.
"""

from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable

from . import _hold
from ._encoding import Data, Json
from ._errors import Closed
from ._handles import ViewHandle
from ._model import Entry, Snapshot, parse_entry
from ._pages import Cursor
from ._session import Session


class Steps[T](AsyncIterator[T]):
    """Calls a function for each item, until that raises StopAsyncIteration."""

    def __init__(self, step: Callable[[], Awaitable[T]]) -> None:
        self._step: Callable[[], Awaitable[T]] | None = step

    async def __anext__(self) -> T:
        if self._step is None:
            raise StopAsyncIteration
        return await self._step()

    async def aclose(self) -> None:
        """Ends the iterator, as contextlib.aclosing expects."""
        self._step = None


def snapshots(view: ViewHandle) -> Steps[Snapshot]:
    seen: int | None = None

    async def step() -> Snapshot:
        nonlocal seen
        try:
            if seen is not None:
                await view._runtime.run_async(view._wait_for_update(seen))
            seen, snapshot = view._counted_snapshot()
        except Closed:
            if view._runtime.inherited:
                raise
            raise StopAsyncIteration from None
        return snapshot

    return Steps(step)


def scan(session: Callable[[], Session], cursor: Cursor) -> Steps[Entry]:
    page: deque[Json] = deque()

    async def step() -> Entry:
        while not page:
            if cursor.done:
                raise StopAsyncIteration
            page.extend(await cursor.read_page(session()))
        return parse_entry(page.popleft())

    return Steps(step)


def observe(session: Callable[[], Session], name: Data) -> Steps[Entry | None]:
    started = False
    leader: Entry | None = None

    async def step() -> Entry | None:
        nonlocal started, leader
        if not started:
            leader, started = await _hold.leader(session(), name), True
            return leader
        try:
            leader = await _hold.next_leader(session(), name, leader)
        except Closed:
            raise StopAsyncIteration from None
        return leader

    return Steps(step)
