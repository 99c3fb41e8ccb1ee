"""The asyncio API. It mirrors the blocking API, and shares its results, conditions and exceptions.

The client's own connection is not on the caller's event loop, so leases are renewed while that loop is blocked.
"""

import asyncio
import contextlib
import itertools
import os
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterable
from contextlib import AbstractAsyncContextManager
from functools import partial
from types import TracebackType
from typing import Any, Self, Unpack

from nats.aio.client import Client as Nats

from . import _hold, _iterators, _store
from ._clock import backoff
from ._encoding import Data, Duration, value_bytes
from ._errors import Closed, CompareFailed, Error
from ._handles import (
    HoldHandle,
    LeaseHandle,
    LockHandle,
    RegistrationHandle,
    ViewHandle,
    WatchHandle,
    open_view,
    open_watch,
    report_loss,
)
from ._model import Change, Entry, Listing, Snapshot
from ._options import DEFAULT_SERVERS, Options, Settings
from ._pages import open_cursor, read_listing
from ._register import register
from ._runtime import Runtime, Runtimes, Work
from ._session import Session
from ._store import Unset
from ._txn import Add, Condition, Delete, LeaseRef, Operation, Put, TxnResult, txn_message

__all__ = [
    "Client",
    "Leadership",
    "Lease",
    "Lock",
    "Opening",
    "OpeningWatch",
    "Registration",
    "View",
    "Watch",
    "connect",
]


