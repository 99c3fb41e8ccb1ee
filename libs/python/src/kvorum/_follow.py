"""Watches and views, by the six rules in libs/api/WATCHING.md.

Published events are only hints that there is something to fetch. Only replies move a follower's position, so a
lost, repeated or late message cannot corrupt it.
"""

import asyncio
import math
from collections import deque

from ._cache import Cached
from ._clock import backoff, deadline_after, for_each, now, wait_until
from ._encoding import Json, Span, key_text, read_field
from ._errors import TEMPORARY, Closed, Compacted, Error, FutureRevision, LoginFailed, Unavailable, fresh
from ._hints import Hints, Listener
from ._link import log
from ._model import Change, Event, parse_event
from ._pages import Cursor
from ._sender import FIRST_PATIENCE, Reply
from ._session import Session, StorePin

# A follower fetches at least this often, in case hints are lost or its subscriptions were refused.
POLL_INTERVAL = 5.0
# One kv.sync has at most this many ranges. With the longest keys, that still fits a hub's 1 MiB.
SYNC_RANGES = 128

# A revision and the place within it, which is infinite for the end of the revision.
type Position = tuple[int, float]


def parse_position(text: str) -> Position:
    revision, _, sub = text.partition(".")
    return int(revision), int(sub) if sub else math.inf


def position_text(position: Position) -> str:
    return str(position[0]) if position[1] == math.inf else f"{position[0]}.{position[1]}"


