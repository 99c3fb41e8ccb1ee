"""The contender of the guide to leader election runs as printed."""

import contextlib
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from conftest import PATIENCE, command, until

import kvorum

GUIDE = Path(__file__).parents[3] / "docs/use/leader-election.md"


@contextlib.contextmanager
def contender(name: str, url: str, pause: int = 0) -> Iterator[subprocess.Popen[str]]:
    (source,) = re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)
    source = source.replace("time.sleep(ttl)", f"time.sleep({pause})")  # It matters only after a restore.
    # If the tests run as a background job, they ignore Ctrl-C. The program must not inherit that.
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    process = subprocess.Popen([sys.executable, "-B", "-c", source, name, url], stdout=subprocess.PIPE, text=True)
    signal.signal(signal.SIGINT, previous)
    with process:
        try:
            yield process
        finally:
            process.kill()


def expect(process: subprocess.Popen[str], start: str) -> str:
    """Returns the rest of the next line, which must begin with start."""
    assert process.stdout is not None
    line = process.stdout.readline()
    assert line.startswith(start)
    return line.removeprefix(start)


def test_contender(kvorum_client: kvorum.Client, kvorum_url: str) -> None:
    with contender("server-1", kvorum_url) as first:
        first_token = int(expect(first, "server-1 leads with token "))
        until(lambda: kvorum_client.get("/schedule"))

        with contender("server-2", kvorum_url) as second:
            until(lambda: "server-2" in command("--server", kvorum_url, "lock", "--list", "/leader"))
            leader = kvorum_client.leader("/leader")
            assert leader is not None
            kvorum_client.delete(leader.key)
            expect(first, "server-1 does not lead: ")
            second_token = int(expect(second, "server-2 leads with token "))

            second.send_signal(signal.SIGINT)
            assert second.wait(PATIENCE) == 0

        assert first_token < second_token < int(expect(first, "server-1 leads with token "))


def test_ctrl_c_ends_the_pause(kvorum_client: kvorum.Client, kvorum_url: str) -> None:
    with contender("server-1", kvorum_url, pause=3600) as process:
        expect(process, "server-1 leads with token ")
        leader = kvorum_client.leader("/leader")
        assert leader is not None
        kvorum_client.delete(leader.key)
        expect(process, "server-1 does not lead: ")

        process.send_signal(signal.SIGINT)
        assert process.wait(PATIENCE) == 0
