"""Pings, which tell a lost request from a slow line, and a slow line from a hung server (libs/api/RETRIES.md)."""

import asyncio
import math
from collections.abc import Awaitable, Callable

from ._clock import now, wait_until
from ._connection import LARGE_BYTES, Channel, Connection, cancel

# A connection is silent if a ping is unanswered, and nothing arrives for this time and four round trips.
SILENCE = 0.9
LARGEST_SLACK = 32
# The progress of an upload cannot be seen. While its server is alive, it may be as slow as this.
SLOWEST_BYTES_PER_SECOND = 32 << 10
IDLE_PING_INTERVAL = 10.0


class Monitor:
    """Follows the connections of one link, one after another."""

    def __init__(self, on_pong: Callable[[], None], recovers: Callable[[asyncio.Task[None]], Awaitable[bool]]) -> None:
        self.busy = False  # A ping waits behind other data.
        self.busy_time = 0.0  # For how long that has been so, in total.
        self.wake = asyncio.Event()
        self._on_pong = on_pong
        self._recovers = recovers  # Decides whether a silent connection is kept, given its pending ping.
        self._confirmed = 0.0  # When the last answered ping was sent.
        self._wanted = 0.0
        self._slack = 1  # A factor of the allowed silence. Each silent connection doubles it: the line may be slow.

    def confirms(self, moment: float) -> bool:
        """Reports whether a ping from that moment or later was answered. If not, it has one sent."""
        if self._confirmed < moment:
            self._wanted = max(self._wanted, moment)
            self.wake.set()
        return self._confirmed >= moment

    @property
    def wants_ping(self) -> bool:
        return self._wanted > self._confirmed

    def confirm(self, connection: Channel, sent: float) -> None:
        """Records the answer to a ping."""
        self._confirmed = sent
        connection.acknowledge(sent)
        self._on_pong()

    async def follow(self, connection: Connection) -> None:
        """Returns when the connection is broken or silent."""
        sent = -math.inf  # The first ping comes early, because the handshake overestimates the round trip.
        while connection.nats.is_connected:
            self.wake.clear()
            if not self.wants_ping:
                # nats-py does not report every close, so the loop looks at the connection each second.
                woken = await wait_until(self.wake, now() + 1)
                if not woken and self._slack == 1 and now() < sent + IDLE_PING_INTERVAL:
                    continue
            sent = now()
            silence = SILENCE + 4 * connection.round_trip
            if not await self._ping(connection, silence * self._slack):
                return
            if now() - sent < silence:  # Otherwise a few hung servers in a row would cost the client its locks.
                self._slack = 1
            self.confirm(connection, sent)

    async def _ping(self, connection: Connection, silence: float) -> bool:
        counted, received = now(), connection.socket.received
        upload = sum(size for _, size in connection.uploads)
        upload_deadline = now() + self._slack * upload / SLOWEST_BYTES_PER_SECOND

        def count_busy_time() -> None:
            nonlocal counted
            previous, counted = counted, now()
            self.busy = upload + connection.socket.received - received >= LARGE_BYTES
            if self.busy:
                self.busy_time += counted - previous

        pong = asyncio.create_task(connection.ping())
        try:
            while not await connection.wait(pong, silence, count_busy_time):
                uploading = connection.nats.is_connected and now() < upload_deadline
                if not (uploading and await connection.server_greets(silence)):
                    break
            if not pong.done() and connection.nats.is_connected:
                self._slack = min(2 * self._slack, LARGEST_SLACK)
                return await self._recovers(pong)
            return pong.done() and not pong.cancelled() and pong.exception() is None
        finally:
            self.busy = False
            await cancel(pong)
