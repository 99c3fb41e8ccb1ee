"""Watches and views, without faults."""

import asyncio
import gc
import itertools
import json
import threading
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from conftest import PATIENCE, command, until
from nats.aio.msg import Msg

import kvorum
from kvorum import _encoding, _follow, _hints, _replica, _session


@pytest.mark.parametrize(
    ("prefix", "exact"),
    [
        *[(prefix, False) for prefix in ["", "/", "//", "/a/", "/a/b", "a.é */", "/~/", "/deep" * 20 + "/"]],
        *[(key, True) for key in ["/a/b", "~", "/deep" * 20, "/" + "é" * 400]],
    ],
)
def test_hints_reach_every_span(
    kvorum_client: kvorum.Client, monkeypatch: pytest.MonkeyPatch, prefix: str, exact: bool
) -> None:
    monkeypatch.setattr(_follow, "POLL_INTERVAL", 10 * PATIENCE)
    key = prefix if exact else prefix + "k/1"
    with kvorum_client.watch(prefix, exact=exact) as watch:
        assert watch.next(timeout=0.05) is None
        if prefix:
            kvorum_client.put(prefix + "x" if exact else "outside", "")
        revision = kvorum_client.put(key, "v")
        change = watch.next(PATIENCE)
    assert change is not None
    assert (change.revision, [event.key for event in change.events]) == (revision, [key])


def test_a_revision_of_several_pages_arrives_whole(kv: Any) -> None:
    keys = [f"/many/{number:04}" + "k" * 4000 for number in range(1500)]
    for start in range(0, len(keys), 100):
        revision = kv.txn(then=[kvorum.Put(key, "") for key in keys[start : start + 100]]).revision
    kv.delete_prefix("/many/")
    change = kv.watch("/many/", after=revision).next()
    assert [(event.type, event.key) for event in change.events] == [("delete", key) for key in keys]


def test_expiry_is_marked(kv: Any) -> None:
    watch = kv.watch("/k", exact=True)
    kv.put("/k", "v", ttl=0.1)
    assert [(e.type, e.expired) for e in watch.next().events + watch.next().events] == [
        ("put", False),
        ("delete", True),
    ]


def test_view(kv: Any) -> None:
    kv.put("/flags/b", "1")
    view = kv.view("/flags/")
    assert view.snapshot() == {"/flags/b": kv.get("/flags/b")}
    kv.txn(then=[kvorum.Put("/flags/a", "2"), kvorum.Delete("/flags/b")])
    view.wait(kv.put("/elsewhere", ""))
    assert dict(view.items()) == {"/flags/a": kv.get("/flags/a")}
    with pytest.raises(kvorum.Timeout):
        view.wait(view.revision + 1, timeout=0.05)
    view.close()
    with pytest.raises(kvorum.Closed):
        view.get("/flags/a")


