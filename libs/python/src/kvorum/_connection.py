"""One connection to one address.

nats-py speaks the protocol, but on a socket of this module. It has no way to choose an address, to count the bytes of
a message that is still arriving, or to close a connection whose server hangs. The client owns its event loop, so it
passes the socket through that.
"""

import asyncio
import contextlib
import contextvars
import socket
import sys
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, NamedTuple, Protocol

from nats.aio.client import Client as Nats
from nats.aio.msg import Msg

from ._clock import now
from ._threads import in_thread

# Silence is counted in these steps, and not by the clock, so that a stall of this process is not blamed on the server.
TICK = 0.1
# After its greeting, a server may be silent this many times as long, because it checks the password.
LOGIN_FACTOR = 5
# A request of this size may take noticeable time to arrive.
LARGE_BYTES = 4 << 10
# This many seconds disable a timer of nats-py, which would take a slow transfer for a failure.
NEVER = 10**9

_opening: contextvars.ContextVar[Connection | None] = contextvars.ContextVar("opening", default=None)


class Address(NamedTuple):
    family: int
    endpoint: Any


async def resolve(host: str, port: int) -> list[Address]:
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    except socket.gaierror:
        found = await in_thread(lambda: socket.getaddrinfo(host, port, type=socket.SOCK_STREAM))
    return [Address(family, endpoint) for family, _, _, _, endpoint in found]


class Loop(asyncio.SelectorEventLoop):
    """Gives nats-py the socket of the connection that is being opened."""

    async def create_connection(self, protocol_factory: Any, *arguments: Any, **options: Any) -> Any:
        connection = _opening.get()
        if connection is None:
            return await super().create_connection(protocol_factory, *arguments, **options)
        transport, protocol = await super().create_connection(protocol_factory, sock=connection.socket)
        # Otherwise nats-py would hold messages back in a buffer that its pings overtake.
        transport.set_write_buffer_limits(sys.maxsize)
        connection.transport = transport
        return transport, protocol


