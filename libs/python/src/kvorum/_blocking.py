"""The blocking API. kvorum.aio mirrors it, and a test compares their signatures."""

import contextlib
import itertools
import os
import time
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import Self, Unpack

from nats.aio.client import Client as Nats

from . import _hold, _store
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
from ._model import Change, Entry, Listing, Snapshot, parse_entry
from ._options import DEFAULT_SERVERS, Options, Settings
from ._pages import open_cursor, read_listing
from ._register import register
from ._runtime import Runtimes, Work
from ._session import Session
from ._store import Unset
from ._txn import Add, Condition, Delete, LeaseRef, Operation, Put, TxnResult, txn_message


class _Hold(HoldHandle):
    def release(self) -> None:
        """Gives it up. Raises LockLost, or LeaseLost for a lease, if it was lost before. Later calls do nothing."""
        work = self._begin_release()
        if work is not None:
            with contextlib.suppress(Closed):  # Closing the client completes the release.
                loss = self._runtime.run(work)
                if loss is not None:
                    raise loss

    def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or released, and returns True. Returns False if the timeout passes first."""
        with contextlib.suppress(Closed):
            self._runtime.run(self._wait_lost(timeout))
        return not self.held

    def __enter__(self) -> Self:
        if not self.held:
            self.release()
            self.check()
        return self

    def __exit__(self, kind: object, raised: BaseException | None, traceback: object) -> None:
        try:
            self.release()
        except Error as loss:
            report_loss(loss, raised)


class Lease(_Hold, LeaseHandle):
    """A lease that is renewed in the background. Releasing it deletes its keys."""


class Lock(_Hold, LockHandle):
    """A lock that was acquired. Its writes are fenced: the store applies them only while the lock is held."""

    def put(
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
        return self._runtime.run(write).revision

    def delete(
        self,
        key: Data,
        *,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> bool:
        """Deletes a key and returns whether it existed, or raises LockLost. The conditions are those of `put`."""
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        return bool(self._runtime.run(self._write(key, Delete(key), expected, note)).results[0])

    def txn(
        self,
        *,
        when: Iterable[Condition] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        note: str | None = None,
    ) -> TxnResult:
        """Runs a transaction, or raises LockLost and runs neither branch."""
        return self._runtime.run(self._txn(when, then, otherwise, note))


class Leadership(Lock):
    """An election that was won. It is a lock whose value others can read and observe."""

    def proclaim(self, value: Data, *, note: str | None = None) -> None:
        """Changes the leader's value, or raises LockLost."""
        self.check()
        self._runtime.run(lambda _: self._hold.proclaim(value, note))


class Registration(RegistrationHandle):
    """A key that is kept in the store for as long as this process lives."""

    def release(self) -> None:
        """Deletes the key, unless another client has overwritten it. Later calls do nothing."""
        with contextlib.suppress(Closed):  # Closing the client completes the release.
            self._runtime.run(self._begin_release())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.release()