def test_view_sorts_only_after_a_new_key(kvorum_client: kvorum.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    kv = kvorum_client
    compared: list[str] = []

    def counting(key: str) -> bytes:
        compared.append(key)
        return key.encode(errors="surrogateescape")

    monkeypatch.setattr("kvorum._replica.key_bytes", counting)
    with kv.view("/v/") as view:
        for key in (b"/v/\xff", "/v/\ue000", "/v/b", "/v/a"):
            view.wait(kv.put(key, "old"))
        first = view.snapshot()
        assert list(first) == ["/v/a", "/v/b", "/v/\ue000", "/v/\udcff"]  # The order is that of the bytes.
        compared.clear()
        kv.delete("/v/b")
        view.wait(kv.put("/v/a", "new"))
        assert list(view) == ["/v/a", "/v/\ue000", "/v/\udcff"]
        assert next(iter(view.values())) == kv.get("/v/a")
        assert compared == []
        assert first["/v/a"] != view["/v/a"]
        kv.delete("/v/a")
        view.wait(kv.put("/v/a", "again"))
        assert list(view) == ["/v/a", "/v/\ue000", "/v/\udcff"]


@pytest.mark.parametrize(("change", "keys"), [("put", ["/v/a", "/v/b", "/v/é"]), ("delete", ["/v/é"])])
def test_view_changes_while_it_is_sorted(
    kvorum_client: kvorum.Client, monkeypatch: pytest.MonkeyPatch, change: str, keys: list[str]
) -> None:
    kv = kvorum_client

    def changing(key: str) -> bytes:
        if change == "put":
            kv.put("/v/a", "")
        else:
            kv.delete("/v/b")
        view.wait(kv.put("/v/é", "new"))
        return key.encode()

    kv.put("/v/b", "")
    kv.put("/v/é", "old")  # Only a key outside ASCII makes the sort call key_bytes.
    with kv.view("/v/") as view:
        monkeypatch.setattr("kvorum._replica.key_bytes", changing)
        assert list(view) == ["/v/b", "/v/é"]
        assert list(view) == keys


def test_view_sorts_after_it_has_listed_again(kvorum_client: kvorum.Client) -> None:
    kv = kvorum_client
    with kv.watch("/v/") as watch:
        kv.put("/v/b", "")
        kv.put("/v/a", "")
        events = watch.next().events + watch.next().events
    replica = _replica.Replica(Mock(failure=None, changes=deque()))
    assert replica.snapshot() == (0, {})
    replica.follower.changes.append(kvorum.Change(revision=1, events=events, reset=True))
    asyncio.run(replica._apply())
    assert list(replica.snapshot()[1]) == ["/v/a", "/v/b"]


def test_snapshots(kvorum_client: kvorum.Client) -> None:
    kv = kvorum_client
    with kv.view("/flags/") as view:
        snapshots = view.snapshots()
        assert next(snapshots) == {}
        kv.put("/flags/a", "")
        view.wait(kv.put("/flags/b", ""))
        assert list(next(snapshots)) == ["/flags/a", "/flags/b"]  # The state between the two puts is skipped.
        view.wait(kv.put("/elsewhere", ""))
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(next, snapshots)
            until(lambda: view._runtime.jobs or waiting.done())
            kv.delete("/flags/a")
            assert list(waiting.result(PATIENCE)) == ["/flags/b"]


@pytest.mark.parametrize("closed", ["view", "client"])
def test_closing_ends_waiting_snapshots(kvorum_url: str, closed: str) -> None:
    with ThreadPoolExecutor() as pool, kvorum.connect(kvorum_url) as kv:
        view = kv.view("/unused/")
        waiting = pool.submit(list, view.snapshots())
        until(lambda: view._runtime.jobs)
        (view if closed == "view" else kv).close()
        assert waiting.result(PATIENCE) == [{}]


def test_snapshots_with_asyncio(kvorum_url: str, kvorum_client: kvorum.Client) -> None:
    async def main() -> None:
        async with asyncio.timeout(PATIENCE), kvorum.aio.connect(kvorum_url) as kv, kv.view("/flags/") as view:
            snapshots = view.snapshots()
            assert await anext(snapshots) == {}
            await view.wait(await kv.put("/elsewhere", ""))
            waiting = asyncio.ensure_future(anext(snapshots))
            await kv.put("/flags/a", "")
            assert list(await waiting) == ["/flags/a"]
            ending = asyncio.ensure_future(anext(snapshots, None))
            await asyncio.sleep(0)  # The task begins to wait.
            view.close()
            assert await ending is None

    asyncio.run(main())


def test_iterators_outlast_cancelled_waits(kvorum_url: str) -> None:
    async def cancel_next(iterator: Any) -> None:
        waiting = asyncio.ensure_future(anext(iterator))
        await asyncio.sleep(0)  # The task begins to wait.
        assert waiting.cancel()
        await asyncio.wait([waiting])

    async def main() -> None:
        async with asyncio.timeout(PATIENCE), kvorum.aio.connect(kvorum_url) as kv, kv.view("/flags/") as view:
            snapshots, leaders, entries = view.snapshots(), kv.observe("/leader"), kv.scan("/flags/")
            assert (await anext(snapshots), await anext(leaders)) == ({}, None)
            await cancel_next(snapshots)
            await cancel_next(leaders)
            await kv.put("/flags/a", "")
            await cancel_next(entries)
            async with kv.campaign("/leader", "web-1", ttl=PATIENCE):
                assert list(await anext(snapshots)) == [entry.key async for entry in entries] == ["/flags/a"]
                assert (await anext(leaders)).text() == "web-1"

    asyncio.run(main())


def test_a_snapshot_keeps_its_revision_and_close_writes_the_cache_file(kv: Any, tmp_path: Path) -> None:
    view = kv.view("/flags/", cache_file=tmp_path / "cache")
    for key in "/flags/b", "/flags/a":
        view.wait(revision := kv.put(key, ""))
    snapshots = view.snapshot(), view.snapshot()  # Only the first has to sort the keys.
    view.wait(kv.put("/flags/last", ""))
    assert [snapshot.revision for snapshot in snapshots] == [revision, revision]
    kv.close()
    assert "/flags/last" in (tmp_path / "cache").read_text()
    assert [file.name for file in tmp_path.iterdir()] == ["cache"]


def test_snapshots_raise_the_failure_of_the_view(kvorum_client: kvorum.Client) -> None:
    view = kvorum_client.view("/flags/")
    snapshots = view.snapshots()
    next(snapshots)
    view._runtime.post(lambda: view._follower.end(kvorum.PermissionDenied("revoked")))
    with pytest.raises(kvorum.PermissionDenied):
        next(snapshots)


def test_cancelled_waits_lose_no_change(kvorum_url: str) -> None:
    async def main() -> None:
        async with kvorum.aio.connect(kvorum_url) as kv, kv.watch("/k") as watch:
            written = asyncio.gather(*(kv.put("/k", "") for _ in range(300)))
            seen = []
            async with asyncio.timeout(PATIENCE):
                while len(seen) < 300:
                    waiting = asyncio.ensure_future(anext(watch))
                    await asyncio.sleep(0.001)
                    if not waiting.cancel():
                        seen.append(waiting.result().revision)
            assert seen == sorted(await written)

    asyncio.run(main())


def test_closing_the_client_ends_iterators(kvorum_client: kvorum.Client) -> None:
    iterators = [kvorum_client.watch("/", initial=True), kvorum_client.observe("/leader")]
    for iterator in iterators:
        next(iterator)
    threads = [threading.Thread(target=list, args=[iterator]) for iterator in iterators]
    for thread in threads:
        thread.start()
    kvorum_client.close()
    for thread in threads:
        thread.join(PATIENCE)
        assert not thread.is_alive()


def test_a_dropped_watch_unsubscribes(kvorum_url: str) -> None:
    def watches() -> int:
        connections = json.loads(command("--server", kvorum_url, "clients", "-o", "json"))["connections"]
        return sum(int(one["usage"].get("watches", 0)) for one in connections if one.get("name") == "watcher")

    with kvorum.connect(kvorum_url, name="watcher") as kv:
        for _ in kv.watch("/a/", initial=True):
            assert watches() == 1
            break
        gc.collect()
        until(lambda: watches() == 0)


def test_tails_alone_keep_a_watch_going(kvorum_client: kvorum.Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_follow, "POLL_INTERVAL", 10 * PATIENCE)
    with kvorum_client.view("flags:") as view:
        until(lambda: kvorum_client.put("session:1", bytes(300_000)) and not view._follower._listener.wants_events)
        for key in "flags:a", "flags:b":
            kvorum_client.put(key, "")
            until(lambda key=key: key in view)


@pytest.mark.parametrize(("reply", "mark", "hints"), [("", "Kv-Sub", 2), ("", "Nats-Stream", 0), ("$JS.ACK.s", "a", 0)])
def test_messages_of_jetstream_are_no_hints(reply: str, mark: str, hints: int) -> None:
    receiver = Mock()
    listener = _hints.Listener(_encoding.Span(b"/a", False), "", receiver)
    message = Msg(Mock(), subject="kvwatch.a", reply=reply, headers={"Kv-Revision": "9", mark: "0"})
    asyncio.run(listener._on_event(message))
    asyncio.run(listener._on_tail(message))
    assert receiver.on_hint.call_count == hints


def test_an_event_larger_than_a_page_arrives(kv: Any) -> None:
    watch = kv.watch("/k")
    kv.put("/k", bytes(1_500_000))
    assert len(watch.next().events[0].value) == 1_500_000


def test_opening_waits_for_a_fan_out_to_know_its_store(
    kvorum_client: kvorum.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    unknown = kvorum.Unavailable("the server does not know its store yet")
    # The first reply is the node's, and the second the fan-out's.
    matches = Mock(side_effect=itertools.chain([True, unknown], itertools.repeat(True)))
    monkeypatch.setattr(_session.StorePin, "matches", matches)
    with kvorum_client.watch("/new/"):
        assert matches.call_count > 2
