"""The connection to one of the servers, and its replacement when it breaks or hangs.

The link reconnects by itself, with a new nats-py client each time. The reconnection of nats-py does not fit: it
gives up after an error from the server, waits for a hung server to close the connection, and buffers requests
while it is disconnected, which would make the outcome of every write during an outage unknown.

`_Client` and `_discard` use private members of nats-py. So pyproject.toml allows only the minor version that
tests/test_nats_py.py has passed with.
"""

import asyncio
import contextlib
import itertools
import logging
import os
import random
import re
import secrets
import socket
import ssl
from collections.abc import Awaitable, Callable

import nats.errors
from nats.aio.client import Client as Nats
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription

from ._clock import backoff, now, wait_until
from ._errors import TEMPORARY, Error, LoginFailed, TLSError, Unavailable
from ._options import Server, Settings

log = logging.getLogger("kvorum")

# A server that answers neither of two pings within this time each, and sends nothing else, is considered hung.
PING_TIMEOUT = 0.5
# The same limit for a new connection. Both limits double after each expiry, because the network may just be slow.
CONNECT_TIMEOUT = 2.0
LONGEST_TIMEOUT = 16.0

Handler = Callable[[Msg], Awaitable[None]]


class _Client(Nats):
    def _connect_command(self) -> bytes:
        """nats-py writes the signature of an nkey in standard base64, which nodes before 0.5.0 refuse."""
        alphabet = bytes.maketrans(b"+/", b"-_")
        command = super()._connect_command()
        return re.sub(rb'"sig": "[^"]*"', lambda field: field[0].translate(alphabet, b"="), command)


