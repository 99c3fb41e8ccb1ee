"""Locks, leases and elections, and what they do on an interrupt, a cancellation and close."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import threading
from typing import Any

import pytest
from conftest import PATIENCE, command, until

import kvorum
from kvorum import Get, Missing, Put, _hold

TTL = PATIENCE


def test_timeout_leaves_the_queue(kv: Any) -> None:
    first = kv.lock("/l", ttl=TTL, timeout=0)
    assert kv.leader("/l").text() == f"{socket.gethostname()} pid {os.getpid()}"
    for timeout in 0, 0.1:
        with pytest.raises(kvorum.LockTimeout):
            kv.lock("/l", ttl=TTL, timeout=timeout)
    until(lambda: [entry.create_revision for entry in kv.list("/l/")] == [first.fence])
    assert first.wait_lost(0.01) is False
    first.release()
    first.release()
    assert (first.held, first.wait_lost()) == (False, True)
    assert kv.lock("/l", ttl=TTL, timeout=0).fence > first.fence


def test_fenced_transaction_tells_a_failed_condition_from_a_loss(kv: Any) -> None:
    lock = kv.lock("/l", ttl=TTL)
    assert lock.txn(when=[Missing("/k")], then=[Put("/k", "1")])
    result = lock.txn(when=[Missing("/k")], then=[Put("/k", "2")], otherwise=[Get("/k")])
    assert (result.succeeded, result.results[0].value) == (False, b"1")
    assert kv.txn(when=[kvorum.Held("/l", lock.fence)])
    assert lock.delete("/k") is True


def test_fenced_writes_take_conditions(kv: Any) -> None:
    lock = kv.lock("/l", ttl=TTL)
    revision = lock.put("/k", "1", if_unchanged=None)
    for write in (lambda: lock.put("/k", "2", if_revision=0), lambda: lock.delete("/k", if_unchanged=None)):
        with pytest.raises(kvorum.CompareFailed) as failed:
            write()
        assert failed.value.mod_revision == revision
    assert lock.delete("/k", if_revision=lock.put("/k", "2", if_unchanged=kv.get("/k"))) is True
    kv.delete_prefix("/l/")
    with pytest.raises(kvorum.LockLost):
        lock.put("/k", "3", if_revision=0)


@pytest.mark.parametrize("use", ["put", "txn", "proclaim", "release"])
def test_the_store_refuses_a_holder_that_has_not_noticed(kv: Any, monkeypatch: pytest.MonkeyPatch, use: str) -> None:
    async def unaware(*_: object) -> None:
        await asyncio.Event().wait()

    monkeypatch.setattr(_hold, "observe", unaware)
    lock = kv.campaign("/l", "me", ttl=TTL)
    kv.delete_prefix("/l/")
    lock.check()
    uses = {
        "put": lambda: lock.put("/k", "late"),
        "txn": lambda: lock.txn(when=[kvorum.Exists("/k")], otherwise=[Put("/k", "late")]),
        "proclaim": lambda: lock.proclaim("late"),
        "release": lambda: lock.release(),
    }
    with pytest.raises(kvorum.LockLost):
        uses[use]()
    assert kv.list("") == []


def test_the_exception_of_the_block_is_not_hidden(kvorum_client: kvorum.Client) -> None:
    def work() -> None:
        with kvorum_client.lock("/l", ttl=TTL) as lock:
            kvorum_client.delete_prefix("/l/")
            assert lock.wait_lost(PATIENCE)
            raise KeyError

    with pytest.raises(KeyError) as raised:
        work()
    assert "its key was deleted" in raised.value.__notes__[0]


def test_a_loss_cancels_the_body_and_not_the_task(kvorum_url: str) -> None:
    async def work(kv: kvorum.aio.Client) -> None:
        async with kv.lock("/l", ttl=TTL):
            await kv.delete_prefix("/l/")
            await asyncio.sleep(PATIENCE)
            pytest.fail("the body was not cancelled")

    async def main() -> None:
        async with kvorum.aio.connect(kvorum_url) as kv:
            with pytest.raises(kvorum.LockLost, match="its key was deleted"):
                await work(kv)
            async with kv.lock("/l", ttl=TTL) as lock:
                await lock.release()
                await kv.put("/k", "the body continues after its own release")
        assert [task.cancelling() for task in asyncio.all_tasks()] == [0]

    asyncio.run(main())


def test_cancellation_at_any_point_leaves_no_holder(kvorum_url: str) -> None:
    async def hold(kv: kvorum.aio.Client) -> None:
        async with kv.lock("/l", ttl=10 * PATIENCE):
            await asyncio.Event().wait()

    async def main() -> None:
        async with kvorum.aio.connect(kvorum_url) as kv:
            for step in range(40):
                task = asyncio.create_task(hold(kv))
                await asyncio.sleep(step / 4000)
                task.cancel()
                await asyncio.wait([task])
                assert task.cancelled()
            await kv.lock("/l", ttl=TTL, timeout=PATIENCE)

    asyncio.run(main())


@pytest.mark.parametrize(
    "waiter",
    [
        "kvorum.connect(url).lock('/l', ttl=1000)",
        "async def main(): await (await kvorum.aio.connect(url)).lock('/l', ttl=1000)\nasyncio.run(main())",
    ],
)
def test_ctrl_c_leaves_the_queue(kvorum_client: kvorum.Client, kvorum_url: str, waiter: str) -> None:
    kvorum_client.lock("/l", ttl=TTL)
    setup = "import asyncio, signal, kvorum; signal.signal(signal.SIGINT, signal.default_int_handler)"
    with subprocess.Popen([sys.executable, "-c", f"{setup}; url = {kvorum_url!r}\n{waiter}"]) as process:
        until(lambda: len(kvorum_client.list("/l/")) == 2)
        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == -signal.SIGINT
    until(lambda: len(kvorum_client.list("/l/")) == 1)


def test_election(kv: Any, kvorum_client: kvorum.Client) -> None:
    leaders = kvorum_client.observe("/e")
    assert next(leaders) is kv.leader("/e") is None
    leadership = kv.campaign("/e", "one", ttl=TTL)
    assert next(leaders) == kv.leader("/e")
    leadership.proclaim(b"\xff")
    assert (kv.leader("/e").value, kv.leader("/e").create_revision) == (b"\xff", leadership.fence)
    assert next(leaders) == kv.leader("/e")
    leadership.release()
    assert next(leaders) is None


def test_a_revoked_lease_is_reported(kv: Any, kvorum_url: str) -> None:
    lease = kv.lease(ttl=TTL)
    kv.put("/k", "", lease=lease)
    assert kv.get("/k").lease == lease.id
    command("--server", kvorum_url, "lease", "revoke", lease.id)
    with pytest.raises(kvorum.LeaseLost, match="revoked"):
        lease.release()


def test_close_leaves_nothing(api: Any, kvorum_url: str) -> None:
    threads = set(threading.enumerate())
    kv = api.connect(kvorum_url.replace("127.0.0.1", "localhost"), timeout=PATIENCE)
    lock, lease, view = kv.lock("/l", ttl=TTL), kv.lease(ttl=TTL), kv.view("/")
    kv.put("/k", "", lease=lease)
    errors = []

    def wait() -> None:
        with pytest.raises(kvorum.Closed) as raised:
            kv.lock("/l", ttl=TTL)
        errors.append(raised)

    waiter = threading.Thread(target=wait)
    waiter.start()
    until(lambda: len(kv.list("/l/")) == 2)
    kv.close()
    kv.close()
    waiter.join()
    assert errors
    assert {thread.name for thread in set(threading.enumerate()) - threads} <= {"kvorum-call"}
    until(lambda: set(threading.enumerate()) <= threads)
    assert command("--server", kvorum_url, "lease", "list", "-o", "json").count(lease.id) == 0
    with kvorum.connect(kvorum_url) as other:
        assert other.list("") == []
    for expected, call in (kvorum.LockLost, lock.check), (kvorum.Closed, view.snapshot), (kvorum.Closed, kv.lease):
        with pytest.raises(expected, match="closed"):
            call()
