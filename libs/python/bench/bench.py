"""Compares the package with nats-py, and with aetcd on etcd. `make bench-clients` runs it.

The arguments are the URL of a Kvorum node, the port of etcd on this machine, the number of rounds, and the seconds
of one measurement. The output is rows of a Markdown table.
"""

import asyncio
import itertools
import secrets
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import aetcd
import nats

import kvorum

CALLERS = 64
VALUE = b"x" * 256
TIMEOUT = 10

Call = Callable[[int], object]


class Client(NamedTuple):
    name: str
    repeat: Callable[..., Awaitable[int]]
    put: Call
    get: Call
    baseline: str  # The name of the client that this one is compared with.


async def in_tasks(call: Callable[[int], Awaitable[object]], end: float) -> int:
    """Repeats a call until `end` in each of the callers, and returns the number of calls."""

    async def caller(number: int) -> int:
        calls = 0
        while time.monotonic() < end:
            await call(number)
            calls += 1
        return calls

    return sum(await asyncio.gather(*map(caller, range(CALLERS))))


async def in_threads(call: Call, end: float) -> int:
    def caller(number: int) -> int:
        calls = 0
        while time.monotonic() < end:
            call(number)
            calls += 1
        return calls

    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(CALLERS) as pool:
        return sum(await asyncio.gather(*(loop.run_in_executor(pool, caller, number) for number in range(CALLERS))))


async def compare(clients: list[Client], operation: str, rounds: int, seconds: float) -> None:
    """The clients take turns, so that a change of the machine's speed affects all of them. Round 0 warms up."""
    rates: dict[str, list[float]] = {client.name: [] for client in clients}
    costs: dict[str, list[float]] = {client.name: [] for client in clients}
    for number, client in itertools.product(range(rounds + 1), clients):
        start, cpu = time.monotonic(), time.process_time()
        calls = await client.repeat(getattr(client, operation), start + seconds)
        if number > 0:
            rates[client.name].append(calls / (time.monotonic() - start))
            costs[client.name].append((time.process_time() - cpu) / calls * 1e6)
    for client in clients:
        ratios = [own / other for own, other in zip(rates[client.name], rates[client.baseline], strict=True)]
        ratio = f"{statistics.median(ratios):.0%} of {client.baseline} ({min(ratios):.0%} to {max(ratios):.0%})"
        rate, cost = statistics.median(rates[client.name]), statistics.median(costs[client.name])
        shown = "" if client.baseline == client.name else ratio
        print(f"| {operation} | {client.name} | {rate:,.0f} | {cost:.0f} | {shown} |")


async def main(url: str, etcd_port: int, rounds: int, seconds: float) -> None:
    loop = asyncio.get_running_loop()
    id_prefix, ids = secrets.token_urlsafe(16), itertools.count()
    async with (
        await nats.connect(url) as nc,
        kvorum.aio.connect(url) as kv,
        aetcd.Client("127.0.0.1", etcd_port) as etcd,
    ):

        async def bare_put(number: int) -> int:
            headers = {"Nats-Msg-Id": f"{id_prefix}{next(ids)}"}
            reply = await nc.request(f"kv.put.bench.{number}", VALUE, TIMEOUT, headers=headers)
            return int(reply.headers["Kv-Revision"])

        async def bare_get(number: int) -> bytes:
            reply = await nc.request(f"kv.get.bench.{number}", b"", TIMEOUT)
            assert "Kv-Error" not in reply.headers
            return reply.data

        with kvorum.connect(url) as blocking:
            clients = [
                Client("nats-py", in_tasks, bare_put, bare_get, "nats-py"),
                Client(
                    "kvorum.aio",
                    in_tasks,
                    lambda number: kv.put(f"/bench/{number}", VALUE),
                    lambda number: kv.get(f"/bench/{number}"),
                    "nats-py",
                ),
                Client(
                    "nats-py from threads",
                    in_threads,
                    lambda number: asyncio.run_coroutine_threadsafe(bare_put(number), loop).result(),
                    lambda number: asyncio.run_coroutine_threadsafe(bare_get(number), loop).result(),
                    "nats-py",
                ),
                Client(
                    "kvorum, blocking",
                    in_threads,
                    lambda number: blocking.put(f"/bench/{number}", VALUE),
                    lambda number: blocking.get(f"/bench/{number}"),
                    "nats-py from threads",
                ),
                Client(
                    "aetcd on etcd",
                    in_tasks,
                    lambda number: etcd.put(b"/bench/%d" % number, VALUE),
                    lambda number: etcd.get(b"/bench/%d" % number),
                    "kvorum.aio",
                ),
            ]
            for operation in ("put", "get"):
                await compare(clients, operation, rounds, seconds)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])))
