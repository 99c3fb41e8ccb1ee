"""Leases that are renewed in the background, and the locks and elections on top of them (libs/api/LEASES.md).

Each lock has a lease of its own. Revoking that lease releases the lock or leaves the queue, whatever became of
earlier requests. A contender joins the queue once, and then follows its head with kv.elect.observe: that tells it
when its turn has come, and when its key was deleted.
"""

import asyncio
import math
import os
import secrets
import socket
from collections.abc import Callable, Coroutine
from typing import Any

from ._clock import backoff, deadline_after, now, wait_until
from ._encoding import (
    Data,
    Duration,
    Json,
    duration_text,
    field,
    key_bytes,
    key_text,
    optional_seconds,
    seconds,
    value_bytes,
    value_field,
)
from ._errors import TEMPORARY, BadRequest, Error, LeaseLost, LeaseNotFound, LockLost, LockTimeout, Unavailable, fresh
from ._link import log
from ._model import Entry, parse_entry
from ._sender import FIRST_PATIENCE, Reply
from ._session import Session, StorePin
from ._txn import Condition, Held, Operation, Put, TxnResult, is_write, messages

# A holder relies on its lease for this part of the TTL. The rest allows for clock drift and for stopping the work.
TRUSTED_FRACTION = 0.95
# The duration of one kv.elect.observe. A request that is lost with a leader delays the news by about as long.
OBSERVE_WAIT = 2.0
# How long a cancelled waiter delays its caller in order to leave the queue.
LEAVE_WAIT = 1.0


