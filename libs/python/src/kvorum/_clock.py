"""The clock for deadlines, and waits that end at one."""

import asyncio
import contextlib
import functools
import math
import random
import sys
import time
from collections.abc import Callable, Sequence

# A lease expires while this machine is suspended, so the clock must run then. That of time.monotonic does not.
now: Callable[[], float]
if sys.platform == "linux":
    now = functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME)
elif sys.platform == "darwin":
    now = functools.partial(time.clock_gettime, time.CLOCK_MONOTONIC)
else:
    now = time.monotonic

# The timers of asyncio stop during a suspension, so no wait lasts longer than this without reading the clock.
LONGEST_SLEEP = 1.0
# This many keys or events take a few milliseconds to parse.
SLICE = 500


def deadline_after(timeout: float | None) -> float:
    return math.inf if timeout is None else now() + timeout


async def wait_until(event: asyncio.Event, deadline: float) -> bool:
    """Waits for the event, and returns whether it was set before the deadline."""
    while not event.is_set() and now() < deadline:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(min(deadline - now(), LONGEST_SLEEP)):
                await event.wait()
    return event.is_set()


def backoff(failures: int, longest: float) -> float:
    """Returns a pause that doubles with each failure. It is random, so that clients do not retry in step."""
    return min(0.025 * 2.0 ** min(failures, 16), longest) * random.uniform(0.5, 1)


async def for_each[T](items: Sequence[T], function: Callable[[T], object]) -> None:
    """Calls a function for each item, and lets the loop renew leases in between."""
    for count, item in enumerate(items, 1):
        function(item)
        if count % SLICE == 0:
            await asyncio.sleep(0)
