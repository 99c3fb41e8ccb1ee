"""Fixtures that run tests against a throw-away Kvorum node. pytest loads them once the package is installed."""

import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import kvorum

# This only ends a start that would never finish, so it leaves room for a very busy machine.
_START_TIMEOUT = 120


@pytest.fixture(scope="session")
def _kvorum_node() -> Iterator[str]:
    program = shutil.which("kvorum", path=os.environ.get("KVORUM_BIN") or None)
    if program is None:
        pytest.fail("the program kvorum is missing: add its directory to PATH, or set KVORUM_BIN", pytrace=False)
    with tempfile.TemporaryDirectory(prefix="kvorum-") as directory:
        log = Path(directory, "dev.log")
        command = [program, "dev", "--nodes=1", "--client-port=0", "--etcd-port=0", "--console-port=0"]
        # The node must not pick up settings that are meant for a real cluster.
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("KVORUM_", "NATS_"))}
        with log.open("wb") as output:
            node = subprocess.Popen(
                [*command, f"--data-dir={directory}/data"],
                env=environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
            )
        try:
            yield _await_url(node, log)
        finally:
            node.terminate()
            node.wait()


def _await_url(node: subprocess.Popen[bytes], log: Path) -> str:
    deadline = time.monotonic() + _START_TIMEOUT
    while node.poll() is None and time.monotonic() < deadline:
        ready = re.search(r"NATS_URL=(\S+).*^ready$", log.read_text(), re.DOTALL | re.MULTILINE)
        if ready:
            return ready[1]
        time.sleep(0.02)
    pytest.fail(f"kvorum dev did not start:\n{log.read_text()}", pytrace=False)


@pytest.fixture
def kvorum_url(_kvorum_node: str) -> str:
    """The URL of a Kvorum node without keys. The tests of a session share the node, so revisions continue."""
    with kvorum.connect(_kvorum_node, timeout=_START_TIMEOUT) as client:
        for first_byte in {entry.key.encode(errors="surrogateescape")[:1] for entry in client.list("", keys_only=True)}:
            client.delete_prefix(first_byte)
    return _kvorum_node


@pytest.fixture
def kvorum_client(kvorum_url: str) -> Iterator[kvorum.Client]:
    """A blocking client of the node at kvorum_url."""
    with kvorum.connect(kvorum_url) as client:
        yield client
