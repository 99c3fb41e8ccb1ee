"""The parts of leases, locks, watches and views that never wait, and so are the same in both APIs."""

import asyncio
import os
import weakref
from collections.abc import ItemsView, Iterable, Iterator, Mapping, ValuesView
from contextlib import AbstractContextManager

from ._cache import CacheFile
from ._clock import deadline_after, now, wait_until
from ._encoding import Data, Duration, Span, integer, key_bytes, key_text, optional_seconds, prefix_bytes, seconds
from ._errors import BadRequest, Closed, Error, fresh
from ._follow import Follower
from ._hold import Hold
from ._model import Change, Entry, Snapshot
from ._register import Registrar
from ._replica import Replica
from ._runtime import Runtime, Work
from ._session import Session
from ._store import write_in_body
from ._threads import in_thread
from ._txn import Condition, Operation, TxnResult, txn_message


class HoldHandle:
    def __init__(self, runtime: Runtime, hold: Hold) -> None:
        self._runtime = runtime
        self._hold = hold
        self._released = False

    @property
    def ttl(self) -> float:
        """The time to live in seconds."""
        return self._hold.ttl

    @property
    def held(self) -> bool:
        """Whether `check` would pass."""
        return self._problem() is None

    def check(self) -> None:
        """Raises LockLost, or LeaseLost for a lease, unless it is still held. This sends no request."""
        problem = self._problem()
        if problem is not None:
            raise problem

    def _problem(self) -> Error | None:
        if self._runtime.inherited:
            return self._hold.lost("it belongs to the parent process")
        return self._hold.lost("it was released") if self._released else self._hold.problem()

    def _begin_release(self) -> Work[Error | None] | None:
        """Starts the release, which an interrupt cannot stop. Returns the work that waits for it, if any."""
        if self._released:
            return None
        problem = self._problem()
        self._runtime.post(self._hold.release)
        self._released = True
        if problem is not None:
            raise problem

        async def wait(_: Session) -> Error | None:
            return await asyncio.shield(self._hold.release())

        return wait

    def _wait_lost(self, timeout: Duration | None) -> Work[bool]:
        deadline = deadline_after(optional_seconds("timeout", timeout))
        return lambda _: wait_until(self._hold.ended, deadline)


def report_loss(loss: Error, raised: BaseException | None) -> None:
    """Raises the loss at the end of a with block, unless that would hide the block's own exception."""
    if raised is None:
        raise loss
    if not isinstance(raised, type(loss)):
        raised.add_note(str(loss))


class LeaseHandle(HoldHandle):
    @property
    def id(self) -> str:
        """The lease's id: 16 hex digits."""
        return self._hold.id


class LockHandle(HoldHandle):
    @property
    def name(self) -> str:
        """The name of the lock or the election."""
        return key_text(self._hold.name or b"")

    @property
    def fence(self) -> int:
        """The fencing token. Every later holder has a greater one."""
        return self._hold.fence

    def _txn(
        self, when: Iterable[Condition], then: Iterable[Operation], otherwise: Iterable[Operation], note: str | None
    ) -> Work[TxnResult]:
        message = txn_message(when, then, otherwise)
        self.check()
        return lambda _: self._hold.txn(message, note)

    def _write(self, key: Data, operation: Operation, if_revision: int | None, note: str | None) -> Work[TxnResult]:
        self.check()
        return lambda _: write_in_body(self._hold.txn, key, operation, if_revision, note)


class RegistrationHandle:
    def __init__(self, runtime: Runtime, registrar: Registrar) -> None:
        self._runtime = runtime
        self._registrar = registrar

    @property
    def error(self) -> Error | None:
        """Why the key may not be in the store. None if the last check found it, and its lease is held."""
        if self._runtime.inherited:
            return Closed("the registration belongs to the parent process")
        return self._registrar.problem()

    def _begin_release(self) -> Work[None]:
        """Starts the release, which an interrupt cannot stop. Returns the work that waits for it."""
        self._runtime.post(self._registrar.shut_down)
        return lambda _: self._registrar.release()


