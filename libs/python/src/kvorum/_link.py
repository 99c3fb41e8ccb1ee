"""The connection to one of the servers, and its replacement when it breaks or hangs.

The link reconnects by itself, with a new nats-py client each time. The reconnection of nats-py does not fit: it
gives up after an error from the server, waits for a hung server to close the connection, and buffers requests
while it is disconnected, which would make the outcome of every write during an outage unknown.
"""

import asyncio
import logging
import math
import os
import random
import re
import secrets
import ssl
from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import nats.errors
from nats.aio.msg import Msg

from ._clock import backoff, now
from ._connection import LOGIN_FACTOR, Address, Channel, Connection, cancel, resolve
from ._errors import TEMPORARY, Error, LoginFailed, PermissionDenied, TLSError, Unavailable
from ._monitor import Monitor
from ._options import Server, Settings
from ._race import Race

log = logging.getLogger("kvorum")

# A server must greet within this time. It doubles after each round with a timeout: the network may just be slow.
CONNECT_TIMEOUT = 2.0
LONGEST_TIMEOUT = 16.0
# Watches and waiters outlast refused logins for this time, in which a rotated password can reach the application.
LOGIN_GRACE = 300.0
# A silent connection stays open for up to this time while its replacement is being opened.
OVERLAP = 1.0