class _Socket(socket.socket):
    received = 0

    def __init__(self, address: Address) -> None:
        super().__init__(address.family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
        self.setblocking(False)

    def recv(self, *arguments: Any) -> bytes:
        data = super().recv(*arguments)
        self.received += len(data)
        return data

    def recv_into(self, *arguments: Any, **options: Any) -> int:
        count = super().recv_into(*arguments, **options)
        self.received += count
        return count


class Subscription(Protocol):
    async def unsubscribe(self) -> None: ...


class Messaging(Protocol):
    """What requests and watches use of nats-py. These methods must not suspend."""

    @property
    def is_connected(self) -> bool: ...
    @property
    def max_payload(self) -> int: ...
    async def publish(self, subject: str, payload: bytes, reply: str, headers: dict[str, str] | None) -> None: ...
    async def subscribe(self, subject: str, *, cb: Callable[[Msg], Awaitable[None]]) -> Subscription: ...


class Channel:
    """A connection as requests and watches see it, whether it is the client's own or the program's."""

    def __init__(self, nats: Messaging, inbox: str = "") -> None:
        self.nats = nats
        self.inbox = inbox
        self.round_trip = 0.0
        # The large requests that may not have arrived yet: when each was sent, and its size.
        self.uploads: deque[tuple[float, int]] = deque()

    def acknowledge(self, sent: float) -> None:
        """Records that the server has read everything that was sent up to this time."""
        while self.uploads and self.uploads[0][0] <= sent:
            self.uploads.popleft()


class Connection(Channel):
    """It must be closed, even if opening it has failed."""

    nats: Nats

    def __init__(self, address: Address) -> None:
        super().__init__(Nats())
        self.socket = _Socket(address)
        self.transport: asyncio.Transport | None = None
        self._address = address

    async def open(
        self,
        url: str,
        options: dict[str, Any],
        silence: float,
        await_turn: Callable[[Connection], Awaitable[None]] | None = None,
    ) -> None:
        """Logs in. Raises TimeoutError if the server is silent, but not if it is only slow.

        `await_turn` is called between the server's greeting and the login.
        """
        began = now()
        await self._run_step(asyncio.get_running_loop().sock_connect(self.socket, self._address.endpoint), silence)
        if await_turn is not None:
            await self._run_step(self._await_greeting(), silence)
            greeted = now()
            await await_turn(self)
            began += now() - greeted
        await self._run_step(self._log_in(url, options), silence)
        if not self.nats.is_connected:
            raise ConnectionError("the server closed the connection during the login")
        self.round_trip = (now() - began) / 2  # A handshake takes at least two.

    async def _run_step(self, work: Coroutine[Any, Any, None], silence: float) -> None:
        step = asyncio.create_task(work)
        try:
            while not await self.wait(step, silence * (LOGIN_FACTOR if (greeted := self.socket.received) else 1)):
                if greeted or not self.socket.received:
                    raise TimeoutError
            step.result()
        finally:
            await cancel(step)

    async def _await_greeting(self) -> None:
        """Leaves the greeting in the socket, for nats-py."""
        loop, readable, descriptor = asyncio.get_running_loop(), asyncio.Event(), self.socket.fileno()
        loop.add_reader(descriptor, readable.set)
        try:
            await readable.wait()
        finally:
            loop.remove_reader(descriptor)

    async def _log_in(self, url: str, options: dict[str, Any]) -> None:
        _opening.set(self)
        await self.nats.connect(
            url,
            allow_reconnect=False,
            max_reconnect_attempts=1,
            reconnect_time_wait=0,
            connect_timeout=NEVER,
            ping_interval=NEVER,
            skip_subject_validation=True,  # The package builds all subjects from validated parts.
            # Without these two limits, publish and subscribe never wait, which the callers rely on.
            # The window of requests bounds the buffer instead.
            pending_size=0,
            flusher_queue_size=0,
            **options,
        )

    async def wait(self, task: asyncio.Task[None], silence: float, on_tick: Callable[[], None] | None = None) -> bool:
        """Waits for a task while bytes arrive, and returns whether it has ended."""
        quiet = 0.0
        while not task.done() and quiet < silence and not self.nats.is_closed:
            received = self.socket.received
            await asyncio.wait([task], timeout=TICK)
            quiet = quiet + TICK if self.socket.received == received else 0
            if on_tick is not None:
                on_tick()
        return task.done()

    async def ping(self) -> None:
        began = now()
        await asyncio.sleep(0)  # nats-py passes earlier messages to the socket.
        await self.nats.flush(NEVER)
        self.round_trip = min(self.round_trip, now() - began)

    async def server_greets(self, timeout: float) -> bool:
        """Reports whether the address answers a new connection. That needs no login."""
        loop = asyncio.get_running_loop()
        with contextlib.suppress(OSError), _Socket(self._address) as probe:
            async with asyncio.timeout(timeout):
                await loop.sock_connect(probe, self._address.endpoint)
                return bool(await loop.sock_recv(probe, 4096))
        return False

    async def close(self) -> None:
        """Does not wait for the server, which may hang."""
        try:
            await asyncio.sleep(0)  # nats-py empties its buffer. Otherwise its close would fail at sending that.
        finally:
            with contextlib.suppress(OSError):  # A forked child may have a copy of the socket, which must end too.
                self.socket.shutdown(socket.SHUT_RDWR)
            if self.transport is None:
                self.socket.close()
            else:
                self.transport.abort()
                with contextlib.suppress(Exception):
                    async with asyncio.timeout(5 * TICK):
                        await self.nats.close()


async def cancel(task: asyncio.Task[Any]) -> None:
    """Ends a task, and discards its outcome. nats-py swallows a cancellation that coincides with the end of a wait."""
    while task.cancel():
        await asyncio.wait([task], timeout=TICK)
    if not task.cancelled():
        task.exception()