def open_watch(runtime: Runtime, prefix: Data, exact: bool, initial: bool, after: int | None) -> Work[Follower]:
    async def work(session: Session) -> Follower:
        span = Span(key_bytes(prefix) if exact else prefix_bytes(prefix), prefix=not exact)
        if initial and after is not None:
            raise BadRequest("a watch starts with the initial keys or after a revision, but not both")
        follower = Follower(session, runtime.batcher, runtime.hints, span, relist=initial)
        await follower.open(None if after is None else integer("after", after))
        return follower

    return work


def open_view(runtime: Runtime, prefix: Data, cache_file: str | os.PathLike[str] | None) -> Work[Replica]:
    async def work(session: Session) -> Replica:
        span = Span(prefix_bytes(prefix), prefix=True)
        cache = None if cache_file is None else CacheFile(cache_file, span.key)
        cached = None if cache is None else await in_thread(cache.load)
        follower = Follower(session, runtime.batcher, runtime.hints, span, relist=True, tracks_age=True)
        await follower.open(None, cached)
        replica = Replica(follower)
        await replica.open(session, cache, cached is not None)
        return replica

    return work


class FollowerHandle:
    def __init__(self, runtime: Runtime, follower: Follower) -> None:
        self._runtime = runtime
        self._follower = follower
        # This also ends the subscriptions of a watch that a loop has left with break.
        self._finalizer = weakref.finalize(self, runtime.post, follower.shut_down)
        self._finalizer.atexit = False

    @property
    def error(self) -> Error | None:
        """Why changes are delayed, or have ended. None if the client is connected, and the last fetch succeeded."""
        return self._follower.problem()

    def close(self) -> None:
        """Stops following changes. This does not wait."""
        self._finalizer()

    def _check_open(self) -> None:
        if self._runtime.inherited:
            raise Closed("the watch or view belongs to the parent process: open a new one after the fork")
        if not self._finalizer.alive:
            raise Closed("the watch or view is closed")


class WatchHandle(FollowerHandle):
    def _take(self) -> Change | None:
        """Only the caller's thread removes a change, so an interrupted wait cannot lose one."""
        self._check_open()
        failure = self._follower.failure  # It is read first, because the changes before a failure are delivered.
        if not isinstance(failure, Closed):
            try:
                return self._follower.changes.popleft()
            except IndexError:
                pass
        if failure is not None:
            raise fresh(failure)
        return None

    def _wait(self, timeout: Duration | None) -> Work[None]:
        limit = optional_seconds("timeout", timeout)
        return lambda _: self._follower.wait_for_change(limit)


class ViewHandle(FollowerHandle, Mapping[str, Entry]):
    def __init__(self, runtime: Runtime, replica: Replica) -> None:
        super().__init__(runtime, replica.follower)
        self._replica = replica

    @property
    def revision(self) -> int:
        """The view has all changes up to this revision."""
        return self._replica.revision

    @property
    def age(self) -> float:
        """The view has every write that was acknowledged more than this many seconds ago. It is normally below 10."""
        return now() - self._replica.current_at

    @property
    def from_cache(self) -> bool:
        """Whether the entries are those of the cache file, because no node has answered yet."""
        return self._replica.from_cache

    def snapshot(self) -> Snapshot:
        """Returns a copy of all entries as of one revision, in key order."""
        return self._counted_snapshot()[1]

    def _counted_snapshot(self) -> tuple[int, Snapshot]:
        """Returns a snapshot, with the number of updates that it includes."""
        self._check_open()
        return self._replica.snapshot()

    def __getitem__(self, key: Data) -> Entry:
        with self._locked() as entries:
            return entries[key_text(key) if isinstance(key, bytes) else key]

    def __len__(self) -> int:
        with self._locked() as entries:
            return len(entries)

    def __iter__(self) -> Iterator[str]:
        return iter(self.snapshot())

    def items(self) -> ItemsView[str, Entry]:
        return self.snapshot().items()

    def values(self) -> ValuesView[Entry]:
        return self.snapshot().values()

    def _locked(self) -> AbstractContextManager[dict[str, Entry]]:
        self._check_open()
        return self._replica.locked()

    def _wait_for_update(self, seen: int) -> Work[None]:
        self._check_open()
        return lambda _: self._replica.wait_for_update(seen)

    def _wait(self, revision: int, timeout: Duration | None) -> Work[None]:
        self._check_open()
        limit = self._runtime.session.timeout if timeout is None else seconds("timeout", timeout)
        return lambda _: self._replica.wait(integer("revision", revision), limit)