class Hold:
    """A lease, and the lock that it holds or waits for if `name` is set. Any thread may call `problem`."""

    def __init__(self, session: Session, ttl: float, name: bytes | None, note: str | None) -> None:
        self.id = f"{secrets.randbelow(2**63 - 1) + 1:016x}"  # Chosen here, so that an unanswered grant can be revoked.
        self.ttl = ttl
        self.name = name
        self.fence = 0
        self.ended = asyncio.Event()
        self.on_end: Callable[[], None] | None = None
        self._session = session
        self._note = note
        self._pin = StorePin()
        self._renewed = math.inf  # When the last acknowledged renewal was sent.
        self._error: Error | None = None  # It is never reset: a hold that was reported lost stays lost.
        self._settled = asyncio.Event()  # The lock is held, or the hold has ended.
        self._tasks: list[asyncio.Task[None]] = []
        self._revocation: asyncio.Task[Error | None] | None = None
        session.adopt(self)

    @property
    def _deadline(self) -> float:
        return self._renewed + TRUSTED_FRACTION * self.ttl

    @property
    def cluster_uid(self) -> str | None:
        """The UID of the store that granted the lease, once a reply has told it."""
        return self._pin.uid

    def lost(self, reason: str) -> Error:
        if self.name is None:
            return LeaseLost(f"the lease {self.id} is no longer held: {reason}")
        return LockLost(f"the lock {key_text(self.name)!r} is no longer held: {reason}")

    def problem(self) -> Error | None:
        """Returns why the hold cannot be relied on. It reads the clock, since the client's thread may be stalled."""
        if self._error is None and now() >= self._deadline:
            link = self._session.link
            cause = f": {link.error}" if link.connection is None else ""
            self._error = self.lost(f"it was not renewed within its TTL of {self.ttl:g} s{cause}")
        return self._error and fresh(self._error)

    def end(self, reason: str, cause: Error | None = None) -> Error:
        """Stops renewing. The lease is revoked only by release, because the holder may still be working."""
        if self._error is None:
            self._error = self.lost(reason if cause is None else f"{reason}: {cause}")
            self._error.__cause__ = cause
        if not self.ended.is_set():
            self.ended.set()
            self._settled.set()
            for task in self._tasks:
                task.cancel()
            if self.on_end is not None:
                self.on_end()
        return fresh(self._error)

    def release(self) -> asyncio.Task[Error | None]:
        """Revokes the lease. The task's result is an error if that shows that the hold was lost before."""
        self.end("it was released")
        if self._revocation is None:
            self._revocation = self._session.spawn(self._revoke())
            self._session.resources.discard(self)
        return self._revocation

    def shut_down(self) -> None:
        self.end("the client was closed")
        self.release()

    async def _revoke(self, first: bool = True) -> Error | None:
        deadline = now() + min(self._session.timeout, max(self.ttl, LEAVE_WAIT))
        try:
            reply = await self._session.request(
                "kv.lease.revoke",
                {"id": self.id},
                write=True,
                note=self._note if self.fence else None,
                deadline=deadline,
            )
        except LeaseNotFound:
            if first and self._renewed == math.inf:  # This request may have overtaken the unanswered grant.
                return await self._revoke(first=False)
            # After the deadline, the lease may have expired while this request was retried, which is no loss.
            return self.lost("its lease was revoked") if now() < self._deadline else None
        except Error as error:
            if self._renewed != math.inf:
                log.warning("the lease %s was not revoked, and is left to expire: %s", self.id, error)
            return None
        return self.lost("its key was deleted") if self.fence and int(reply.json()["deleted"]) == 0 else None

    async def grant(self) -> None:
        sent = now()  # The reply to a later attempt may be that of the first.
        reply = await self._session.request(
            "kv.lease.grant", {"id": self.id, "ttl": duration_text(self.ttl)}, write=True
        )
        self._pin.matches(reply)
        if now() > sent + self.ttl / 3:
            sent = await self._renew(now() + self._session.timeout)
        self._renewed = sent
        self._start(self._keep_alive())

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        if self._error is not None:
            work.close()
            raise fresh(self._error)
        self._tasks.append(self._session.spawn(work))

    async def _request(self, subject: str, body: Json, **options: Any) -> Reply:
        reply = await self._session.request(subject, body, **options)
        if not self._pin.matches(reply):
            raise self.end("the store was restored from a backup or set up anew")
        return reply

    async def _renew(self, deadline: float) -> float:
        """Returns when the acknowledged renewal was sent."""
        patience = min(FIRST_PATIENCE, self.ttl / 10)
        while True:
            try:
                reply = await self._session.spare.race(
                    lambda sender: self._request(
                        "kv.lease.keepalive", {"ids": [self.id]}, patience=patience, deadline=deadline, sender=sender
                    )
                )
                error = reply.json()["leases"][0].get("error")
                if error is None:
                    return reply.sent
                if error == "lease_not_found":
                    raise self.end("its lease has expired or was revoked")
                raise Unavailable(f"the server cannot renew the lease: {error}")
            except TEMPORARY:
                if now() + patience >= deadline:
                    raise
            await asyncio.sleep(patience)

    async def _keep_alive(self) -> None:
        """Starts a renewal every third of the TTL, even if earlier ones are unanswered."""
        started = self._renewed
        async with asyncio.TaskGroup() as renewals:
            try:
                while not await wait_until(self.ended, started + self.ttl / 3) and self.problem() is None:
                    previous, started = started, now()
                    renewals.create_task(self._extend(previous, started))
            finally:
                self.end("its renewal has stopped")

    async def _extend(self, previous: float, started: float) -> None:
        """A renewal has to succeed before the previous one runs out, unless a later one does."""
        try:
            await self._renew(previous + TRUSTED_FRACTION * self.ttl)
            self._renewed = max(self._renewed, started)
        except Error as error:
            if self._renewed < started:
                self.end("renewing it failed", error)

    async def pause(self, deadline: float) -> None:
        """Keeps the lease until the deadline without joining a queue, and raises if the hold ends before."""
        await wait_until(self.ended, deadline)
        problem = self.problem()
        if problem is not None:
            raise problem

    async def join(self, name: bytes, value: bytes, deadline: float) -> bool:
        """Joins the queue, and returns whether the lock was acquired before the deadline."""
        body = field("name", name) | value_field(value) | {"lease": self.id}
        reply = (await self._request("kv.elect.campaign", body, write=True, note=self._note)).json()
        return await self._await_turn(name, int(reply["fence"]), reply["held"], deadline)

    async def take(self, name: bytes, value: bytes) -> bool:
        """Acquires the lock if it is free. Otherwise it writes nothing, so that it delays no other contender."""
        contender = Put(name + b"/" + self.id.encode(), value, lease=self.id)
        no_semaphore = field("lock", name + b"/slots") | {"fence": 0}
        body = {
            "if": [field("lock", name) | {"fence": 0}, no_semaphore],
            "then": messages([contender], Operation),
            "else": [{"txn": {"if": [no_semaphore]}}],
        }
        reply = (await self._request("kv.txn", body, write=True, note=self._note)).json()
        if reply["succeeded"]:
            return await self._await_turn(name, int(reply["revision"]), True, 0)
        if any(not result["txn"]["succeeded"] for result in reply.get("results", [])):
            raise BadRequest(
                f"{key_text(name)!r} is in use as a semaphore, so it cannot be a lock too: use another name"
            )
        return False

    async def _await_turn(self, name: bytes, fence: int, held: bool, deadline: float) -> bool:
        self.fence = fence
        self._start(self._follow_queue(name, fence if held else 0))
        acquired = held or await wait_until(self._settled, deadline)
        problem = self.problem()
        if problem is not None:
            raise problem
        return acquired

    async def _follow_queue(self, name: bytes, after: int) -> None:
        try:
            while True:
                reply, head = await observe(self._session, name, after)
                after = head.mod_revision if head else 0
                if not self._pin.matches(reply):
                    self.end("the store was restored from a backup or set up anew")
                    return
                if head is not None and head.create_revision == self.fence:
                    self._settled.set()
                elif int(reply.json()["revision"]) >= self.fence and (not head or head.create_revision > self.fence):
                    self.end("its key was deleted, or its lease has ended")
                    return
        except Error as error:
            self.end("observing it failed", error)
        finally:
            self.end("it is no longer observed")

    async def txn(self, txn: Json, note: str | None) -> TxnResult:
        """Runs either branch of a transaction only if the lock is held when the store applies it."""
        assert self.name is not None
        fence = messages([Held(self.name, self.fence)], Condition)
        # The nested transaction tells a lost lock from a failed condition.
        otherwise = [{"txn": {"if": fence, "then": txn["else"]}}] if txn["if"] else []
        body = {"if": fence + txn["if"], "then": txn["then"], "else": otherwise}
        reply = (await self._session.request("kv.txn", body, write=is_write(txn), note=note)).json()
        if reply["succeeded"] or reply.get("results_omitted"):  # The result for a lost lock is too small to omit.
            return TxnResult(reply)
        if not otherwise or not reply["results"][0]["txn"]["succeeded"]:
            raise self.end("the store refused a write with its fence")
        return TxnResult(reply | {"results": reply["results"][0]["txn"]["results"]})

    async def proclaim(self, value: Data, note: str | None) -> None:
        assert self.name is not None
        body = field("name", self.name) | value_field(value_bytes(value)) | {"lease": self.id, "fence": self.fence}
        try:
            await self._session.request("kv.elect.proclaim", body, write=True, note=note)
        except Error as error:
            if error.kind in ("not_held", "lease_not_found"):
                raise self.end("the store refused a write with its fence") from None
            raise


