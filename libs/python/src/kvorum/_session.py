"""Requests, which are repeated until they are answered, and the lifetime of what a client runs in the background."""

import asyncio
import itertools
import json
import secrets
import weakref
from collections.abc import Coroutine
from typing import Any, NamedTuple, Protocol, TypeVar
from urllib.parse import quote

from nats.aio.client import Client as Nats
from nats.aio.msg import Msg

from ._clock import LONGEST_SLEEP, backoff, now, wait_until
from ._encoding import Json, duration_text, parse_duration, value_bytes
from ._errors import TEMPORARY, Closed, Error, Overloaded, Timeout, TooLarge, Unavailable, fresh, from_reply
from ._link import Link
from ._options import Settings

T = TypeVar("T")

# An unanswered request is sent again after this time, which doubles up to the longest.
FIRST_PATIENCE = 0.5
LONGEST_PATIENCE = 4.0
# The patience for a request whose reply may be large or slow.
SLOW_PATIENCE = 2.0
# At most this many calls are in flight. Further ones wait, so that retries cannot multiply a large burst.
WINDOW = 256
# A node replies within this time unless the request names another.
NODE_TIMEOUT = 4.0
# A node's own limit for a message. Only a lower limit, that of a hub, needs to be sent with requests.
NODE_MAX_PAYLOAD = 8 << 20

# All attempts of a write get the same of these errors, because the store remembers it or the request is invalid.
# Any other error says nothing about an attempt that is still unanswered.
_FINAL_KINDS = frozenset(
    {"compare_failed", "lease_not_found", "not_held", "already_held", "lease_exists"}
    | {"bad_request", "bad_key", "duplicate_key", "too_large", "too_many_ops"}
)


class Reply(NamedTuple):
    data: bytes
    headers: dict[str, str]
    sent: float  # When the attempt that got this reply was sent.

    def json(self) -> Json:
        message: Json = json.loads(self.data)
        return message


class StorePin:
    """Remembers which store some replies came from. Revisions and fences mean nothing in a restored store."""

    def __init__(self) -> None:
        self.uid: str | None = None

    def matches(self, reply: Reply) -> bool:
        uid = reply.headers.get("Kv-Cluster-Uid", self.uid)
        if uid == "none":
            if self.uid is not None:
                raise Unavailable("the server does not know its store yet")
            return True
        self.uid = self.uid or uid
        return uid == self.uid


class Resource(Protocol):
    def shut_down(self) -> None: ...


class _Call:
    """The attempts of one request. A late reply to any of them is accepted."""

    __slots__ = ("cause", "replies", "unanswered", "unknown", "waiter")

    def __init__(self) -> None:
        self.unanswered: dict[str, float] = {}  # The time of sending, by reply subject.
        self.replies: list[Msg] = []
        self.unknown = False  # An attempt was answered, but with an unknown outcome.
        self.cause: Error | None = None  # The last temporary error.
        self.waiter: asyncio.Future[None] | None = None

    @property
    def in_doubt(self) -> bool:
        return self.unknown or bool(self.unanswered)

    def wake(self) -> None:
        if self.waiter is not None and not self.waiter.done():
            self.waiter.set_result(None)


