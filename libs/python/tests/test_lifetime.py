"""Registrations, and what becomes of a client that is dropped or outlives the main thread."""

import asyncio
import gc
import subprocess
import sys
from typing import Any

import pytest
from conftest import PATIENCE, command, until

import kvorum
from kvorum import _register


def test_a_registration_comes_back(kv: Any, kvorum_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_register, "CHECK_INTERVAL", 0.05)
    kv.put("/web/a", "of a predecessor")
    registration = kv.register("/web/a", "here", ttl=PATIENCE)
    first = kv.get("/web/a")
    assert (first.text(), registration.error) == ("here", None)
    command("--server", kvorum_url, "lease", "revoke", first.lease)
    until(lambda: kv.get("/web/a"))

    taken = kv.put("/web/a", "of a successor")
    until(lambda: "overwritten" in str(registration.error))
    kv.delete("/web/a", if_revision=taken)
    until(lambda: registration.error is None)
    assert kv.get("/web/a").text() == "here"

    registration.release()
    assert kv.get("/web/a") is None
    assert isinstance(registration.error, kvorum.Closed)


def test_a_dropped_client_is_freed_after_its_lock_and_view(kvorum_url: str) -> None:
    kv = kvorum.connect(kvorum_url, timeout=PATIENCE)
    thread = kv._runtimes.current()._thread
    lock, view = kv.lock("/l", ttl=PATIENCE), kv.view("/")
    del kv
    gc.collect()
    view.wait(lock.put("/k", ""))
    lock.release()
    view.close()
    until(lambda: not thread.is_alive())


def test_a_name_is_resolved_after_the_main_thread_has_returned(kvorum_url: str) -> None:
    source = f"""
import threading, kvorum
kv = kvorum.connect({kvorum_url.replace("127.0.0.1", "localhost")!r}, timeout={PATIENCE}, token=lambda: "ignored")
def work():
    threading.main_thread().join()
    kv._runtimes.current().session.link.connection.socket.shutdown(2)
    print(kv.get("/k"))
threading.Thread(target=work).start()
"""
    assert subprocess.check_output([sys.executable, "-c", source], text=True) == "None\n"


def test_openings_are_tasks(kvorum_url: str) -> None:
    async def main() -> None:
        async with await asyncio.create_task(kvorum.aio.connect(kvorum_url, timeout=PATIENCE)) as kv:
            leadership = await asyncio.create_task(kv.campaign("/e", "first", ttl=PATIENCE))
            async with asyncio.TaskGroup() as group:
                group.create_task(kv.campaign("/e", "cancelled", ttl=PATIENCE)).cancel()
                group.create_task(kv.campaign("/e", "second", ttl=PATIENCE))
                await leadership.release()
            assert [entry.text() async for entry in kv.scan("/e/")] == ["second"]

    asyncio.run(main())
