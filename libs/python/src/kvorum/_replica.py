"""The local copy behind a view."""

import asyncio
import contextlib
import threading
from collections.abc import Iterator

from ._cache import CacheFile
from ._clock import for_each, now, wait_until
from ._encoding import key_bytes
from ._errors import Error, Timeout, fresh
from ._follow import Follower
from ._link import log
from ._model import Entry, Event, Snapshot, entry_of
from ._session import Session
from ._threads import in_thread

# The least time between two writes of a cache file.
CACHE_PAUSE = 1.0
# While the keys do not change, the time in a cache file may fall this far behind.
CACHE_REFRESH = 60.0


class Replica:
    """The keys of a span, kept up to date. Other threads read them with `locked`, and see whole revisions."""

    def __init__(self, follower: Follower) -> None:
        self.follower = follower
        # These three are the follower's, as of the entries.
        self.revision = 0
        self.current_at = 0.0
        self.from_cache = False
        # Counts the updates of the entries. The revision cannot tell them: it also rises without a change of the span.
        self.updates = 0
        self._entries: dict[str, Entry] = {}
        self._cluster_uid: str | None = None
        self._stored = (0, 0.0)  # `updates` and `current_at` as of the cache file.
        self._ended = asyncio.Event()
        self._sorted = False  # The entries are in key order. Only a new key disturbs it.
        self._key_changes = 0  # Counts the updates that may have added or removed a key.
        self._mutex = threading.RLock()  # A signal handler may read the view while its thread does.
        self._applied = asyncio.Event()  # It is set and replaced after each fetch.

    async def open(self, session: Session, cache: CacheFile | None, cache_exists: bool) -> None:
        try:
            await self._apply()
            self._stored = self.updates, self.current_at
            if cache is not None and not self.from_cache:
                try:
                    await self._save(cache)
                except Error:
                    if not cache_exists:
                        raise
                    self._stored = -1, 0.0  # `_keep` tries again, and warns.
        except BaseException:
            self.shut_down()
            raise
        session.spawn(self._run())
        if cache is not None:
            session.spawn(self._keep(cache))

    @contextlib.contextmanager
    def locked(self) -> Iterator[dict[str, Entry]]:
        if self.follower.failure is not None:
            raise fresh(self.follower.failure)
        with self._mutex:
            yield self._entries

    def snapshot(self) -> tuple[int, Snapshot]:
        """Returns the number of updates, and a sorted copy of the entries. It sorts unlocked, and keeps the order."""
        with self.locked():
            updates, key_changes, is_sorted, copied = self.updates, self._key_changes, self._sorted, self._copy()
        if is_sorted:
            return updates, copied
        keys = sorted(copied) if all(map(str.isascii, copied)) else sorted(copied, key=key_bytes)
        snapshot = Snapshot({key: copied[key] for key in keys})
        snapshot.revision, snapshot.cluster_uid = copied.revision, copied.cluster_uid
        with self._mutex:
            if key_changes == self._key_changes:
                self._entries, self._sorted = snapshot | self._entries, True
        return updates, snapshot

    def _copy(self) -> Snapshot:
        with self._mutex:
            copied = Snapshot(self._entries)
            copied.revision, copied.cluster_uid = self.revision, self._cluster_uid
        return copied

    async def _save(self, cache: CacheFile) -> None:
        snapshot, updates, current_at = self._copy(), self.updates, self.current_at
        await in_thread(lambda: cache.save(snapshot, current_at))
        self._stored = updates, current_at

    async def _keep(self, cache: CacheFile) -> None:
        """Writes the cache file whenever the entries have changed, also after the view has ended."""
        failing = False
        while True:
            last = self._ended.is_set()
            if self.updates != self._stored[0] or self.current_at > self._stored[1] + CACHE_REFRESH:
                try:
                    await self._save(cache)
                    failing = False
                except Error as error:
                    if not failing:
                        log.warning("%s", error)
                    failing = True
                await wait_until(self._ended, now() + CACHE_PAUSE)
            elif not last:
                await self._applied.wait()
            if last:
                return

    def shut_down(self) -> None:
        self.follower.shut_down()

    async def wait(self, revision: int, timeout: float) -> None:
        deadline = now() + timeout
        self.follower.hint((revision, 0))
        while self.revision < revision or self.from_cache:  # The file may be that of another store.
            if self.follower.failure is not None:
                raise fresh(self.follower.failure)
            if now() >= deadline:
                state = "has the keys of its cache file" if self.from_cache else f"is at revision {self.revision}"
                raise Timeout(f"the view {state}, and is not yet at revision {revision}")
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
        self._ended.set()
        self._applied.set()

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
            self.revision, self._cluster_uid = self.follower.revision, self.follower.cluster_uid
            self.current_at, self.from_cache = self.follower.current_at, self.follower.from_cache
            if reset or events:
                self.updates += 1
