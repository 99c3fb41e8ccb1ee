"""Attempts and renewals that are open at the same time, and are answered in any order."""

import asyncio
import json
import socket
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest
from conftest import PATIENCE, accept, until

import kvorum
from kvorum import _clock, _hold, _link, _sender

RESULTS = "Kv-Revision: 7", {"revision": "7", "succeeded": True, "results": [{"delete": {"deleted": "1"}}]}
OMITTED = "Kv-Duplicate: true\r\nKv-Omitted: true", {"revision": "7", "succeeded": True, "results_omitted": True}
REFUSAL = "Kv-Error: no_space", {"message": "the disk is full"}


def reply_subjects(connection: socket.socket, lines: Iterable[str]) -> Iterator[str]:
    for line in lines:
        if line.startswith("PING"):
            connection.sendall(b"PONG\r\n")
        elif line.startswith("HPUB "):
            yield line.split()[2]


def message(subject: str, headers: str, body: object) -> bytes:
    head, text = f"NATS/1.0\r\n{headers}\r\n\r\n", json.dumps(body)
    return f"HMSG {subject} 1 {len(head)} {len(head + text)}\r\n{head}{text}\r\n".encode()


@pytest.mark.usefixtures("patient_link")
@pytest.mark.parametrize("late", [RESULTS, REFUSAL, None], ids=["results", "refusal", "lost"])
def test_a_repeat_without_results_overtakes_the_first_reply(late: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_sender, "REPEAT_WINDOW", PATIENCE)
    monkeypatch.setattr(_sender, "SLOW_PATIENCE", 0.1)

    def serve(listener: socket.socket) -> None:
        connection, _ = accept(listener)
        with connection, connection.makefile() as lines:
            subjects = reply_subjects(connection, lines)
            first, second = next(subjects), next(subjects)
            connection.sendall(message(second, *OMITTED) + (message(first, *late) if late else b""))
            list(subjects)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        pool.submit(serve, listener)
        with kvorum.connect(f"127.0.0.1:{listener.getsockname()[1]}", timeout=2 * PATIENCE) as kv:
            result = pool.submit(kv.txn, then=[kvorum.Delete("/k")]).result(PATIENCE)
    assert result.revision == 7
    if late is RESULTS:
        assert result.results == (1,)
    else:
        with pytest.raises(kvorum.TooLarge):
            _ = result.results


@pytest.mark.parametrize("recovers", [True, False])
def test_a_late_pong_races_the_next_login(recovers: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_link, "CONNECT_TIMEOUT", 2 * PATIENCE)
    monkeypatch.setattr(_link, "OVERLAP", 2 * PATIENCE)
    monkeypatch.setattr(_sender, "REPEAT_WINDOW", PATIENCE)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        login = pool.submit(accept, listener)
        with kvorum.connect(f"127.0.0.1:{listener.getsockname()[1]}", timeout=PATIENCE) as kv:
            first, _ = login.result()
            second, _ = listener.accept() if recovers else accept(listener)
            kept, left = (first, second) if recovers else (second, first)
            with kept, left, kept.makefile() as lines:
                subject = pool.submit(next, reply_subjects(kept, lines))
                left.settimeout(PATIENCE)
                while left.recv(4096):
                    pass
                result = pool.submit(kv.txn, then=[kvorum.Delete("/k")])
                kept.sendall(message(subject.result(), *RESULTS))
                assert result.result().revision == 7


@pytest.mark.parametrize("fails", [False, True])
def test_a_renewal_overtakes_an_unanswered_one(fails: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    clock = Mock(return_value=0)
    monkeypatch.setattr(_clock, "now", clock)
    monkeypatch.setattr(_hold, "now", clock)
    monkeypatch.setattr(_clock, "LONGEST_SLEEP", 0.01)
    renewed = _sender.Reply(b'{"leases": [{}]}', {}, 0)
    renewals: asyncio.Queue[asyncio.Future[_sender.Reply]] = asyncio.Queue()

    def race(_: object) -> asyncio.Future[_sender.Reply]:
        renewals.put_nowait(reply := asyncio.Future())
        return reply

    async def renewal_at(moment: float) -> asyncio.Future[_sender.Reply]:
        clock.return_value = moment
        return await renewals.get()

    async def main() -> None:
        session = Mock(request=AsyncMock(return_value=renewed), spare=Mock(race=race), spawn=asyncio.create_task)
        hold = await _hold.grant(session, 30)
        first, second = await renewal_at(10), await renewal_at(20)
        second.set_result(renewed)
        await asyncio.to_thread(until, lambda: hold._renewed == 20)  # Otherwise the lease ends before 30.
        third = await renewal_at(30)
        if fails:
            first.set_exception(kvorum.Timeout("no reply"))
        else:
            first.set_result(renewed)
        fourth = await renewal_at(40)
        assert hold.problem() is None
        third.set_exception(kvorum.LoginFailed("refused"))
        await asyncio.wait([fourth])  # The end of the hold cancels it.
        assert "renewing it failed: refused" in str(hold.problem())

    asyncio.run(asyncio.wait_for(main(), PATIENCE))