class Opening[C: AbstractAsyncContextManager[Any, None]](Coroutine[Any, Any, C]):
    """A coroutine that opens something, such as a lock. Use it with `async with`, await it, or run it as a task."""

    def __init__(self, opening: Coroutine[Any, Any, C]) -> None:
        self._opening = opening

    def __await__(self) -> Generator[Any, None, C]:
        return self._opening.__await__()

    def send(self, value: Any, /) -> Any:
        return self._opening.send(value)

    def throw(self, *exception: Any) -> Any:
        return self._opening.throw(*exception)

    def close(self) -> None:
        self._opening.close()

    async def __aenter__(self) -> C:
        self._opened = await self._opening
        await self._opened.__aenter__()
        return self._opened

    async def __aexit__(
        self, kind: type[BaseException] | None, raised: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._opened.__aexit__(kind, raised, traceback)


class _Hold(HoldHandle):
    """A loss cancels the body of `async with`, and the block then raises the loss instead of the cancellation."""

    _body: asyncio.Task[Any] | None = None
    _cancelled_body = False

    async def release(self) -> None:
        """Gives it up. Raises LockLost, or LeaseLost for a lease, if it was lost before. Later calls do nothing."""
        work = self._begin_release()
        if work is not None:
            with contextlib.suppress(Closed):  # Closing the client completes the release.
                loss = await self._runtime.run_async(work)
                if loss is not None:
                    raise loss

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or released, and returns True. Returns False if the timeout passes first."""
        with contextlib.suppress(Closed):
            await self._runtime.run_async(self._wait_lost(timeout))
        return not self.held

    async def __aenter__(self) -> Self:
        task = asyncio.current_task()
        if task is None or self._body is not None:
            raise RuntimeError("a lock or lease can be entered by one task, and only once")
        self._hold.on_end = partial(self._on_end, task.get_loop())  # It is set first, so that no loss is missed.
        if not self.held:
            await self.release()
            self.check()
        self._body = task
        self._earlier_cancellations = task.cancelling()
        return self

    def _on_end(self, loop: asyncio.AbstractEventLoop) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed, so the body is not running.
            loop.call_soon_threadsafe(self._cancel_body)

    def _cancel_body(self) -> None:
        if self._body is not None and not self._released:
            self._cancelled_body = self._body.cancel()

    async def __aexit__(self, kind: object, raised: BaseException | None, traceback: object) -> None:
        task, self._body = self._body, None
        if task is not None and self._cancelled_body:
            cancelled_by_others = task.uncancel() > self._earlier_cancellations
            if isinstance(raised, asyncio.CancelledError) and not cancelled_by_others:
                await self.release()
                self.check()  # The body may have called release itself while it was cancelled.
        try:
            await self.release()
        except Error as loss:
            report_loss(loss, raised)


class Lease(_Hold, LeaseHandle):
    """A lease that is renewed in the background. Releasing it deletes its keys."""


class Lock(_Hold, LockHandle):
    """A lock that was acquired. Its writes are fenced: the store applies them only while the lock is held."""

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: Duration | None = None,
        lease: LeaseRef | None = None,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> int:
        """Writes a key and returns the revision, or raises LockLost. The conditions are those of the client's `put`."""
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        write = self._write(key, Put(key, value, ttl=ttl, lease=lease), expected, note)
        return (await self._runtime.run_async(write)).revision

    async def delete(
        self,
        key: Data,
        *,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> bool:
        """Deletes a key and returns whether it existed, or raises LockLost. The conditions are those of `put`."""
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        return bool((await self._runtime.run_async(self._write(key, Delete(key), expected, note))).results[0])

    async def txn(
        self,
        *,
        when: Iterable[Condition] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        note: str | None = None,
    ) -> TxnResult:
        """Runs a transaction, or raises LockLost and runs neither branch."""
        return await self._runtime.run_async(self._txn(when, then, otherwise, note))


class Leadership(Lock):
    """An election that was won. It is a lock whose value others can read and observe."""

    async def proclaim(self, value: Data, *, note: str | None = None) -> None:
        """Changes the leader's value, or raises LockLost."""
        self.check()
        await self._runtime.run_async(lambda _: self._hold.proclaim(value, note))


class Registration(RegistrationHandle):
    """A key that is kept in the store for as long as this process lives."""

    async def release(self) -> None:
        """Deletes the key, unless another client has overwritten it. Later calls do nothing."""
        with contextlib.suppress(Closed):  # Closing the client completes the release.
            await self._runtime.run_async(self._begin_release())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.release()


class Watch(WatchHandle):
    """An asynchronous iterator of changes. It ends when it or its client is closed, or raises why it cannot go on."""

    async def next(self, timeout: Duration | None = None) -> Change | None:
        """Returns the next change, or None if there is none within the timeout."""
        while True:
            change = self._take()
            if change is not None:
                return change
            await self._runtime.run_async(self._wait(timeout))
            if timeout is not None:
                return self._take()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change:
        try:
            change = await self.next()
        except Closed:
            if self._runtime.inherited:
                raise
            raise StopAsyncIteration from None
        assert change is not None
        return change

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()


class OpeningWatch(Opening[Watch]):
    """The result of `Client.watch`, which `async for` also accepts directly."""

    async def __aiter__(self) -> AsyncIterator[Change]:
        async with self as watch:
            async for change in watch:
                yield change


class View(ViewHandle):
    """A local copy of the keys with a prefix, as a read-only mapping that follows the store."""

    async def wait(self, revision: int, timeout: Duration | None = None) -> None:
        """Waits until the view has reached a revision, or raises Timeout. The default is the client's timeout."""
        await self._runtime.run_async(self._wait(revision, timeout))

    def snapshots(self) -> AsyncIterator[Snapshot]:
        """Yields the current snapshot, and then the newest one after each change. A slow consumer skips some.

        It ends when the view or its client is closed, and raises if the view cannot continue.
        """
        return _iterators.snapshots(self)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()


class Client:
    """A connection to a cluster, from `connect`. Tasks, event loops and forked processes can share it."""

    def __init__(self, settings: Settings) -> None:
        self._runtimes = Runtimes(settings)

    @property
    def _session(self) -> Session:
        """Calls that only send requests run in the caller's task. That saves a task in the client's thread."""
        return self._runtimes.current().session

    async def _open[T, C: AbstractAsyncContextManager[Any, None]](
        self, handle: Callable[[Runtime, T], C], work: Callable[[Runtime], Work[T]]
    ) -> C:
        runtime = self._runtimes.current()
        return handle(runtime, await runtime.run_async(work(runtime), opens=True))

    async def get(self, key: Data, *, revision: int | None = None) -> Entry | None:
        """Returns a key, now or at an earlier revision. Returns None if the key does not exist."""
        return await _store.get(self._session, key, revision)

    async def time_left(self, key: Data) -> float | None:
        """Returns the seconds until a key expires: `math.inf` without a TTL or lease, and None for a missing key."""
        return await _store.time_left(self._session, key)

    async def list(
        self,
        prefix: Data,
        *,
        after: Data | None = None,
        limit: int | None = None,
        revision: int | None = None,
        keys_only: bool = False,
        folders: bool = False,
    ) -> Listing:
        """Returns the keys that start with a prefix and sort after `after`, all as of one revision.

        With `folders`, the keys with a further slash are replaced by one entry for each of their folders.
        """
        return await read_listing(self._session, open_cursor(prefix, after, limit, revision, keys_only, folders))

    def scan(
        self,
        prefix: Data,
        *,
        after: Data | None = None,
        revision: int | None = None,
        keys_only: bool = False,
        folders: bool = False,
    ) -> AsyncIterator[Entry]:
        """Yields the entries of `list`, with one page in memory. Raises Compacted if their revision is compacted."""
        return _iterators.scan(lambda: self._session, open_cursor(prefix, after, None, revision, keys_only, folders))

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: Duration | None = None,
        lease: LeaseRef | None = None,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> int:
        """Writes a key, and returns the revision.

        With `if_revision`, raises CompareFailed unless that is the key's mod revision, or 0 for a missing key.
        `if_unchanged` does the same with the result of `get`: the entry, or None for a missing key.
        """
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        return await _store.put(self._session, key, value, ttl, lease, expected, note)

    async def add(
        self,
        key: Data,
        amount: int = 1,
        bound: int | None = None,
        *,
        ttl: Duration | None = None,
        renew: bool = False,
        lease: LeaseRef | None = None,
        note: str | None = None,
    ) -> int:
        """Adds to a key's value, a decimal integer, and returns the sum. A missing key counts as 0.

        Raises CompareFailed if a negative amount would take the sum below `bound`, or a positive one above it.
        The key expires when it would have without the addition: `ttl` applies only to a key with no TTL or lease,
        unless `renew` starts it again. Before cluster version 11, each addition does that.
        """
        return await _store.add(self._session, Add(key, amount, bound, ttl=ttl, renew=renew, lease=lease), note)

    async def update(
        self,
        key: Data,
        function: Callable[[bytes | None], Data],
        *,
        ttl: Duration | None = None,
        lease: LeaseRef | None = None,
        note: str | None = None,
    ) -> bytes:
        """Replaces a value by `function(value)` atomically, and returns the new value.

        The function gets None for a missing key. It is called again if another client writes the key meanwhile.
        """
        conflicts = itertools.count()
        while True:
            old = await self.get(key)
            value = value_bytes(function(old.value if old else None))
            try:
                await self.put(key, value, ttl=ttl, lease=lease, if_unchanged=old, note=note)
                return value
            except CompareFailed:
                await asyncio.sleep(backoff(next(conflicts), 0.5) / 10)

    async def delete(
        self,
        key: Data,
        *,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> bool:
        """Deletes a key, and returns whether it existed. It takes the conditions of `put`."""
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        return await _store.delete(self._session, key, expected, note)

    async def delete_prefix(self, prefix: Data, *, note: str | None = None) -> int:
        """Deletes all keys that start with a prefix, which must not be empty. Returns their number."""
        return await _store.delete_prefix(self._session, prefix, note)

    async def txn(
        self,
        *,
        when: Iterable[Condition] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        note: str | None = None,
    ) -> TxnResult:
        """Runs `then` if all conditions hold, and `otherwise` if not, atomically."""
        message = txn_message(when, then, otherwise)
        return await _store.txn(self._session, message, note)

    def watch(
        self, prefix: Data, *, exact: bool = False, initial: bool = False, after: int | None = None
    ) -> OpeningWatch:
        """Follows the keys that start with a prefix, or with `exact` one key, from now or after a revision.

        With `initial`, the first change is a reset with all keys, and another reset replaces changes that are no
        longer available. Without it, the watch raises Compacted then.
        """
        return OpeningWatch(self._open(Watch, lambda runtime: open_watch(runtime, prefix, exact, initial, after)))

    def view(self, prefix: Data, *, cache_file: str | os.PathLike[str] | None = None) -> Opening[View]:
        """Returns a local copy of the keys that start with a prefix.

        With `cache_file`, the view keeps its keys in that file too, and opens from it if no node answers.
        """
        return Opening(self._open(View, lambda runtime: open_view(runtime, prefix, cache_file)))

    def lease(self, *, ttl: Duration = 10) -> Opening[Lease]:
        """Grants a lease, and renews it until it is released."""
        return Opening(self._open(Lease, lambda _: partial(_hold.grant, ttl=ttl)))

    def register(self, key: Data, value: Data, *, ttl: Duration = 10, note: str | None = None) -> Opening[Registration]:
        """Writes a key with a lease, and writes it again whenever it is lost, until the registration is released."""
        work = partial(register, key=key, value=value, ttl=ttl, note=note)
        return Opening(self._open(Registration, lambda _: work))

    def lock(
        self,
        name: Data,
        *,
        value: Data | None = None,
        ttl: Duration = 10,
        timeout: Duration | None = None,
        note: str | None = None,
    ) -> Opening[Lock]:
        """Waits for a lock, and renews it until it is released. Raises LockTimeout after `timeout`.

        A timeout of 0 takes a free lock, and never queues. The default `value` names this host and process.
        """
        work = partial(_hold.acquire, name=name, value=_hold.lock_value(value), ttl=ttl, timeout=timeout, note=note)
        return Opening(self._open(Lock, lambda _: work))

    def campaign(
        self, name: Data, value: Data, *, ttl: Duration = 10, timeout: Duration | None = None, note: str | None = None
    ) -> Opening[Leadership]:
        """Waits to become the leader of an election, like `lock`, and publishes a value."""
        work = partial(_hold.acquire, name=name, value=value, ttl=ttl, timeout=timeout, note=note)
        return Opening(self._open(Leadership, lambda _: work))

    async def leader(self, name: Data) -> Entry | None:
        """Returns the entry of an election's leader, whose create revision is its fence, or None."""
        return await _hold.leader(self._session, name)

    def observe(self, name: Data) -> AsyncIterator[Entry | None]:
        """Yields the leader now, and the newest one after each change, until the client is closed."""
        return _iterators.observe(lambda: self._session, name)

    async def close(self) -> None:
        """Releases all locks and leases, ends all watches, and stops the client's thread."""
        runtime = self._runtimes.detach()
        if runtime is not None:
            await runtime.close_async()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


def connect(servers: str | Iterable[str] | Nats = DEFAULT_SERVERS, **options: Unpack[Options]) -> Opening[Client]:
    """Connects to one of the servers, given as a list of URLs or separated by commas. See `kvorum.Options`.

    Given a connection of nats-py instead, the client uses that, and never closes or reconfigures it. Call this on the
    connection's event loop. Leases are then renewed only while that loop runs.
    """
    return Opening(_connect(Settings(servers, options)))


async def _connect(settings: Settings) -> Client:
    settings.application_loops[os.getpid()] = asyncio.get_running_loop()
    client = Client(settings)
    try:
        await client._runtimes.current().run_async(Session.connected)
    except BaseException:
        await client.close()
        raise
    return client
