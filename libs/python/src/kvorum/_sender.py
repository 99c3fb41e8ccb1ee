"""The attempts of requests, which are repeated until they are answered (libs/api/RETRIES.md).

A request has no task and no timer of its own, because those would cost more than sending it. One task sends all
attempts, and looks at all requests when the earliest of them is due.
"""

import asyncio
import contextlib
import itertools
import json
import math
import time
from collections import deque
from typing import NamedTuple

from nats.aio.msg import Msg

from ._borrowed import BorrowedLink
from ._clock import LONGEST_SLEEP, backoff, now
from ._connection import LARGE_BYTES, Channel
from ._encoding import Json, duration_text, parse_duration
from ._errors import TEMPORARY, Closed, Error, Overloaded, Timeout, TooLarge, Unavailable, fresh, from_reply
from ._link import Link
from ._mailbox import Mailbox
from ._options import Settings

# An unanswered request is sent again after this time and two pings. It doubles up to the longest.
FIRST_PATIENCE = 0.5
LONGEST_PATIENCE = 4.0
# The patience for a request whose reply may be large or slow.
SLOW_PATIENCE = 2.5
# The first ping is sent after half of the patience, or after this time.
FIRST_PING = 0.25
# The store remembers the id of a write for at least 15 seconds. A later attempt could be applied a second time.
REPEAT_WINDOW = 12.0
# The id floor of writes until a reply has named one.
NO_FLOOR = "none"
# When authentication is enabled or a password changes, a node refuses requests just before it closes their connection.
# This many repeats take about two seconds.
UNAUTHENTICATED_REPEATS = 8
# At most this many calls are in flight. Further ones wait, so that retries cannot multiply a large burst.
WINDOW = 256
# A call takes a further place in the window for each this many bytes. So about 4 MiB of requests are in flight.
PLACE_BYTES = 16 << 10
# A node replies within this time unless the request names another.
NODE_TIMEOUT = 4.0
# A node's own limit for a message. Only a lower limit, that of a hub, needs to be sent with requests.
NODE_MAX_PAYLOAD = 8 << 20
# Requests that are due within this time of each other share one scan.
SCAN_INTERVAL = 0.01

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


class Call:
    """One request. A late reply to any of its attempts is accepted.

    After it is submitted, the caller's thread only waits for `future` and may cancel it.
    """

    outcome: Reply | Exception | None = None
    partial: Reply | None = None  # A success without its results, which another open attempt may still bring.
    queued = False  # It had to wait for a place in the window.
    unknown = math.inf  # When the first attempt was sent that was answered with an unknown outcome.
    cause: Error | None = None  # The last temporary error.
    failures = 0
    unauthenticated = 0
    floor_renewed = False  # An attempt was refused because its id floor was too old.
    connection: Channel | None = None  # The connection of the latest attempt.
    latest = ""  # Its reply subject.
    arrived = False  # A ping has shown that the server has read it.
    due = 0.0  # When to send the next ping or attempt.
    wait = 0.0  # How long the server may hold the request on purpose.
    busy_time: float | None = None  # If set, the deadline moves by as much as the link's busy time exceeds this.

    def __init__(
        self,
        subject: str,
        body: bytes,
        headers: dict[str, str],
        write: bool,
        patience: float,
        deadline: float,
        windowed: bool,
        caller: Mailbox,
    ) -> None:
        self.subject = subject
        self.body = body
        self.headers = headers
        self.write = write
        self.patience = patience
        self.deadline = deadline
        self.places = 1 + len(body) // PLACE_BYTES if windowed else 0
        self.caller = caller
        self.future: asyncio.Future[None] = caller.loop.create_future()
        self.unanswered: dict[str, float] = {}  # The time of sending, by reply subject.

    @property
    def in_doubt(self) -> bool:
        return self.unknown < math.inf or bool(self.unanswered)

    def may_repeat(self, moment: float) -> bool:
        return not self.write or moment <= min([self.unknown, *self.unanswered.values()]) + REPEAT_WINDOW

    def renew_floor(self, reply: Reply) -> bool:
        """Takes the floor of a refusal, unless another attempt may have taken effect below it."""
        leader_millis = reply.headers.get("Kv-Id-Floor-Expired", "")
        if not leader_millis.isdecimal() or "Request-Id-Floor" not in self.headers:
            return False
        # The leader's clock also shows the time for which this machine was frozen.
        frozen = max(0.0, int(leader_millis) / 1000 - time.time())
        if self.in_doubt and (self.floor_renewed or not self.may_repeat(now() + frozen)):
            return False
        if self.floor_renewed:  # An upload that outlasts every floor relies on that of its node.
            del self.headers["Request-Id-Floor"]
        else:
            self.headers["Request-Id-Floor"] = reply.headers.get("Kv-Id-Floor", NO_FLOOR)
        self.floor_renewed = True
        return True

    def start_interval(self, moment: float) -> None:
        self.arrived = False
        self.due = moment + self.wait + min(self.patience / 2, FIRST_PING)

    def resume_caller(self) -> None:
        if not self.future.done():
            self.future.set_result(None)


