"""The hand-over of work between threads."""

import asyncio
from collections import deque
from collections.abc import Callable


class Mailbox:
    """Passes functions to an event loop, and wakes it only once for a burst of them."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._functions: deque[Callable[[], object]] = deque()
        self._scheduled = False

    def post(self, function: Callable[[], object]) -> None:
        self._functions.append(function)
        if not self._scheduled:
            self._wake()

    def post_from(self, running: asyncio.AbstractEventLoop, function: Callable[[], object]) -> None:
        """Like post, but lets the running loop finish its iteration first, so only a loop that never blocks may use it.

        A thread that is woken earlier only competes for the GIL with the rest of the burst.
        """
        self._functions.append(function)
        if not self._scheduled:
            self._scheduled = True
            running.call_soon(self._drain if running is self.loop else self._wake)

    def _wake(self) -> None:
        try:
            self._scheduled = True
            self.loop.call_soon_threadsafe(self._drain)
        except RuntimeError:  # The loop is closed, so nobody waits for the function.
            pass
        except BaseException:  # A KeyboardInterrupt must not leave the mailbox asleep for ever.
            self._scheduled = False
            raise

    def _drain(self) -> None:
        self._scheduled = False
        for _ in range(len(self._functions)):
            self._functions.popleft()()


class Mailboxes:
    """The mailbox of the client's own loop, and that of the loop that has called the client last."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.own = self._callers = Mailbox(loop)

    def current(self) -> Mailbox:
        """Returns a mailbox of the running loop."""
        loop = asyncio.get_running_loop()
        if loop is self.own.loop:
            return self.own
        mailbox = self._callers
        if mailbox.loop is not loop:
            mailbox = self._callers = Mailbox(loop)
        return mailbox