class SyncBatcher:
    """Combines the fetches of a client's followers, and sends one kv.sync at a time."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._queue: list[tuple[Json, asyncio.Future[tuple[Reply, Json | None]]]] = []
        self._task: asyncio.Task[None] | None = None

    async def fetch(self, span: Span, since: Position) -> tuple[Reply, Json | None]:
        """Returns the reply and its content, which is None if the span needs kv.history instead."""
        result: asyncio.Future[tuple[Reply, Json | None]] = asyncio.get_running_loop().create_future()
        self._queue.append((span.message() | {"since": position_text(since)}, result))
        if self._task is None or self._task.done():
            self._session.adopt(self)
            self._task = self._session.spawn(self._run())
        return await result

    def shut_down(self) -> None:
        if self._task is not None:
            self._task.cancel()

    async def _run(self) -> None:
        while self._queue:
            batch = self._queue[:SYNC_RANGES]
            del self._queue[:SYNC_RANGES]
            try:
                body = {"ranges": [entry for entry, _ in batch], "events": True}
                reply = await self._session.request_page("kv.sync", body, elastic=True, patience=FIRST_PATIENCE)
                content = reply.json()
                for index, (_, result) in enumerate(batch):
                    if not result.done():
                        result.set_result((reply, None if str(index) in content.get("changed", ()) else content))
            except Error as error:
                for _, result in batch:
                    if not result.done():
                        result.set_exception(fresh(error))
        self._session.resources.discard(self)


class Follower:
    """Fetches the changes of a span into `changes`, which another thread may empty.

    It fetches only while somebody waits for a change, so a slow consumer costs no memory.

    A fan-out also answers while it is cut off from the nodes. So with `tracks_age`, the follower regularly reads the
    store's revision, and is current as of that read once it has reached that revision.
    """

    def __init__(
        self, session: Session, batcher: SyncBatcher, hints: Hints, span: Span, relist: bool, tracks_age: bool = False
    ) -> None:
        self.changes: deque[Change] = deque()
        self.revision = 0  # All changes up to here were appended to `changes`.
        self.delay: Error | None = None  # Why the last fetch failed, while the follower keeps trying.
        self.failure: Error | None = None  # Why the follower has ended.
        self.current_at = 0.0  # `revision` includes every write that was acknowledged before this time.
        self.from_cache = False  # No node has answered yet.
        self._tracks_age = tracks_age
        self._awaited: tuple[int, float] | None = None  # A revision of the store, and when it was requested.
        self._session = session
        self._batcher = batcher
        self._hints = hints
        self._listener = Listener(span, session.subject_prefix, self)
        self._admitted = asyncio.Event()  # It has subscribed, or has ended.
        self._span = span
        self._relist = relist
        self._pin = StorePin()
        self._position: Position = (0, math.inf)
        self._hinted: Position = (0, 0)
        self._incomplete: list[Event] = []  # The events so far of a revision that has more.
        self._must_list = False
        self._due = 0.0
        self._fruitless = 0  # Consecutive fetches that did not reach the highest hint.
        self._confirmed = now()  # When the position was last known to exist in the store.
        self._wake = asyncio.Event()
        self._step: asyncio.Task[None] | None = None

    @property
    def cluster_uid(self) -> str | None:
        return self._pin.uid

    def problem(self) -> Error | None:
        """Returns why changes are delayed, or have ended. Any thread may call this."""
        link = self._session.link
        return self.failure or (fresh(link.error) if link.connection is None else self.delay)

    async def open(self, after: int | None, cached: Cached | None = None) -> None:
        """During an outage, it starts with the cached keys if there are any."""
        self._session.adopt(self)
        try:
            self._hints.add(self._listener)
            try:
                link = self._session.link
                if cached is not None and link.unreachable and isinstance(link.error, TEMPORARY):
                    raise fresh(link.error)
                await self._start(after)
            except TEMPORARY as error:
                if cached is None:
                    raise
                self._fall_back(cached, error)
            if self.failure is not None:
                raise fresh(self.failure)
        except BaseException:
            self.shut_down()
            raise

    async def _start(self, after: int | None) -> None:
        if self._relist:
            await self._list()
        else:
            newest = await self._store_revision(self._span)
            if after is not None and after > newest:
                raise FutureRevision(f"revision {after} does not exist yet: the store is at {newest}")
            self._move_to(newest if after is None else after)
        await self._fetch_first()
        await wait_until(self._admitted, now() + self._session.timeout)

    def _fall_back(self, cached: Cached, outage: Error) -> None:
        self.delay = outage
        if self.changes:  # Only the fan-out is missing, and the listed keys are newer than the file's.
            log.warning("changes of %r are delayed: %s", key_text(self._span.key), outage)
            return
        log.warning("the keys of %r come from the cache file: %s", key_text(self._span.key), outage)
        self.changes.append(Change(revision=cached.revision, events=tuple(cached.events), reset=True))
        self.revision, self.current_at, self._pin.uid = cached.revision, cached.current_at, cached.cluster_uid
        self.from_cache = self._must_list = True

    async def _fetch_first(self) -> None:
        """Without a fan-out, opening fails instead of stalling later. That of a new cluster soon knows its store."""
        deadline = now() + self._session.timeout
        failures = 0
        while True:
            try:
                return await self._fetch_or_relist()
            except Unavailable:
                if now() >= deadline:
                    raise
            failures += 1
            await asyncio.sleep(backoff(failures, 1))

    def shut_down(self) -> None:
        self.end(Closed("the watch or view is closed"))

    def end(self, failure: Error) -> None:
        if self.failure is None:
            self.failure = failure
            self._admitted.set()
            self._session.resources.discard(self)
            self._hints.remove(self._listener)
            if self._step is not None:
                self._step.cancel()

    def on_subscribed(self) -> None:
        self._admitted.set()
        self._wake.set()

    def hint(self, position: Position) -> None:
        if position > self._position:
            self._hinted = max(self._hinted, position)
            self._wake.set()

    def on_hint(self, headers: dict[str, str]) -> None:
        if headers.get("Kv-Cluster-Uid", self._pin.uid) != self._pin.uid:
            self._wake.set()
        elif "Kv-Through" in headers:
            self.hint(parse_position(headers["Kv-Through"]))
        elif "Kv-Revision" in headers:
            self.hint((int(headers["Kv-Revision"]), int(headers.get("Kv-Sub", 0))))

    async def advance(self, timeout: float | None) -> None:
        """Waits for the next fetch. A timeout or a cancellation leaves that fetch running for the next caller."""
        if self.failure is None:
            if self._step is None or self._step.done():
                self._step = self._session.spawn(self._run_step())
            await asyncio.wait([self._step], timeout=timeout)

    async def wait_for_change(self, timeout: float | None) -> None:
        deadline = deadline_after(timeout)
        while not self.changes and self.failure is None:
            await self.advance(None if timeout is None else max(deadline - now(), 0))
            if now() >= deadline:
                return

    async def _run_step(self) -> None:
        try:
            await wait_until(self._wake, self._due)
            self._wake.clear()
            await self._fetch_or_relist()
            self.delay = None
        except Error as error:
            refused = self.from_cache and isinstance(error, LoginFailed)  # Cached keys get no time of grace.
            if refused or (not self._session.link.is_outage(error) and error.kind != "internal"):
                self.end(error)
                return
            if self.delay is None or self.delay.kind != error.kind:
                log.warning("changes of %r are delayed: %s", key_text(self._span.key), error)
            self.delay = error
            self._retry_later()
        except Exception as error:
            self.end(Error(f"the watch has failed: {error!r}"))
            raise

    def _retry_later(self) -> None:
        self._fruitless += 1
        self._due = now() + backoff(self._fruitless, POLL_INTERVAL)

    async def _fetch_or_relist(self) -> None:
        if not self._must_list:
            try:
                await self._fetch()
            except Compacted:
                if not self._relist:
                    raise
                self._must_list = True
        if self._must_list:
            await self._list()

    async def _list(self) -> None:
        began, cursor = now(), Cursor(self._span)
        events = await cursor.read_all(self._session, lambda kv: parse_event({"type": "put", "kv": kv}), elastic=True)
        self._pin, self.current_at, self.from_cache = cursor.pin, began, False
        self.changes.append(Change(revision=cursor.revision, events=tuple(events), reset=True))
        self._move_to(cursor.revision)

    def _move_to(self, revision: int) -> None:
        self.revision = revision
        self._position = (revision, math.inf)
        self._hinted = (0, 0)
        self._incomplete = []
        self._awaited = None
        self._must_list = False
        self._confirmed = now()
        self._due = 0

    async def _store_revision(self, span: Span) -> int:
        # With both options, a node answers even while a bucket's purge has yet to remove some of the keys.
        reply = await self._session.request("kv.range", span.message() | {"count_only": True, "keys_only": True})
        self._check_store(reply)
        return int(reply.json()["revision"])

    def _check_store(self, reply: Reply) -> None:
        if not self._pin.matches(reply):
            raise Compacted("the store was restored from a backup or set up anew: read the keys again")

    async def _fetch(self) -> None:
        if self._tracks_age and self._awaited is None and now() >= self.current_at + POLL_INTERVAL:
            began, one_key = now(), Span(self._span.key or b"\0", prefix=False)  # Counting the span would cost more.
            self._awaited = await self._store_revision(one_key), began
            self._hinted = max(self._hinted, (self._awaited[0], 0))
        events, through, more = await self._next_page()
        if through >= self._position:
            self._confirmed = now()
        elif now() > self._confirmed + POLL_INTERVAL:
            if await self._store_revision(self._span) < self._position[0]:
                raise Compacted("the store has gone back to an earlier revision: read the keys again")
            self._confirmed = now()
        progress = through > self._position
        if through >= self._position:
            await self._apply(events, through, more)
        if self._awaited is not None and self.revision >= self._awaited[0]:
            self.current_at, self._awaited = self._awaited[1], None
        if more and progress:
            self._due = 0
        elif self._position < self._hinted or through < self._position:
            self._retry_later()
        else:
            self._fruitless = 0
            self._due = (self.current_at if self._tracks_age and self._awaited is None else now()) + POLL_INTERVAL

    async def _next_page(self) -> tuple[list[Json], Position, bool]:
        """Returns events, the position up to which they are complete, and whether more are available."""
        reply, page = await self._batcher.fetch(self._span, self._position)
        self._check_store(reply)
        if page is not None:
            return page.get("events", []), parse_position(page["published"]), "." in page["published"]
        body = self._span.message() | {"since": position_text(self._position)}
        try:
            reply = await self._session.request_page("kv.history", body, elastic=True)
        except FutureRevision:  # The server that answered is behind.
            return [], (0, 0), False
        self._check_store(reply)
        page = reply.json()
        return page["events"], parse_position(page["through"]), page.get("more", False)

    async def _apply(self, events: list[Json], through: Position, more: bool) -> None:
        def take(event: Json) -> None:
            position = (int(event["revision"]), int(event["sub"]))
            if position > self._position and self._span.contains(read_field(event["kv"], "key")):
                self._deliver_up_to(position[0] - 1)
                self._incomplete.append(parse_event(event))

        await for_each(events, take)
        complete = through[0] if through[1] == math.inf or not more else through[0] - 1
        self._deliver_up_to(complete)
        self._position = through
        self.revision = max(self.revision, complete)

    def _deliver_up_to(self, revision: int) -> None:
        if self._incomplete and self._incomplete[0].mod_revision <= revision:
            self.changes.append(Change(revision=self._incomplete[0].mod_revision, events=tuple(self._incomplete)))
            self._incomplete = []
