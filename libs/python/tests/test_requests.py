"""Many calls at once, and what becomes of them without replies."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from conftest import PATIENCE, accept

import kvorum
from kvorum import _sender, _session


def test_more_calls_than_the_window_from_several_loops(kvorum_url: str) -> None:
    async def write(kv: kvorum.aio.Client) -> list[int]:
        return await asyncio.gather(*(kv.put("/k", "") for _ in range(_sender.WINDOW)))

    async def main() -> None:
        async with kvorum.aio.connect(kvorum_url, timeout=PATIENCE) as kv:
            first, second = await asyncio.gather(write(kv), asyncio.to_thread(asyncio.run, write(kv)))
            assert len({*first, *second}) == (await kv.get("/k")).version == 2 * _sender.WINDOW

    asyncio.run(main())


def attempts(connection: socket.socket, lines: Iterable[str]) -> Iterator[str]:
    """Answers pings, and yields the subjects of writes. No write may be repeated before two pongs."""
    pongs = 0
    sent: dict[str, int] = {}
    for line in lines:
        if line.startswith("PING"):
            connection.sendall(b"PONG\r\n")
            pongs += 1
        elif line.startswith("HPUB "):
            subject = line.split()[1]
            assert subject not in sent or pongs >= sent[subject] + 2
            sent[subject] = pongs
            yield subject


Scenario = Callable[[kvorum.aio.Client, Callable[[], Awaitable[str]]], Awaitable[None]]


@pytest.fixture
def without_replies(monkeypatch: pytest.MonkeyPatch, patient_link: None) -> Callable[[Scenario], None]:
    """Runs a scenario with a window of two calls. Its second argument waits for the subject of the next attempt."""
    monkeypatch.setattr(_sender, "WINDOW", 2)
    monkeypatch.setattr(_sender, "REPEAT_WINDOW", PATIENCE)

    async def run(scenario: Scenario) -> None:
        with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
            accepted = pool.submit(accept, listener)
            async with kvorum.aio.connect(f"127.0.0.1:{listener.getsockname()[1]}", timeout=PATIENCE) as kv:
                connection, _ = accepted.result()
                with connection, connection.makefile() as lines:
                    subjects = attempts(connection, lines)
                    await scenario(kv, lambda: asyncio.to_thread(next, subjects, ""))

    return lambda scenario: asyncio.run(run(scenario))


def test_close_tells_sent_writes_from_queued_ones(without_replies: Callable[[Scenario], None]) -> None:
    async def scenario(kv: kvorum.aio.Client, attempt: Callable[[], Awaitable[str]]) -> None:
        writes = asyncio.gather(*(kv.put(f"/{name}", "") for name in "abcde"), return_exceptions=True)
        while await attempt() != "kv.put.b":
            pass
        assert await attempt() in ("kv.put.a", "kv.put.b")
        await kv.close()
        assert {type(error) for error in await writes} == {kvorum.Closed}
        assert [error.maybe_applied for error in await writes] == [True, True, False, False, False]
        with pytest.raises(kvorum.Closed):
            await kv.get("/a")

    without_replies(scenario)


def test_a_large_write_fills_the_window(without_replies: Callable[[Scenario], None]) -> None:
    async def scenario(kv: kvorum.aio.Client, attempt: Callable[[], Awaitable[str]]) -> None:
        large = asyncio.create_task(kv.put("/large", bytes(2 * _sender.PLACE_BYTES)))
        small = [asyncio.create_task(kv.put(f"/{name}", "")) for name in "ab"]
        assert [await attempt(), await attempt()] == ["kv.put.large"] * 2
        large.cancel()
        while (subject := await attempt()) == "kv.put.large":
            pass
        assert [subject, await attempt()] == ["kv.put.a", "kv.put.b"]
        for write in small:
            write.cancel()

    without_replies(scenario)


def test_a_cancelled_write_is_not_sent_again(without_replies: Callable[[Scenario], None]) -> None:
    async def scenario(kv: kvorum.aio.Client, attempt: Callable[[], Awaitable[str]]) -> None:
        writes = [asyncio.create_task(kv.put(f"/{name}", "")) for name in "abcd"]
        await attempt()
        for write in writes[2], writes[0]:
            write.cancel()
        before = set()
        while (subject := await attempt()) != "kv.put.d":
            before.add(subject)
        assert "kv.put.c" not in before
        assert {await attempt(), await attempt()} <= {"kv.put.b", "kv.put.d"}
        for write in writes:
            write.cancel()

    without_replies(scenario)


def test_a_queued_call_that_expires_was_not_sent(without_replies: Callable[[Scenario], None]) -> None:
    async def scenario(kv: kvorum.aio.Client, attempt: Callable[[], Awaitable[str]]) -> None:
        sent = [asyncio.create_task(kv.put(f"/{name}", "")) for name in "ab"]
        await attempt()
        kv._session.timeout = 0  # Only the queued call gets a short timeout.
        queued = asyncio.create_task(kv.put("/c", ""))
        await asyncio.sleep(0)
        await kv._runtimes.current().run_async(lambda _: asyncio.sleep(0))  # The client's thread has queued it now.
        for write in sent:
            write.cancel()
        with pytest.raises(kvorum.Overloaded, match="not sent") as refused:
            await queued
        assert not refused.value.maybe_applied

    without_replies(scenario)


def test_a_write_that_is_too_large_to_repeat_may_have_been_applied(without_replies: Callable[[Scenario], None]) -> None:
    async def scenario(kv: kvorum.aio.Client, attempt: Callable[[], Awaitable[str]]) -> None:
        write = asyncio.create_task(kv.put("/a", ""))
        await attempt()
        # A later attempt can have one more header than the first, or go to a server with a lower limit.
        kv._session.link.connection.nats._max_payload = 1
        pongs = asyncio.ensure_future(attempt())
        with pytest.raises(kvorum.Timeout, match="accepts messages of 1;") as unanswered:
            await write
        assert unanswered.value.maybe_applied
        await kv.close()
        assert await pongs == ""

    without_replies(scenario)


def test_an_overtaken_grant_leaves_no_lease(kvorum_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    request = _session.Session.request
    grant: dict[str, str] = {}
    delayed: list[dict[str, str]] = []

    async def reorder(session: _session.Session, subject: str, body: Any, **options: Any) -> _sender.Reply:
        """The grant gets no reply, and is applied after the next request."""
        if subject == "kv.lease.grant":
            grant.update(body)
            delayed.append(body)
            raise kvorum.Timeout("no reply")
        try:
            return await request(session, subject, body, **options)
        finally:
            if delayed:
                await request(session, "kv.lease.grant", delayed.pop(), write=True)

    with monkeypatch.context() as patch, kvorum.connect(kvorum_url, timeout=PATIENCE) as kv:
        patch.setattr(_session.Session, "request", reorder)
        with pytest.raises(kvorum.Timeout):
            kv.lease(ttl=PATIENCE)
    assert not delayed
    with kvorum.connect(kvorum_url, timeout=PATIENCE) as kv, pytest.raises(kvorum.LeaseNotFound):
        kv.put("/k", "", lease=grant["id"])