async def grant(session: Session, ttl: Duration) -> Hold:
    hold = Hold(session, seconds("ttl", ttl), None, None)
    try:
        await hold.grant()
    except BaseException:
        await asyncio.wait([hold.release()], timeout=LEAVE_WAIT)
        raise
    return hold


def lock_value(value: Data | None) -> Data:
    return os.fsencode(f"{socket.gethostname()} pid {os.getpid()}") if value is None else value


async def acquire(
    session: Session, name: Data, value: Data, ttl: Duration, timeout: Duration | None, note: str | None
) -> Hold:
    """Waits for a lock, through outages. A waiter that loses its place starts again at the end of the queue.

    A restored store may not know the holder, which can keep working until its lease would have expired. So when the
    cluster's UID has changed, the waiter lets one TTL pass before it queues again.
    """
    raw_name, raw_value = key_bytes(name), value_bytes(value)
    ttl, timeout = seconds("ttl", ttl), optional_seconds("timeout", timeout)
    deadline = deadline_after(timeout)
    if timeout == 0 and await leader(session, name) is not None:  # This read saves three writes.
        raise LockTimeout(f"the lock {key_text(raw_name)!r} is held")
    failures = 0
    cluster_uid: str | None = None
    while True:
        hold = Hold(session, ttl, raw_name, note)
        acquired = False
        try:
            await hold.grant()
            if cluster_uid not in (None, hold.cluster_uid):
                log.warning("the store was restored or set up anew: queueing for %r in %g s", key_text(raw_name), ttl)
                await hold.pause(min(now() + ttl, deadline))
                if now() >= deadline:
                    break
                cluster_uid = hold.cluster_uid
            acquired = await (
                hold.take(raw_name, raw_value) if timeout == 0 else hold.join(raw_name, raw_value, deadline)
            )
            if acquired:
                return hold
        except Error as error:
            place_lost = isinstance(error, LockLost | LeaseNotFound) or error.kind in ("not_held", "already_held")
            if not place_lost and (not session.link.is_outage(error) or now() >= deadline):
                raise
            if not session.closing:
                log.warning("still waiting for the lock %r: %s", key_text(raw_name), error)
        finally:
            if not acquired:
                await asyncio.wait([hold.release()], timeout=LEAVE_WAIT)
        if now() >= deadline:
            break
        cluster_uid = cluster_uid or hold.cluster_uid
        failures += 1
        await asyncio.sleep(0 if session.closing else backoff(failures, 1.0))
    raise LockTimeout(f"the lock {key_text(raw_name)!r} was not acquired within the timeout")


def _leader_in(reply: Reply) -> Entry | None:
    found = reply.json().get("leader")
    return None if found is None else parse_entry(found)


async def leader(session: Session, name: Data) -> Entry | None:
    return _leader_in(await session.request("kv.elect.leader", field("name", key_bytes(name))))


async def observe(session: Session, name: bytes, after: int) -> tuple[Reply, Entry | None]:
    """Returns the head of a queue once its mod revision differs from `after`, or after some seconds."""
    body = field("name", name) | {"after": after, "wait": duration_text(OBSERVE_WAIT)}
    while True:
        deadline = now() + OBSERVE_WAIT + session.timeout
        try:
            reply = await session.request("kv.elect.observe", body, wait=OBSERVE_WAIT, deadline=deadline, elastic=True)
            return reply, _leader_in(reply)
        except Error as error:
            if not session.link.is_outage(error):
                raise
            log.warning("changes of %r are delayed: %s", key_text(name), error)


async def next_leader(session: Session, name: Data, known: Entry | None) -> Entry | None:
    while True:
        _, head = await observe(session, key_bytes(name), known.mod_revision if known else 0)
        if head != known:
            return head
