"""Requests, and the lifetime of what a client runs in the background."""

import asyncio
import itertools
import json
import secrets
import weakref
from collections.abc import Coroutine
from typing import Any, Protocol
from urllib.parse import quote

from ._clock import now, wait_until
from ._encoding import Json, value_bytes
from ._errors import TEMPORARY, Closed, Timeout, TooLarge, Unavailable, fresh
from ._mailbox import Mailboxes
from ._options import Settings
from ._sender import FIRST_PATIENCE, SLOW_PATIENCE, Call, Reply, Sender
from ._spare import Spare

# Everything on a connection waits behind a page, so one should take this time and eight round trips.
PAGE_TIME = 2.0
SMALLEST_PAGE_BYTES = 32 << 10
FIRST_PAGE_BYTES = 512 << 10
LARGEST_PAGE_BYTES = 4 << 20
# A large request also has to cross the links between the nodes, so it is repeated later.
PATIENCE_PER_BYTE = 2 / (1 << 20)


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


class Session:
    """The state of a client in one process. Any event loop may call `request`; the rest is for the client's thread."""

    def __init__(self, settings: Settings, mailboxes: Mailboxes) -> None:
        self.timeout = settings.timeout
        self.sender = Sender(settings, mailboxes.own)
        self.spare = Spare(settings, mailboxes.own, self.sender)
        self.link = self.sender.link
        self.closing = False
        self.resources: weakref.WeakSet[Resource] = weakref.WeakSet()
        self.subject_prefix = settings.subject_prefix
        self._elastic = settings.elastic
        self._allow_offline = settings.allow_offline
        self._page_bytes = FIRST_PAGE_BYTES
        self._mailboxes = mailboxes
        self._tasks: set[asyncio.Task[Any]] = set()
        self._numbers = itertools.count()
        self._id_prefix = secrets.token_urlsafe(16)

    async def connected(self) -> None:
        """Waits for the first connection. If that broke at once, it is replaced like any later one."""
        settled = await wait_until(self.link.settled, now() + self.timeout)
        if self.link.connection is None:
            if not ((settled or self._allow_offline) and isinstance(self.link.error, TEMPORARY)):
                raise fresh(self.link.error)
            self.link.unreachable |= not settled

    def spawn[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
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
        try:
            for resource in list(self.resources):
                resource.shut_down()
            if self._tasks:
                await asyncio.wait(self._tasks, timeout=self.timeout)
        finally:
            await self.sender.close()
            await self.spare.close()

    async def request(
        self,
        subject: str,
        body: bytes | Json,
        headers: dict[str, str] | None = None,
        *,
        write: bool = False,
        note: str | None = None,
        patience: float = FIRST_PATIENCE,
        wait: float = 0,
        deadline: float | None = None,
        elastic: bool = False,
        sender: Sender | None = None,
    ) -> Reply:
        """Sends a request until it is answered. A write takes effect once, because its attempts have one id.

        A request with its own deadline bypasses the window: a lease must be renewed however busy the client is.
        An elastic deadline, like the default timeout, does not count the time in which the connection is busy.
        """
        headers = headers or {}
        if isinstance(body, dict):
            body = json.dumps(body, ensure_ascii=False, separators=(",", ":")).encode()
        if write:
            headers["Nats-Msg-Id"] = f"{self._id_prefix}{next(self._numbers)}"
        if write and note:
            headers["Kv-Note"] = quote(value_bytes(note))
        call = Call(
            self.subject_prefix + subject,
            body,
            headers,
            write,
            patience + len(body) * PATIENCE_PER_BYTE,
            deadline=now() + self.timeout if deadline is None else deadline,
            windowed=deadline is None,
            caller=self._mailboxes.current(),
        )
        call.wait = wait
        sender = sender or self.sender
        if elastic or (self._elastic and deadline is None):
            call.busy_time = sender.link.monitor.busy_time
        sender.submit(call)
        await call.future
        if isinstance(call.outcome, Reply):
            return call.outcome
        assert call.outcome is not None
        raise call.outcome

    async def request_page(self, subject: str, body: Json, elastic: bool, patience: float = SLOW_PATIENCE) -> Reply:
        """Requests a page of keys or events, of a size that suits the line."""
        size, busy_time = self._page_bytes, self.link.monitor.busy_time
        while True:
            headers = {}
            if subject == "kv.range":
                body = body | {"max_bytes": size}
            elif size < LARGEST_PAGE_BYTES:
                headers["Reply-Max-Bytes"] = str(size)
            try:
                reply = await self.request(subject, body, dict(headers), patience=patience, elastic=elastic)
                break
            except TooLarge:  # One event is larger than the page.
                if not headers:
                    raise
                size *= 4
            except Timeout:
                if self.link.monitor.busy_time > busy_time:  # The next call may succeed with a smaller page.
                    self._page_bytes = max(self._page_bytes // 4, SMALLEST_PAGE_BYTES)
                raise
        connection = self.link.connection
        if connection is not None and len(reply.data) >= size / 4:
            speed = min(len(reply.data), size) / max(now() - reply.sent, 0.001)
            fitting = int(speed * (PAGE_TIME + 8 * connection.round_trip))
            # Smaller pages do not help a slow server.
            least = SMALLEST_PAGE_BYTES if self.link.monitor.busy_time > busy_time else self._page_bytes
            self._page_bytes = min(max(fitting, least), LARGEST_PAGE_BYTES)
        return reply