class Session:
    """The state of a client in one process. Only the client's thread uses it."""

    def __init__(self, settings: Settings) -> None:
        self.timeout = settings.timeout
        self.link = Link(settings, self._on_reply, self._on_connect)
        self.closing = False
        self.resources: weakref.WeakSet[Resource] = weakref.WeakSet()
        self.on_connect: set[asyncio.Event] = set()
        self._closed = False
        self._prefix = settings.subject_prefix
        self._calls: set[_Call] = set()
        self._attempts: dict[str, _Call] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self._window = asyncio.Semaphore(WINDOW)
        self._numbers = itertools.count()
        self._id_prefix = secrets.token_urlsafe(16)

    async def connected(self) -> None:
        """Waits for the first connection. If that broke at once, it is replaced like any later one."""
        settled = await wait_until(self.link.settled, now() + self.timeout)
        if self.link.connection is None and not (settled and isinstance(self.link.error, TEMPORARY)):
            raise fresh(self.link.error)

    def spawn(self, coroutine: Coroutine[Any, Any, T]) -> "asyncio.Task[T]":
        """Starts a task that close waits for. It must end by itself, or when its resource is shut down."""
        task = asyncio.create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def adopt(self, resource: Resource) -> None:
        if self.closing:
            raise Closed("the client is closed")
        self.resources.add(resource)

    async def close(self) -> None:
        self.closing = True
        for resource in list(self.resources):
            resource.shut_down()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=self.timeout)
        self._closed = True
        for call in self._calls:
            call.wake()
        await self.link.close()

    async def request(
        self,
        subject: str,
        body: bytes | Json,
        headers: dict[str, str] | None = None,
        *,
        write: bool = False,
        note: str | None = None,
        patience: float = FIRST_PATIENCE,
        deadline: float | None = None,
    ) -> Reply:
        """Sends a request until it is answered. A write takes effect once, because its attempts have one id.

        A request with its own deadline bypasses the window: a lease must be renewed however busy the client is.
        """
        headers = headers or {}
        if isinstance(body, dict):
            body = json.dumps(body, ensure_ascii=False, separators=(",", ":")).encode()
        if write:
            headers["Nats-Msg-Id"] = f"{self._id_prefix}{next(self._numbers)}"
        if write and note:
            headers["Kv-Note"] = quote(value_bytes(note))
        windowed = deadline is None
        if deadline is None:
            deadline = now() + self.timeout
            await self._enter_window()
        call = _Call()
        self._calls.add(call)
        try:
            return await self._repeat(call, self._prefix + subject, body, headers, patience + len(body) / 1e6, deadline)
        except Error as error:
            error.maybe_applied = write and call.in_doubt and error.kind not in _FINAL_KINDS
            if error.maybe_applied:
                error.args = (f"{error}; the write may have been applied",)
            raise
        finally:
            self._calls.remove(call)
            for inbox in call.unanswered:
                self._attempts.pop(inbox, None)
            if windowed:
                self._window.release()

    async def _enter_window(self) -> None:
        if not self._window.locked():
            await self._window.acquire()
            return
        try:
            async with asyncio.timeout(self.timeout):
                await self._window.acquire()
        except TimeoutError:
            raise Overloaded(f"the request was not sent: {WINDOW} others of this client are unanswered") from None

    async def _repeat(
        self, call: _Call, subject: str, body: bytes, headers: dict[str, str], patience: float, deadline: float
    ) -> Reply:
        loop = asyncio.get_running_loop()
        used: Nats | None = None  # The connection of the latest attempt.
        latest = ""  # Its reply subject.
        due = 0.0  # When to send the next attempt.
        failures = 0
        while True:
            while call.replies:
                message = call.replies.pop(0)
                reply = Reply(message.data, message.headers or {}, call.unanswered.pop(message.subject))
                error = _error_in(reply, subject)
                if error is None:
                    return reply
                call.unknown = call.unknown or error.maybe_applied
                if not isinstance(error, TEMPORARY):
                    raise error
                call.cause = error
                failures += 1
                if message.subject == latest:
                    pause = backoff(failures, min(patience, 1.0))
                    due = now() + max(pause, parse_duration(reply.headers.get("Kv-Retry-After", "")))
            if self._closed:
                raise Closed("the client is closed")
            moment = now()
            connection = self.link.connection
            if connection is used and latest in call.unanswered and moment >= min(due, deadline):
                self.link.suspect()
                patience = max(patience, min(2 * patience, LONGEST_PATIENCE))
            if moment >= deadline:
                raise self._expired(call, subject)
            if connection is not None and (connection is not used or moment >= due):
                if headers or patience >= SLOW_PATIENCE or deadline - moment < NODE_TIMEOUT:  # Headers cost time.
                    headers["Request-Timeout"] = duration_text(min(deadline - moment, 60))
                used, due = connection, moment + patience
                latest = await self._send(call, connection, subject, body, headers)
            wake_at = deadline if connection is None else min(due, deadline)
            call.waiter = loop.create_future()
            timer = loop.call_later(min(wake_at - moment, LONGEST_SLEEP), call.wake)
            try:
                await call.waiter
            finally:
                timer.cancel()

    async def _send(self, call: _Call, connection: Nats, subject: str, body: bytes, headers: dict[str, str]) -> str:
        limit = connection.max_payload
        if limit < NODE_MAX_PAYLOAD:
            headers["Reply-Max-Bytes"] = str(limit)
        # nats-py does not count the headers, and the server closes the connection for a message above its limit.
        size = len(body) + len("NATS/1.0\r\n\r\n") + sum(map(len, (*headers, *headers.values()))) + 4 * len(headers)
        if size > limit:
            raise TooLarge(f"the request has {size} bytes; the server accepts messages of {limit}")
        inbox = f"{self.link.inbox}{next(self._numbers)}"
        call.unanswered[inbox] = now()
        self._attempts[inbox] = call
        await connection.publish(subject, body, inbox, headers or None)
        return inbox

    def _expired(self, call: _Call, subject: str) -> Error:
        cause = self.link.error if self.link.connection is None else call.cause
        if cause is not None and not (call.in_doubt and isinstance(cause, TEMPORARY)):
            return fresh(cause)
        reason = cause or self.link.refusal
        return Timeout(f"no reply to {subject}" + (f" (last known cause: {reason})" if reason else ""))

    async def _on_reply(self, message: Msg) -> None:
        call = self._attempts.pop(message.subject, None)
        if call is not None:
            call.replies.append(message)
            call.wake()

    def _on_connect(self) -> None:
        for call in self._calls:
            call.wake()
        for event in self.on_connect:
            event.set()


def _error_in(reply: Reply, subject: str) -> Error | None:
    kind = reply.headers.get("Kv-Error")
    if kind is not None:
        return from_reply(kind, reply.json())
    if reply.headers.get("Status") != "503":
        return None
    if subject.endswith(("kv.sync", "kv.history")):
        return Unavailable(f"nothing answers {subject}: check that the watch fan-out, kvorum-watch, is running")
    return Unavailable(f"nothing answers {subject}: check that the cluster has a leader, and the subject prefix")
