"""The subscriptions of watches.

A node cannot refuse a subscription above the user's limit of watches, and closes the connection instead. So the
client asks how many there is room for before it subscribes, also on each new connection.
"""

import asyncio
import contextlib
import itertools
import sys
from typing import Protocol

import nats.errors
from nats.aio.msg import Msg

from ._clock import now
from ._connection import Channel, Subscription
from ._encoding import Span
from ._errors import Error, Overloaded
from ._session import Session

# Without an answer within this time and four round trips, the node alone enforces the limit.
STATUS_TIMEOUT = 3.0
# A listener keeps only its tails once events of other keys exceed its own by this many bytes within the period.
FOREIGN_BYTES = 256 << 10
FOREIGN_PERIOD = 10.0
EVENT_HEADER_BYTES = 300


class Receiver(Protocol):
    def on_hint(self, headers: dict[str, str]) -> None: ...
    def on_subscribed(self) -> None: ...
    def end(self, failure: Error) -> None: ...


class Listener:
    """The two subscriptions of a span. Subjects end at a slash, so those of `flags:` cover the whole store."""

    def __init__(self, span: Span, subject_prefix: str, receiver: Receiver) -> None:
        self.receiver = receiver
        self.wants_events = True
        self._events, self._tails = (subject_prefix + subject for subject in span.hint_subjects())
        self._own_events = subject_prefix + span.event_subject_start()
        self._subscriptions: dict[str, Subscription] = {}
        self._foreign_bytes = 0
        self._period_end = 0.0

    async def subscribe(self, connection: Channel) -> None:
        self._subscriptions = {self._tails: await connection.nats.subscribe(self._tails, cb=self._on_tail)}
        if self.wants_events:
            self._subscriptions[self._events] = await connection.nats.subscribe(self._events, cb=self._on_event)
        self.receiver.on_subscribed()

    async def close(self) -> None:
        await self._unsubscribe(self._events)
        await self._unsubscribe(self._tails)

    async def _unsubscribe(self, subject: str) -> None:
        if subject in self._subscriptions:
            with contextlib.suppress(nats.errors.Error):  # The connection has ended, and the subscription with it.
                await self._subscriptions.pop(subject).unsubscribe()

    async def _on_tail(self, message: Msg) -> None:
        self._hint(message)

    def _hint(self, message: Msg) -> None:
        headers = message.headers or {}
        # A hub's JetStream can send to these subjects. A stream adds a header, and a consumer a reply subject.
        if not message.reply and "Nats-Stream" not in headers:
            self.receiver.on_hint(headers)

    async def _on_event(self, message: Msg) -> None:
        if now() > self._period_end:
            self._foreign_bytes, self._period_end = 0, now() + FOREIGN_PERIOD
        size = EVENT_HEADER_BYTES + len(message.data)
        if message.subject.startswith(self._own_events):
            self._foreign_bytes -= size
            self._hint(message)
            return
        self._foreign_bytes += size
        if self._foreign_bytes > FOREIGN_BYTES:
            self.wants_events = False
            await self._unsubscribe(self._events)


class Hints:
    """Subscribes a client's listeners on each connection, the oldest first, and ends those above the limit."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._listeners: dict[Listener, None] = {}
        self._pending: dict[Listener, None] = {}  # These have no subscriptions on the present connection.
        self._unlimited: Channel | None = None  # No limit is known on this connection.
        self._task: asyncio.Task[None] | None = None
        session.link.on_connect.append(self._on_connect)

    def add(self, listener: Listener) -> None:
        self._listeners[listener] = self._pending[listener] = None
        self._start()

    def remove(self, listener: Listener) -> None:
        self._listeners.pop(listener, None)
        self._pending.pop(listener, None)
        self._session.spawn(listener.close())

    def _on_connect(self) -> None:
        self._pending = dict(self._listeners)
        self._start()

    def _start(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        while self._pending and (connection := self._session.link.connection) is not None:
            limit, used = await self._usage(connection)
            if connection is not self._session.link.connection:
                continue
            # Only at the limit does the node stop counting the user's dead connections. So the rest asks again.
            room = limit - used if limit else sys.maxsize
            for listener in list(itertools.islice(self._pending, room if room > 0 else None)):
                del self._pending[listener]
                if room > 0 or not listener.wants_events:
                    await listener.subscribe(connection)
                else:
                    listener.receiver.end(Overloaded(f"the user has reached its limit of {limit} watches on each node"))

    async def _usage(self, connection: Channel) -> tuple[int, int]:
        """Returns the user's limit of watches, or 0, and how many it has."""
        if connection is not self._unlimited:
            deadline = now() + STATUS_TIMEOUT + 4 * connection.round_trip
            with contextlib.suppress(Error):
                status = (await self._session.request("kv.auth.status", {}, deadline=deadline, elastic=True)).json()
                if limit := int(status.get("limits", {}).get("watches", 0)):
                    return limit, int(status.get("watches", 0))
        self._unlimited = connection
        return 0, 0