class Link:
    """Keeps a connection open, with the subscription for replies and those of the listeners."""

    def __init__(self, settings: Settings, on_reply: Handler, on_change: Callable[[], None]) -> None:
        # Why there is no connection.
        self.error: Error = Unavailable(" or ".join(server.url for server in settings.servers) + " does not answer")
        self.refusal = ""  # The last subject that the server has refused on this connection, as it describes it.
        self.inbox = ""
        self.settled = asyncio.Event()  # There has been a connection, or a refusal after all servers were tried.
        self._settings = settings
        self._name = settings.name or f"kvorum-python-{os.getpid()}-{secrets.token_hex(2)}"
        self._on_reply = on_reply
        self._on_change = on_change
        self._nats: Nats | None = None
        self._listeners: dict[tuple[str, Handler], Subscription | None] = {}
        self._suspect = asyncio.Event()
        self._ping_timeout = PING_TIMEOUT
        self._task: asyncio.Task[None] | None = None

    @property
    def connection(self) -> Nats | None:
        return self._nats if self._nats is not None and self._nats.is_connected else None

    def start(self) -> None:
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        # nats-py swallows a cancellation that coincides with the end of one of its waits.
        while self._task is not None and not self._task.done():
            self._task.cancel()
            await asyncio.wait([self._task], timeout=0.1)

    def suspect(self) -> None:
        """Has the link check that the server still answers."""
        self._suspect.set()

    async def listen(self, subject: str, handler: Handler) -> None:
        """Subscribes on this and all later connections."""
        self._listeners[subject, handler] = None
        if self.connection is not None:
            subscription = await self.connection.subscribe(self._settings.subject_prefix + subject, cb=handler)
            self._listeners[subject, handler] = subscription

    async def unlisten(self, subject: str, handler: Handler) -> None:
        subscription = self._listeners.pop((subject, handler), None)
        if subscription is not None:
            with contextlib.suppress(nats.errors.Error):  # The connection has ended, and the subscription with it.
                await subscription.unsubscribe()

    async def _run(self) -> None:
        servers = random.sample(self._settings.servers, len(self._settings.servers))
        failures: dict[str, Error] = {}
        attempts = 0
        connect_timeout = CONNECT_TIMEOUT
        for server in itertools.cycle(servers):
            if attempts >= len(servers):
                await asyncio.sleep(backoff(attempts // len(servers), 1.0))
            attempts += 1
            client = _Client()
            try:
                await self._connect(client, server, connect_timeout)
                failures.clear()
                self.settled.set()
                connected_at = now()
                self._on_change()
                await self._monitor(client)
                self.error = Unavailable(f"the connection to {server.url} was lost")
                log.info("%s", self.error)
                if now() - connected_at > 1:  # A server that drops each connection at once gets the backoff.
                    attempts = 0
                    connect_timeout = CONNECT_TIMEOUT
            except Exception as error:
                if isinstance(error, TimeoutError) and attempts >= len(servers):
                    connect_timeout = min(2 * connect_timeout, LONGEST_TIMEOUT)
                failures[server.url] = _explain(server, error)
                self.error = _summarize(list(failures.values()))
                if attempts >= len(servers) and not isinstance(self.error, TEMPORARY):
                    self.settled.set()
            finally:
                self._nats = None
                await _discard(client)

    async def _connect(self, client: Nats, server: Server, timeout: float) -> None:
        causes: list[Exception] = []

        async def on_error(error: Exception) -> None:
            if "permissions violation" in str(error):
                self.refusal = str(error)
                log.warning("%s: %s", server.url, error)
            elif client is not self._nats:
                causes.append(error)

        async def on_closed() -> None:
            self._suspect.set()

        try:
            async with asyncio.timeout(timeout):
                await client.connect(
                    server.url,
                    name=self._name,
                    error_cb=on_error,
                    closed_cb=on_closed,
                    allow_reconnect=False,
                    max_reconnect_attempts=1,
                    reconnect_time_wait=0,
                    connect_timeout=int(timeout) + 1,
                    ping_interval=10,
                    skip_subject_validation=True,  # The package builds all subjects from validated parts.
                    # Without these two limits, publish and subscribe never wait, which the callers rely on.
                    # The window of requests bounds the buffer instead.
                    pending_size=0,
                    flusher_queue_size=0,
                    **self._settings.nats,
                    **server.login,
                )
        except nats.errors.NoServersError:
            raise causes[-1] from None
        if not client.is_connected:
            raise ConnectionError("the server closed the connection during the login")
        self.refusal = ""
        self.inbox = client.new_inbox() + "."
        await client.subscribe(self.inbox + "*", cb=self._on_reply)
        self._nats = client
        for subject, handler in list(self._listeners):
            await self.listen(subject, handler)

    async def _monitor(self, client: Nats) -> None:
        """Returns when the connection is broken, or the server hangs."""
        self._suspect.clear()
        while client.is_connected:
            if await wait_until(self._suspect, now() + 1):
                self._suspect.clear()
                if not await self._responds(client):
                    if client.is_connected:
                        self._ping_timeout = min(2 * self._ping_timeout, LONGEST_TIMEOUT)
                    return
            elif self._ping_timeout > PING_TIMEOUT and await _ping(client, PING_TIMEOUT):
                # The network is not slow. Without this, a few hung servers in a row would cost the client its locks.
                self._ping_timeout = PING_TIMEOUT

    async def _responds(self, client: Nats) -> bool:
        """The second ping keeps a stall of this process from being blamed on the server."""
        received = client.stats["in_msgs"]
        for _ in range(2):
            if await _ping(client, self._ping_timeout):
                return True
        return bool(client.stats["in_msgs"] != received)


async def _ping(client: Nats, timeout: float) -> bool:
    with contextlib.suppress(TimeoutError, nats.errors.Error):
        async with asyncio.timeout(timeout):
            await client.flush(2 * int(LONGEST_TIMEOUT))
        return True
    return False


async def _discard(client: Nats) -> None:
    """Closes a client without waiting for its server, which may hang. nats-py has no public way to do that."""
    writer = getattr(client._transport, "_bare_io_writer", None)
    if writer is not None:
        with contextlib.suppress(OSError):  # A forked child may have a copy of the socket, which must end too.
            writer.get_extra_info("socket").shutdown(socket.SHUT_RDWR)
        writer.transport.abort()
    client._pending_data_size = 0  # Otherwise close would stop at the failure to send the buffer.
    with contextlib.suppress(Exception):
        async with asyncio.timeout(PING_TIMEOUT):
            await client.close()


def _explain(server: Server, cause: Exception) -> Error:
    error: Error
    if "authorization violation" in str(cause).lower():
        error = LoginFailed(f"{server.url} refused the login: check the user, password, token, key or certificate")
    elif isinstance(cause, nats.errors.SecureConnWantedError):
        error = TLSError(f"{server.url} does not offer TLS")
    elif isinstance(cause, ssl.SSLError) and not isinstance(cause, ssl.SSLEOFError):
        error = TLSError(f"TLS with {server.url} failed: {cause}")
    elif isinstance(cause, TimeoutError):
        error = Unavailable(f"{server.url} does not answer")
    elif isinstance(cause, ConnectionRefusedError):
        error = Unavailable(f"{server.url} refused the connection")
    else:
        error = Unavailable(f"connecting to {server.url} failed: {str(cause) or type(cause).__name__}")
    error.__cause__ = cause
    return error


def _summarize(failures: list[Error]) -> Error:
    """That one server refuses the client says more than that others are down."""
    refusals = (error for error in failures if not isinstance(error, TEMPORARY))
    return next(refusals, Unavailable("; ".join(map(str, failures))))