class Sender:
    """Takes each call to its outcome. Any thread may call `submit`; the rest runs in the client's thread."""

    def __init__(self, settings: Settings, mailbox: Mailbox) -> None:
        self.link = (BorrowedLink if settings.borrowed else Link)(settings, self._on_reply, self._rescan)
        self._mailbox = mailbox
        self._closed = False
        self._submitted: deque[Call] = deque()
        self._queued: deque[Call] = deque()  # These wait for a place in the window.
        self._active: dict[Call, None] = {}  # An ordered set, so that calls are repeated in their order.
        self._ready: deque[Call] = deque()  # The active calls that may have to be sent or ended now.
        self._attempts: dict[str, Call] = {}
        self._free = WINDOW  # One free place admits a call of any size, so this can be negative.
        self._next_scan = math.inf
        self._wake = asyncio.Event()
        self._numbers = itertools.count()
        self._floor = NO_FLOOR

    def start(self) -> None:
        self.link.start()
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        self._closed = True
        self._wake.set()
        self._refuse_submitted()
        while self._active:  # Each call that ends makes a queued one active.
            for call in list(self._active):
                self._finish(call, Closed("the client is closed"))
        await self.link.close()
        await self._task

    def submit(self, call: Call) -> None:
        self._submitted.append(call)
        # close sets the flag before it empties the queue, so one of the two threads ends the call.
        if self._closed:
            self._refuse_submitted()
        else:
            self._mailbox.post(self._wake.set)

    def _refuse_submitted(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                call = self._submitted.popleft()
                call.outcome = Closed("the client is closed")
                call.caller.post(call.resume_caller)

    async def _run(self) -> None:
        while not self._closed:
            timer = self._mailbox.loop.call_later(min(self._next_scan - now(), LONGEST_SLEEP), self._wake.set)
            await self._wake.wait()
            timer.cancel()
            self._wake.clear()
            if now() >= self._next_scan:
                self._next_scan = math.inf
                self._ready.extend(self._active)
            while self._submitted and not self._closed:
                self._admit(self._submitted.popleft())
            while self._ready:
                call = self._ready.popleft()
                try:
                    if call.outcome is None:
                        await self._step(call)
                except Exception as error:
                    self._finish(call, error)

    def _admit(self, call: Call) -> None:
        """A queued call needs no timer: the calls before it have earlier deadlines, and make room by then."""
        if call.places and self._free <= 0:
            call.queued = True
            self._queued.append(call)
        else:
            self._free -= call.places
            self._active[call] = None
            self._ready.append(call)

    def _finish(self, call: Call, outcome: Reply | Exception) -> None:
        if isinstance(outcome, Error) and call.partial is not None:
            outcome = call.partial
        elif isinstance(outcome, Error):
            outcome.maybe_applied = call.write and call.in_doubt and outcome.kind not in _FINAL_KINDS
            if outcome.maybe_applied:
                outcome.args = (f"{outcome}; the write may have been applied",)
        call.outcome = outcome
        call.caller.post_from(self._mailbox.loop, call.resume_caller)
        del self._active[call]
        for inbox in call.unanswered:
            del self._attempts[inbox]
        self._free += call.places
        while self._queued and self._free > 0:
            self._admit(self._queued.popleft())
            self._wake.set()

    async def _step(self, call: Call) -> None:
        """Sends an attempt if one is due, and raises if the call has to end. This never suspends."""
        if call.future.cancelled():
            raise Closed("the call was interrupted")
        if isinstance(self.link.error, Closed):
            raise fresh(self.link.error)
        moment = now()
        connection = self.link.connection
        monitor = self.link.monitor
        if call.busy_time is not None:
            call.deadline += monitor.busy_time - call.busy_time
            call.busy_time = monitor.busy_time
        if moment >= call.deadline:
            monitor.confirms(moment)  # Even a client with a very short timeout has to leave a hung server.
            raise self._expired(call)
        if call.partial is not None:
            call.latest = self._open_attempt(call)
            if not call.latest or self._needs_repeat(call, moment):
                self._finish(call, call.partial)
                return
        elif connection is not None and (connection is not call.connection or self._needs_repeat(call, moment)):
            if call.may_repeat(moment):
                await self._send(call, connection, moment)
            elif newest := self._open_attempt(call):
                call.latest = newest
            else:
                raise Timeout(f"no reply to {call.subject}, and after {REPEAT_WINDOW:g} s it cannot be repeated safely")
            call.start_interval(moment)
        # An overdue call waits for a connection or a pong, and both start a scan.
        due = min(call.due, call.deadline) if call.due > moment else call.deadline
        if due < self._next_scan:
            self._next_scan = min(self._next_scan, max(due, moment + SCAN_INTERVAL))

    def _open_attempt(self, call: Call) -> str:
        """Returns the reply subject of an attempt that was sent on this connection, and so may still be answered."""
        newest = next(reversed(call.unanswered), "")
        return newest if self.link.connection is not None and newest.startswith(self.link.inbox) else ""

    def _needs_repeat(self, call: Call, moment: float) -> bool:
        """The first pong shows that the request has arrived, and the second that no reply is on the line."""
        if moment < call.due:
            return False
        if call.latest not in call.unanswered:
            return True
        if not self.link.monitor.confirms(call.due):
            return False
        if not call.arrived:
            call.arrived = True
            call.due = moment + max(call.patience / 2, call.patience - FIRST_PING)
            return False
        call.patience = max(call.patience, min(2 * call.patience, LONGEST_PATIENCE))
        return True

    async def _send(self, call: Call, connection: Channel, moment: float) -> None:
        headers = call.headers
        if call.write and not call.latest:
            headers["Request-Id-Floor"] = self._floor
        # Each header costs time, so an ordinary first attempt has none for its timeout.
        if call.latest or call.wait or call.patience >= SLOW_PATIENCE or call.deadline - moment < NODE_TIMEOUT:
            headers["Request-Timeout"] = duration_text(min(call.deadline - moment, 60))
        limit = connection.nats.max_payload
        if limit < NODE_MAX_PAYLOAD:
            headers["Reply-Max-Bytes"] = str(min(limit, int(headers.get("Reply-Max-Bytes", limit))))
        # nats-py does not count the headers, and the server closes the connection for a message above its limit.
        size = len(call.body) + len("NATS/1.0\r\n\r\n")
        for name, value in headers.items():
            size += len(name) + len(value) + len(": \r\n")
        if size > limit:
            error = Timeout if call.in_doubt else TooLarge  # TooLarge would deny that an earlier attempt was applied.
            raise error(f"the request has {size} bytes; the server accepts messages of {limit}")
        inbox = f"{self.link.inbox}{next(self._numbers)}"
        call.connection, call.latest = connection, inbox
        call.unanswered[inbox] = moment
        self._attempts[inbox] = call
        if size >= LARGE_BYTES:
            connection.uploads.append((moment, size))
        await connection.nats.publish(call.subject, call.body, inbox, headers or None)

    def _expired(self, call: Call) -> Error:
        cause = self.link.error if self.link.connection is None else call.cause
        if cause is not None and not (call.in_doubt and isinstance(cause, TEMPORARY)):
            return fresh(cause)
        if call.queued and call.connection is None:
            return Overloaded("the request was not sent: too many others of this client are unanswered")
        reason = cause or self.link.refusal
        return Timeout(f"no reply to {call.subject}" + (f" (last known cause: {reason})" if reason else ""))

    async def _on_reply(self, message: Msg) -> None:
        call = self._attempts.pop(message.subject, None)
        if call is None:
            return
        reply = Reply(message.data, message.headers or {}, call.unanswered.pop(message.subject))
        if call.connection is not None:
            call.connection.acknowledge(reply.sent)
        self._floor = reply.headers.get("Kv-Id-Floor", self._floor)
        error = _error_in(reply, call.subject)
        if error is None:
            if "Kv-Omitted" in reply.headers and "Kv-Duplicate" in reply.headers:
                call.partial, call.patience = reply, SLOW_PATIENCE
                call.start_interval(now())
                self._rescan()
            else:
                self._finish(call, reply)
            return
        if call.partial is not None:
            self._rescan()
            return
        if call.renew_floor(reply):
            if message.subject == call.latest:
                self._repeat_after(call, 0)
            return
        if error.maybe_applied:
            call.unknown = min(call.unknown, reply.sent)
        if error.kind == "unauthenticated" and call.unauthenticated < UNAUTHENTICATED_REPEATS:
            call.unauthenticated += 1
            error = Unavailable(*error.args)
        if not isinstance(error, TEMPORARY):
            self._finish(call, error)
            return
        call.cause = error
        call.failures += 1
        if message.subject == call.latest:
            pause = backoff(call.failures, min(call.patience, 1.0))
            self._repeat_after(call, max(pause, parse_duration(reply.headers.get("Kv-Retry-After", ""))))

    def _repeat_after(self, call: Call, pause: float) -> None:
        call.due = now() + pause
        self._ready.append(call)
        self._wake.set()

    def _rescan(self) -> None:
        self._next_scan = 0
        self._wake.set()


def _error_in(reply: Reply, subject: str) -> Error | None:
    kind = reply.headers.get("Kv-Error")
    if kind is not None:
        try:
            return from_reply(kind, reply.json())
        except ValueError, AttributeError:  # Whatever has answered does not speak the protocol.
            return from_reply("internal", {"message": f"the reply to {subject} has the error {kind} and no valid body"})
    if reply.headers.get("Status") != "503":
        return None
    if subject.endswith(("kv.sync", "kv.history")):
        need = "the watch fan-out, kvorum-watch, is running"
    else:
        need = "the cluster has a leader"
    return Unavailable(f"nothing answers {subject}: check the subject prefix, the NATS account, and that {need}")