class Link:
    """Keeps a connection open, with the subscription for replies. Each new one and each pong calls `on_change`."""

    def __init__(
        self, settings: Settings, on_reply: Callable[[Msg], Awaitable[None]], on_change: Callable[[], None]
    ) -> None:
        # Why there is no connection.
        self.error: Error = Unavailable(" or ".join(server.url for server in settings.servers) + " does not answer")
        self.refusal = ""  # The last subject that the server has refused on this connection, as it describes it.
        self.inbox = ""
        self.settled = asyncio.Event()  # There has been a connection, or no further round is worth waiting for.
        self.unreachable = False  # All servers were tried since the last connection.
        self.monitor = Monitor(on_change, self._recovers)
        self.on_connect = [on_change]
        self.on_end: Callable[[], None] = lambda: None  # There will be no further connection, and `error` is Closed.
        self._settings = settings
        self._name = settings.name or f"kvorum-python-{os.getpid()}-{secrets.token_hex(2)}"
        self._on_reply = on_reply
        self._connection: Channel | None = None
        self._servers = deque(random.sample(settings.servers, len(settings.servers)))
        self._tried: dict[str, dict[Address, float]] = {}  # When each address of a server was last tried.
        self._failures: dict[str, Error] = {}  # By server, since the last connection.
        self._refused_since = math.inf
        self._task: asyncio.Task[None] | None = None
        self._replacement: asyncio.Task[tuple[Server, Connection] | None] | None = None

    @property
    def connection(self) -> Channel | None:
        """Any thread may read this."""
        connection = self._connection
        return connection if connection is not None and connection.nats.is_connected else None

    def start(self) -> None:
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        if self._task is not None:
            await cancel(self._task)
        if (replacement := self._replacement) is not None:
            await cancel(replacement)
            if not replacement.cancelled() and (found := replacement.result()):
                await found[1].close()

    def is_outage(self, error: Error) -> bool:
        """Reports whether watches and waiters keep trying after a request has failed with this error."""
        if error.kind == "login_failed":
            return now() < self._refused_since + LOGIN_GRACE
        return isinstance(error, (*TEMPORARY, TLSError))

    async def _run(self) -> None:
        rounds, timeout = 0, CONNECT_TIMEOUT
        while True:
            found = await (self._replacement or self._try_servers(timeout))
            self._replacement = None
            # A server that drops each connection at once gets the backoff.
            if found is not None and await self._serve(*found) > 1:
                rounds, timeout = 0, CONNECT_TIMEOUT
                continue
            self._round_failed()
            if any(isinstance(error.__cause__, TimeoutError) for error in self._failures.values()):
                timeout = min(2 * timeout, LONGEST_TIMEOUT)
            rounds += 1
            await asyncio.sleep(backoff(rounds, 1.0))

    def _round_failed(self) -> None:
        self.unreachable = True
        if self._settings.allow_offline or not isinstance(self.error, TEMPORARY):
            self.settled.set()

    async def _recovers(self, pong: asyncio.Task[None]) -> bool:
        """Starts to replace a silent connection, but keeps it if the pong comes first: the line has become slow."""
        before = self._servers.copy(), self._tried.copy(), self.error
        replacement = self._replacement = asyncio.create_task(self._try_servers(CONNECT_TIMEOUT))
        await asyncio.wait([pong, replacement], timeout=OVERLAP, return_when=asyncio.FIRST_COMPLETED)
        if not pong.done() or pong.cancelled() or pong.exception() is not None:
            return False
        await cancel(replacement)
        if not replacement.cancelled():
            return False
        self._replacement = None
        self._servers, self._tried, self.error = before
        self._failures.clear()
        self._refused_since = math.inf
        return True

    async def _try_servers(self, timeout: float) -> tuple[Server, Connection] | None:
        """Tries each server once. The one that was used last comes last."""
        try:
            async with asyncio.timeout(LOGIN_FACTOR * timeout):
                options = await self._settings.nats_options()
        except Exception as cause:
            for server in self._servers:
                error = _explain(server, cause)
                error.args = (f"getting the credentials failed: {cause!r}",)
                self._record(server, error)
            return None
        race = Race(overlap=not self.inbox)

        async def try_server(server: Server) -> None:
            try:
                async with asyncio.timeout(timeout):
                    addresses = await resolve(server.host, server.port)
                await self._try_addresses(race, server, addresses, server.login | options, timeout)
            except Exception as cause:
                self._record(server, _explain(server, cause))

        self._servers.rotate(-1)
        try:
            await race.run([partial(try_server, server) for server in self._servers])
        except BaseException:
            if race.winner is not None:
                await race.winner[1].close()
            raise
        if race.winner is not None:
            self._servers.rotate(-self._servers.index(race.winner[0]))
        return race.winner

    def _record(self, server: Server, error: Error) -> None:
        if isinstance(error, PermissionDenied) and self.inbox:  # Watches outlast protected mode.
            error = Unavailable(str(error))
        if isinstance(error, LoginFailed):
            self._refused_since = min(self._refused_since, now())
        self._failures[server.url] = error
        self.error = _summarize(list(self._failures.values()))

    async def _try_addresses(
        self, race: Race, server: Server, addresses: list[Address], options: dict[str, Any], timeout: float
    ) -> None:
        before = self._tried.get(server.url, {})
        tried = self._tried[server.url] = {address: before.get(address, 0) for address in addresses}
        causes: list[Exception] = []

        async def try_address(address: Address) -> None:
            tried[address] = now()
            try:
                race.winner = server, await self._open(race, server, address, options, timeout)
            except Exception as cause:
                causes.append(cause)

        await race.run([partial(try_address, address) for address in sorted(tried, key=tried.__getitem__)])
        if race.winner is None:
            # A refusal says most, and a timeout makes the next round wait longer.
            raise min(
                causes, key=lambda c: (isinstance(_explain(server, c), TEMPORARY), not isinstance(c, TimeoutError))
            )

    async def _open(
        self, race: Race, server: Server, address: Address, options: dict[str, Any], timeout: float
    ) -> Connection:
        async def on_error(error: Exception) -> None:
            if "permissions violation" in str(error):
                self.refusal = str(error)
                log.warning("%s: %s", server.url, error)

        async def on_closed() -> None:
            self.monitor.wake.set()

        connection = Connection(address)
        try:
            own = {"name": self._name, "error_cb": on_error, "closed_cb": on_closed}
            await connection.open(server.url, options | own, timeout, race.await_turn)
            connection.inbox = connection.nats.new_inbox() + "."
            await connection.nats.subscribe(connection.inbox + "*", cb=self._on_reply)
        except BaseException:
            race.withdraw(connection)
            await connection.close()
            raise
        return connection

    async def _serve(self, server: Server, connection: Connection) -> float:
        """Uses a connection until it fails, and returns how long it has lasted."""
        began = now()
        self._failures.clear()
        self._refused_since = math.inf
        self.error = Unavailable(f"the connection to {server.url} was lost")
        try:
            self._adopt(connection)
            await self.monitor.follow(connection)
            log.info("%s", self.error)
        finally:
            self._connection = None
            await connection.close()
        return now() - began

    def _adopt(self, connection: Channel) -> None:
        self._connection = connection
        self.inbox = connection.inbox
        self.refusal = ""
        self.unreachable = False
        self.settled.set()
        for notify in self.on_connect:
            notify()


def _explain(server: Server, cause: Exception) -> Error:
    error: Error
    if protected := re.search(r"protected mode: .*?(?= \(authorization violation\)|'|$)", str(cause)):
        error = PermissionDenied(f"{server.url}: {protected[0]}")
    elif "authorization violation" in str(cause).lower():
        # Ports for connections between servers refuse every client in the same words.
        advice = "check the user, password, token, key or certificate, and that this is the port for clients"
        error = LoginFailed(f"{server.url} refused the login: {advice}")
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
    return next(refusals, Unavailable("; ".join(dict.fromkeys(map(str, failures)))))
