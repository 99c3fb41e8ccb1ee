"""The local copy behind a view."""

import asyncio
import contextlib
import threading
from collections.abc import Iterator

from ._clock import for_each, now, wait_until
from ._encoding import key_bytes
from ._errors import Timeout, fresh
from ._follow import Follower
from ._model import Entry, Event, entry_of
from ._session import Session


class Replica:
    """The keys of a span, kept up to date. Other threads read them with `locked`, and see whole revisions."""

    def __init__(self, follower: Follower) -> None:
        self.follower = follower
        self.revision = 0
        # Counts the updates of the entries. The revision cannot tell them: it also rises without a change of the span.
        self.updates = 0
        self._entries: dict[str, Entry] = {}
        self._sorted = False  # The entries are in key order. Only a new key disturbs it.
        self._key_changes = 0  # Counts the updates that may have added or removed a key.
        self._mutex = threading.RLock()  # A signal handler may read the view while its thread does.
        self._applied = asyncio.Event()  # It is set and replaced after each fetch.

    async def open(self, session: Session) -> None:
        try:
            await self._apply()
        except BaseException:
            self.shut_down()
            raise
        session.spawn(self._run())

    @contextlib.contextmanager
    def locked(self) -> Iterator[dict[str, Entry]]:
        if self.follower.failure is not None:
            raise fresh(self.follower.failure)
        with self._mutex:
            yield self._entries

    def snapshot(self) -> tuple[int, dict[str, Entry]]:
        """Returns the number of updates, and a sorted copy of the entries. It sorts unlocked, and keeps the order."""
        with self.locked() as entries:
            updates, key_changes, is_sorted, copied = self.updates, self._key_changes, self._sorted, entries.copy()
        if is_sorted:
            return updates, copied
        keys = sorted(copied) if all(map(str.isascii, copied)) else sorted(copied, key=key_bytes)
        snapshot = {key: copied[key] for key in keys}
        with self._mutex:
            if key_changes == self._key_changes:
                self._entries, self._sorted = snapshot | self._entries, True
        return updates, snapshot

    def shut_down(self) -> None:
        self.follower.shut_down()

    async def wait(self, revision: int, timeout: float) -> None:
        deadline = now() + timeout
        self.follower.hint((revision, 0))
        while self.revision < revision:
            if self.follower.failure is not None:
                raise fresh(self.follower.failure)
            if now() >= deadline:
                raise Timeout(f"the view is at revision {self.revision}, not yet at {revision}")
            await wait_until(self._applied, deadline)

    async def wait_for_update(self, seen: int) -> None:
        """Waits until `updates` differs from `seen`, or the view has ended."""
        while self.updates == seen and self.follower.failure is None:
            await self._applied.wait()

    async def _run(self) -> None:
        while self.follower.failure is None:
            await self.follower.advance(None)
            await self._apply()
            self._applied.set()
            self._applied = asyncio.Event()

    async def _apply(self) -> None:
        """Prepares the entries in slices, and then shows them all at once."""
        puts: dict[str, Entry] = {}
        deletes: list[str] = []

        def prepare(event: Event) -> None:
            if event.type == "put":
                puts[event.key] = entry_of(event)
            else:
                puts.pop(event.key, None)
                deletes.append(event.key)

        reset = False
        events: list[Event] = []
        while self.follower.changes:
            change = self.follower.changes.popleft()
            if change.reset:
                reset, events = True, []
            events += change.events
        await for_each(events, prepare)
        with self._mutex:
            if reset:
                self._entries, added = puts, True
            else:
                for key in deletes:
                    self._entries.pop(key, None)
                remaining = len(self._entries)
                self._entries.update(puts)
                added = len(self._entries) > remaining
            if added:
                self._sorted = False
            if added or deletes:
                self._key_changes += 1
            self.revision = self.follower.revision
            if reset or events:
                self.updates += 1
