"""A client on the program's NATS connection. tests/conformance has the tests with faults."""

import asyncio
import time

import nats
import pytest
from conftest import PATIENCE

import kvorum


def test_the_connection_is_left_as_it_was(kvorum_url: str) -> None:
    async def main() -> None:
        nc = await nats.connect(kvorum_url, inbox_prefix="_INBOX.own")
        replies = await nc.subscribe("_INBOX.own.>")
        options, subscriptions = dict(nc.options), set(nc._subs)
        async with asyncio.timeout(PATIENCE), kvorum.aio.connect(nc, timeout=PATIENCE) as kv:
            view, lock = await kv.view("/flags/"), await kv.lock("/l", ttl=PATIENCE)
            await nc.force_reconnect()
            await view.wait(await lock.put("/flags/a", ""))
            assert list(view) == ["/flags/a"]
            await replies.next_msg(PATIENCE)
        assert (nc.options, set(nc._subs)) == (options, subscriptions)
        assert b'"leader"' not in (await nc.request("kv.elect.leader", b'{"name": "/l"}', PATIENCE)).data
        await nc.close()

    asyncio.run(main())


@pytest.mark.parametrize("end", ["close", "drain"])
def test_closing_the_connection_closes_the_client(kvorum_url: str, end: str) -> None:
    async def main() -> None:
        nc = await nats.connect(kvorum_url)
        async with asyncio.timeout(PATIENCE), kvorum.aio.connect(nc, timeout=10 * PATIENCE) as kv:
            watch, lock = await kv.watch("/quiet/"), await kv.lock("/l", ttl=10 * PATIENCE)
            await getattr(nc, end)()
            assert await lock.wait_lost()
            assert await anext(watch, None) is None
            with pytest.raises(kvorum.Closed):
                await kv.get("/k")
        with pytest.raises(kvorum.Closed):
            await kvorum.aio.connect(nc, timeout=10 * PATIENCE)

    asyncio.run(main())


def test_a_blocked_loop_loses_the_lock(kvorum_url: str) -> None:
    async def main() -> None:
        nc = await nats.connect(kvorum_url)
        async with kvorum.aio.connect(nc, timeout=PATIENCE) as kv:
            lock = await kv.lock("/l", ttl=2)
            time.sleep(2)  # noqa: ASYNC251
            with pytest.raises(kvorum.LockLost):
                lock.check()
        await nc.close()

    asyncio.run(main())


def test_options_of_a_connection_are_refused() -> None:
    with pytest.raises(kvorum.BadRequest, match="token does not apply"):
        kvorum.aio.connect(nats.NATS(), token="ignored")
    with pytest.raises(TypeError, match=r"kvorum\.aio\.connect"):
        kvorum.connect(nats.NATS())
