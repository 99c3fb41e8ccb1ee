"""A link on a NATS connection that belongs to the program.

That connection runs on the program's event loop, and only that loop may call it. So the client's thread passes its
messages there and back. It never closes the connection, and changes none of its options or callbacks. It sends no
pings either: nats-py matches pongs to pings by their order, so the program's own flushes would depend on them.
"""

import asyncio
import contextlib
import itertools
from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial

import nats.errors
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from ._clock import now, wait_until
from ._connection import TICK, Channel
from ._errors import Closed, Unavailable
from ._link import Link, log
from ._mailbox import Mailbox
from ._options import Borrowed, Settings

# Closing waits this long for the program's loop to remove the subscriptions. A busy loop removes them later.
CLOSE_WAIT = 1.0


class _Worker:
    """Runs asynchronous functions from any thread on one event loop, in their order."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._mailbox = Mailbox(loop)
        self._queue: deque[Callable[[], Awaitable[None]]] = deque()
        self._task: asyncio.Task[None] | None = None

    def submit(self, work: Callable[[], Awaitable[None]]) -> None:
        self._queue.append(work)
        self._mailbox.post(self._start)

    def _start(self) -> None:
        if self._queue and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        while self._queue:
            try:
                await self._queue.popleft()()
            except nats.errors.Error as error:  # This counts as a lost message, which the client makes up for.
                log.debug("the program's NATS connection has refused a message: %r", error)
            except Exception:
                log.exception("a message on the program's NATS connection has failed")


class _Subscription:
    def __init__(self, end: Callable[[_Subscription], None]) -> None:
        self._end = end

    async def unsubscribe(self) -> None:
        self._end(self)


class _Proxy:
    """The program's connection until its next reconnect, for the client's thread. Its methods never suspend."""

    def __init__(self, borrowed: Borrowed, theirs: _Worker, ours: _Worker) -> None:
        self._nats = borrowed.nats
        self._loop = borrowed.loop
        self._theirs = theirs
        self._ours = ours
        self._reconnects = self._nats.stats["reconnects"]
        self._closed = False
        self._subscriptions: dict[_Subscription, Subscription] = {}  # Only the program's loop uses this.

    @property
    def is_connected(self) -> bool:
        usable = self._nats.is_connected and not (self._closed or self._nats.is_draining or self._loop.is_closed())
        return usable and self._nats.stats["reconnects"] == self._reconnects

    @property
    def max_payload(self) -> int:
        return self._nats.max_payload

    async def publish(self, subject: str, payload: bytes, reply: str, headers: dict[str, str] | None) -> None:
        copied = headers and dict(headers)  # The next attempt changes them.

        async def send() -> None:
            if self.is_connected:  # Otherwise nats-py would keep the message for its next connection.
                await self._nats.publish(subject, payload, reply, copied)

        self._theirs.submit(send)

    async def subscribe(self, subject: str, *, cb: Callable[[Msg], Awaitable[None]]) -> _Subscription:
        handle = _Subscription(lambda handle: self._theirs.submit(partial(self._unsubscribe, handle)))

        async def deliver(message: Msg) -> None:
            self._ours.submit(partial(cb, message))

        async def begin() -> None:
            if self.is_connected:
                self._subscriptions[handle] = await self._nats.subscribe(subject, cb=deliver)

        self._theirs.submit(begin)
        return handle

    async def _unsubscribe(self, handle: _Subscription) -> None:
        if handle in self._subscriptions:
            with contextlib.suppress(nats.errors.Error):  # The connection has ended, and the subscription with it.
                await self._subscriptions.pop(handle).unsubscribe()

    def passed(self) -> asyncio.Event:
        """Returns an event that is set once nats-py has taken everything that was sent before."""
        event = asyncio.Event()

        async def notify() -> None:
            event.set()

        async def reached() -> None:
            self._ours.submit(notify)

        self._theirs.submit(reached)
        return event

    def close(self) -> asyncio.Event:
        """Removes the subscriptions, and then sets the event."""

        async def unsubscribe_all() -> None:
            for handle in list(self._subscriptions):
                await self._unsubscribe(handle)

        self._closed = True
        self._theirs.submit(unsubscribe_all)
        return self.passed()


class BorrowedLink(Link):
    """Each reconnect of the program's connection counts as a new connection: requests are repeated, watches fetch."""

    def __init__(
        self, settings: Settings, on_reply: Callable[[Msg], Awaitable[None]], on_change: Callable[[], None]
    ) -> None:
        super().__init__(settings, on_reply, on_change)
        self._on_change = on_change
        self.error = Unavailable("the program's NATS connection is not connected")

    async def _run(self) -> None:
        borrowed = self._settings.borrowed
        assert borrowed is not None
        theirs, ours = _Worker(borrowed.loop), _Worker(asyncio.get_running_loop())
        inboxes = (f"{borrowed.inbox}{number}." for number in itertools.count())
        while not (borrowed.nats.is_closed or borrowed.nats.is_draining or borrowed.loop.is_closed()):
            proxy = _Proxy(borrowed, theirs, ours)
            if proxy.is_connected:
                await self._use(borrowed, proxy, next(inboxes))
            else:
                self._round_failed()
                await asyncio.sleep(TICK)
        self.error = Closed("the program has closed its NATS connection")
        self.settled.set()
        self._on_change()
        self.on_end()

    async def _use(self, borrowed: Borrowed, proxy: _Proxy, inbox: str) -> None:
        """Returns when the connection has broken. nats-py tells that only to the program's callbacks, so this polls."""
        channel = Channel(proxy, inbox)
        earlier_error = borrowed.nats.last_error
        try:
            await proxy.subscribe(inbox + "*", cb=self._on_reply)
            self._adopt(channel)
            while proxy.is_connected:
                self.monitor.wake.clear()
                if self.monitor.wants_ping:  # No request is repeated while the program's loop has yet to send it.
                    sent, passed = now(), proxy.passed()
                    while proxy.is_connected and not await wait_until(passed, now() + TICK):
                        pass
                    self.monitor.confirm(channel, sent)
                else:
                    await wait_until(self.monitor.wake, now() + TICK)
                error = borrowed.nats.last_error
                if error is not earlier_error and "permissions violation" in str(error):
                    self.refusal = str(error)
        finally:
            self._connection = None
            await wait_until(proxy.close(), now() + CLOSE_WAIT)
