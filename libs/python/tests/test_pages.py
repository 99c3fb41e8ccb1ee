"""The size of pages, and the time that parsing them takes from the renewals of leases."""

import asyncio
import json
from collections import Counter
from typing import Any

import pytest
from conftest import PATIENCE

import kvorum
from kvorum import _pages, _sender, _session


def test_pages_shrink_after_a_timeout_on_a_busy_line(kvorum_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes: list[int] = []

    async def time_out(session: _session.Session, _: str, body: Any, *__: Any, **___: Any) -> _sender.Reply:
        session.link.monitor.busy_time += len(sizes)  # The line is idle during the first call.
        sizes.append(body["max_bytes"] >> 10)
        raise kvorum.Timeout("no reply")

    with kvorum.connect(kvorum_url, timeout=PATIENCE) as kv:
        monkeypatch.setattr(_session.Session, "request", time_out)
        for _ in range(5):
            with pytest.raises(kvorum.Timeout):
                kv.list("/")
    assert sizes == [512, 512, 128, 32, 32]


def test_parsing_a_list_lets_renewals_run(kvorum_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    keys, turn = 20_000, 0

    def advance() -> None:
        nonlocal turn
        turn += 1

    def parse(_: object) -> int:
        """Entries get the same number unless the loop that renews leases has run in between."""
        asyncio.get_running_loop().call_soon(advance)
        return turn

    async def page(*_: Any) -> _sender.Reply:
        return _sender.Reply(json.dumps({"revision": "1", "kvs": [{}] * keys}).encode(), {}, 0)

    with kvorum.connect(kvorum_url, timeout=PATIENCE) as kv:
        monkeypatch.setattr(_session.Session, "request_page", page)
        monkeypatch.setattr(_pages, "parse_entry", parse)
        turns = Counter(kv.list("/"))
    assert turns.total() == keys
    assert max(turns.values()) <= 1000