class Watch(WatchHandle):
    """An iterator of changes. It ends when it or its client is closed, and raises if it cannot continue."""

    def next(self, timeout: Duration | None = None) -> Change | None:
        """Returns the next change, or None if there is none within the timeout."""
        while True:
            change = self._take()
            if change is not None:
                return change
            self._runtime.run(self._wait(timeout))
            if timeout is not None:
                return self._take()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Change:
        try:
            change = self.next()
        except Closed:
            if self._runtime.inherited:
                raise
            raise StopIteration from None
        assert change is not None
        return change

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class View(ViewHandle):
    """A local copy of the keys with a prefix, as a read-only mapping that follows the store."""

    def wait(self, revision: int, timeout: Duration | None = None) -> None:
        """Waits until the view has reached a revision, or raises Timeout. The default is the client's timeout."""
        self._runtime.run(self._wait(revision, timeout))

    def snapshots(self) -> Iterator[Snapshot]:
        """Yields the current snapshot, and then the newest one after each change. A slow consumer skips some.

        It ends when the view or its client is closed, and raises if the view cannot continue.
        """
        try:
            while True:
                seen, snapshot = self._counted_snapshot()
                yield snapshot
                self._runtime.run(self._wait_for_update(seen))
        except Closed:
            if self._runtime.inherited:
                raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class Client:
    """A connection to a cluster, from `connect`. Threads and forked processes can share it."""

    def __init__(self, settings: Settings) -> None:
        self._runtimes = Runtimes(settings)

    def _run[T](self, work: Work[T]) -> T:
        return self._runtimes.current().run(work)

    def get(self, key: Data, *, revision: int | None = None) -> Entry | None:
        """Returns a key, now or at an earlier revision. Returns None if the key does not exist."""
        return self._run(lambda session: _store.get(session, key, revision))

    def time_left(self, key: Data) -> float | None:
        """Returns the seconds until a key expires: `math.inf` without a TTL or lease, and None for a missing key."""
        return self._run(lambda session: _store.time_left(session, key))

    def list(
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
        cursor = open_cursor(prefix, after, limit, revision, keys_only, folders)
        return self._run(lambda session: read_listing(session, cursor))

    def scan(
        self,
        prefix: Data,
        *,
        after: Data | None = None,
        revision: int | None = None,
        keys_only: bool = False,
        folders: bool = False,
    ) -> Iterator[Entry]:
        """Yields the entries of `list`, with one page in memory. Raises Compacted if their revision is compacted."""
        cursor = open_cursor(prefix, after, None, revision, keys_only, folders)
        while not cursor.done:
            for kv in self._run(cursor.read_page):
                yield parse_entry(kv)

    def put(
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
        return self._run(lambda session: _store.put(session, key, value, ttl, lease, expected, note))

    def add(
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
        operation = Add(key, amount, bound, ttl=ttl, renew=renew, lease=lease)
        return self._run(lambda session: _store.add(session, operation, note))

    def update(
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
            old = self.get(key)
            value = value_bytes(function(old.value if old else None))
            try:
                self.put(key, value, ttl=ttl, lease=lease, if_unchanged=old, note=note)
                return value
            except CompareFailed:
                time.sleep(backoff(next(conflicts), 0.5) / 10)

    def delete(
        self,
        key: Data,
        *,
        if_revision: int | None = None,
        if_unchanged: Entry | Unset | None = Unset.UNSET,
        note: str | None = None,
    ) -> bool:
        """Deletes a key, and returns whether it existed. It takes the conditions of `put`."""
        expected = _store.expected_revision(key, if_revision, if_unchanged)
        return self._run(lambda session: _store.delete(session, key, expected, note))

    def delete_prefix(self, prefix: Data, *, note: str | None = None) -> int:
        """Deletes all keys that start with a prefix, which must not be empty. Returns their number."""
        return self._run(lambda session: _store.delete_prefix(session, prefix, note))

    def txn(
        self,
        *,
        when: Iterable[Condition] = (),
        then: Iterable[Operation] = (),
        otherwise: Iterable[Operation] = (),
        note: str | None = None,
    ) -> TxnResult:
        """Runs `then` if all conditions hold, and `otherwise` if not, atomically."""
        message = txn_message(when, then, otherwise)
        return self._run(lambda session: _store.txn(session, message, note))

    def watch(self, prefix: Data, *, exact: bool = False, initial: bool = False, after: int | None = None) -> Watch:
        """Follows the keys that start with a prefix, or with `exact` one key, from now or after a revision.

        With `initial`, the first change is a reset with all keys, and another reset replaces changes that are no
        longer available. Without it, the watch raises Compacted then.
        """
        runtime = self._runtimes.current()
        return Watch(runtime, runtime.run(open_watch(runtime, prefix, exact, initial, after), opens=True))

    def view(self, prefix: Data, *, cache_file: str | os.PathLike[str] | None = None) -> View:
        """Returns a local copy of the keys that start with a prefix.

        With `cache_file`, the view keeps its keys in that file too, and opens from it if no node answers.
        """
        runtime = self._runtimes.current()
        return View(runtime, runtime.run(open_view(runtime, prefix, cache_file), opens=True))

    def lease(self, *, ttl: Duration = 10) -> Lease:
        """Grants a lease, and renews it until it is released."""
        runtime = self._runtimes.current()
        return Lease(runtime, runtime.run(lambda session: _hold.grant(session, ttl), opens=True))

    def register(self, key: Data, value: Data, *, ttl: Duration = 10, note: str | None = None) -> Registration:
        """Writes a key with a lease, and writes it again whenever it is lost, until the registration is released."""
        work = partial(register, key=key, value=value, ttl=ttl, note=note)
        runtime = self._runtimes.current()
        return Registration(runtime, runtime.run(work, opens=True))

    def lock(
        self,
        name: Data,
        *,
        value: Data | None = None,
        ttl: Duration = 10,
        timeout: Duration | None = None,
        note: str | None = None,
    ) -> Lock:
        """Waits for a lock, and renews it until it is released. Raises LockTimeout after `timeout`.

        A timeout of 0 takes a free lock, and never queues. The default `value` names this host and process.
        """
        runtime = self._runtimes.current()
        work = partial(_hold.acquire, name=name, value=_hold.lock_value(value), ttl=ttl, timeout=timeout, note=note)
        return Lock(runtime, runtime.run(work, opens=True))

    def campaign(
        self, name: Data, value: Data, *, ttl: Duration = 10, timeout: Duration | None = None, note: str | None = None
    ) -> Leadership:
        """Waits to become the leader of an election, like `lock`, and publishes a value."""
        runtime = self._runtimes.current()
        work = partial(_hold.acquire, name=name, value=value, ttl=ttl, timeout=timeout, note=note)
        return Leadership(runtime, runtime.run(work, opens=True))

    def leader(self, name: Data) -> Entry | None:
        """Returns the entry of an election's leader, whose create revision is its fence, or None."""
        return self._run(lambda session: _hold.leader(session, name))

    def observe(self, name: Data) -> Iterator[Entry | None]:
        """Yields the leader now, and the newest one after each change, until the client is closed."""
        leader = self.leader(name)
        while True:
            yield leader
            try:
                leader = self._run(partial(_hold.next_leader, name=name, known=leader))
            except Closed:
                return

    def close(self) -> None:
        """Releases all locks and leases, ends all watches, and stops the client's thread."""
        runtime = self._runtimes.detach()
        if runtime is not None:
            runtime.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


def connect(servers: str | Iterable[str] = DEFAULT_SERVERS, **options: Unpack[Options]) -> Client:
    """Connects to one of the servers, given as a list of URLs or separated by commas. See `Options`."""
    if isinstance(servers, Nats):
        raise TypeError("a connection of nats-py needs the asyncio API: use kvorum.aio.connect")
    client = Client(Settings(servers, options))
    try:
        client._run(Session.connected)
    except BaseException:
        client.close()
        raise
    return client
