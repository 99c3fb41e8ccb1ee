"""A cancellation does not spread between the client and the application's asynchronous functions."""

import asyncio

import pytest

from kvorum._threads import call_application


def test_an_abandoned_call_leaves_a_shared_refresh_running() -> None:
    async def run() -> None:
        loop, started = asyncio.get_running_loop(), asyncio.Event()
        refresh: asyncio.Future[str] = loop.create_future()

        async def password() -> str:
            started.set()
            return await refresh

        call = asyncio.create_task(call_application(password, loop))
        await started.wait()
        others = asyncio.all_tasks() - {call, asyncio.current_task()}
        call.cancel()
        await asyncio.wait(others, return_when=asyncio.FIRST_COMPLETED)
        assert not refresh.cancelled()

    asyncio.run(run())


def test_a_cancelled_function_is_an_ordinary_failure() -> None:
    async def password() -> str:
        raise asyncio.CancelledError

    async def run() -> None:
        await call_application(password, asyncio.get_running_loop())

    with pytest.raises(RuntimeError, match="cancelled"):
        asyncio.run(run())
