"""Fixtures for the package's own tests. tests/conformance runs them, and has the tests with faults."""

import asyncio
import json
import os
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import kvorum

# This only ends a wait that would never finish.
PATIENCE = 120
NONCE = b"nonce"


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


def program() -> str:
    path = shutil.which("kvorum", path=os.environ.get("KVORUM_BIN"))
    assert path is not None
    return path


def command(*arguments: str) -> str:
    return subprocess.run([program(), *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


def accept(listener: socket.socket) -> tuple[socket.socket, dict[str, Any]]:
    """Lets a client log in, and then reads no more. Returns the connection and the client's CONNECT."""
    listener.settimeout(PATIENCE)
    connection, _ = listener.accept()
    connection.settimeout(PATIENCE)
    connection.sendall(b'INFO {"headers": true, "max_payload": 67108864, "nonce": "%s"}\r\n' % NONCE)
    with connection.makefile("rb") as lines:
        login = json.loads(lines.readline().removeprefix(b"CONNECT "))
        assert lines.readline() == b"PING\r\n"
    connection.sendall(b"PONG\r\n")
    return connection, login


@pytest.fixture
def patient_link(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keeps a client on its first connection, since `accept` serves no second one."""
    monkeypatch.setattr("kvorum._link.CONNECT_TIMEOUT", PATIENCE)
    monkeypatch.setattr("kvorum._monitor.SILENCE", PATIENCE)


class Awaited:
    """Calls the methods of an asyncio object from blocking code, so that one test covers both APIs."""

    def __init__(self, target: Any, loop: asyncio.AbstractEventLoop) -> None:
        self._target = target
        self._loop = loop

    def __getattr__(self, name: str) -> Any:
        member = getattr(self._target, name)
        if not callable(member):
            return member

        async def call(*arguments: Any, **options: Any) -> Any:
            result = member(*arguments, **options)
            return await result if hasattr(result, "__await__") else result

        def block(*arguments: Any, **options: Any) -> Any:
            result = asyncio.run_coroutine_threadsafe(call(*arguments, **options), self._loop).result()
            return Awaited(result, self._loop) if type(result).__module__ == "kvorum.aio" else result

        return block


@pytest.fixture(params=["blocking", "asyncio"])
def api(request: pytest.FixtureRequest) -> Iterator[Any]:
    if request.param == "blocking":
        yield kvorum
        return
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    yield Awaited(kvorum.aio, loop)
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()


@pytest.fixture
def kv(api: Any, kvorum_url: str) -> Iterator[Any]:
    client = api.connect(kvorum_url, timeout=PATIENCE)
    yield client
    client.close()
