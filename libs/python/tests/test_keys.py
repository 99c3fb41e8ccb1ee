"""Reads, writes, transactions and bad input."""

import inspect
import pickle
import random
from datetime import timedelta
from typing import Any

import pytest
from conftest import command, until

import kvorum
from kvorum import Add, Compare, Delete, DeletePrefix, Exists, Get, Missing, Put, Unchanged

DEEP = "/deep" * 20


@pytest.mark.parametrize("key", ["/short", DEEP])
def test_conditions_and_metadata(kv: Any, key: str) -> None:
    note = " 100%41 é\r\nKv-Ttl: 1s "
    assert kv.get(key) is None
    first = kv.put(key, "é", if_revision=0, ttl=timedelta(hours=1, milliseconds=1), note=note)
    entry = kv.get(key)
    assert (entry.text(), entry.mod_revision, entry.version, entry.note) == ("é", first, 1, note)
    assert entry.ttl == pytest.approx(3600.001)
    assert entry.time.utcoffset() == timedelta(0)
    assert [entry] == kv.list(key)
    for refused in lambda: kv.put(key, "x", if_revision=0), lambda: kv.delete(key, if_revision=first + 1):
        with pytest.raises(kvorum.CompareFailed) as failed:
            refused()
        error = pickle.loads(pickle.dumps(failed.value))
        assert (error.kind, error.mod_revision, error.maybe_applied) == ("compare_failed", first, False)
    second = kv.put(key, b"\xe9", if_revision=first)
    assert kv.get(key, revision=first) == entry
    with pytest.raises(UnicodeDecodeError):
        kv.get(key).text()
    assert kv.delete(key, if_revision=second) is True
    assert kv.delete(key) is False


def test_add(kv: Any) -> None:
    assert kv.add("/n", ttl=3600) == 1
    assert kv.add("/n", -1, 0, note="sold") == 0
    with pytest.raises(kvorum.CompareFailed):
        kv.add("/n", -1, bound=0)
    with pytest.raises(kvorum.CompareFailed):
        kv.txn(then=[Put("/order", ""), Add("/n", 2, bound=1)])
    assert kv.get("/order") is None
    entry = kv.get("/n")
    assert (entry.value, entry.ttl, entry.note) == (b"0", 3600, "sold")
    assert kv.txn(then=[Put("/text", "5 apples"), Add("/n", 0), Add(DEEP, -(2**63))]).results == (None, 0, -(2**63))
    for key, amount in ("/text", 1), (DEEP, -1), ("/n", 2**63):
        with pytest.raises(kvorum.BadRequest):
            kv.add(key, amount)
    with pytest.raises(TypeError):
        kv.add("/n", 1.5)
    with pytest.raises(kvorum.BadRequest):
        kv.add("/n", renew=True)
    kv.add("/n", ttl=7200, renew=True)
    assert kv.get("/n").ttl == 7200


def test_random_keys_and_values_round_trip(kv: Any) -> None:
    draw = random.Random(1)
    pieces = [b"/", b"/", b"~", b".", b"%", b"%2E", b"*", b">", b" ", b"\r\n", b"\0", b"\xff", "é".encode(), b"k"]
    model = {b"".join(draw.choices(pieces, k=draw.choice([1, 2, 5, 200]))): draw.randbytes(3) for _ in range(80)}
    for key, value in model.items():
        kv.put(key, value)
    listed = kv.list("")
    assert [(entry.key.encode(errors="surrogateescape"), entry.value) for entry in listed] == sorted(model.items())
    assert [kv.get(entry.key) for entry in listed] == listed


def test_list_folders(kv: Any) -> None:
    for key in ["/a", "/a-b", "/a/", "/a//b", "/a/x/y", b"/\xff/k"]:
        kv.put(key, "v")
    level = [("/a", False), ("/a-b", False), ("/a/", True), ("/\udcff/", True)]
    assert [(entry.key, entry.folder) for entry in kv.list("/", folders=True)] == level
    assert [entry.key for entry in kv.list("/", folders=True, after="/a/")] == ["/\udcff/"]
    assert [entry.key for entry in kv.list("/a/", folders=True)] == ["/a/", "/a//", "/a/x/"]
    assert kv.list("/", folders=True, after="0") == []


def test_list_in_pages(kv: Any) -> None:
    keys = ["/big/" + letter * 4091 for letter in "abcde"]
    revision = [kv.put(key, "x" * 1_200_000) for key in keys][-1]
    kv.put("/big0", "outside")
    assert [entry.key for entry in kv.list("/big/")] == keys
    page = kv.list("/big/", limit=4)
    assert (len(page), page.more) == (4, True)
    kv.delete(keys[4])
    rest = kv.list("/big/", after=page[-1].key, revision=revision, keys_only=True)
    assert ([(entry.key, entry.value) for entry in rest], rest.more, rest.revision) == (
        [(keys[4], b"")],
        False,
        revision,
    )
    assert len(kv.list("/big/", after="/a", keys_only=True)) == 4
    assert kv.list("/big/", after="/c") == []
    assert kv.delete_prefix("/big/") == 4


def test_transaction(kv: Any) -> None:
    kv.put("/a", "1")
    kv.put("/dir/x", "")
    entry = kv.get("/a")
    holds = [Unchanged(entry), Exists("/a"), Missing("/b"), Compare("/a", "<", value="2"), Compare("/a", version=1)]
    result = kv.txn(when=holds, then=[Put("/b", b"\0"), Get("/b"), Get("/c"), Delete("/a"), DeletePrefix("/dir/")])
    assert result
    assert result.results == (None, kv.get("/b"), None, 1, 1)
    for condition in holds:
        result = kv.txn(when=[condition], then=[Delete("/b")], otherwise=[Get("/b")])
        assert not result
        assert result.results[0].mod_revision == result.revision


def test_results_that_are_too_large_are_not_missing_keys(kv: Any) -> None:
    keys = [f"/big/{number}" for number in range(8)]
    for key in keys:
        kv.put(key, "x" * 1_200_000)
    result = kv.txn(then=[Put("/done", ""), *map(Get, keys)])
    assert result.revision == kv.get("/done").mod_revision
    with pytest.raises(kvorum.TooLarge):
        _ = result.results


def test_update_repeats_after_a_conflict(kv: Any, kvorum_client: kvorum.Client) -> None:
    def append(old: bytes | None) -> bytes:
        if old is None:
            kvorum_client.put("/k", "other")
        return (old or b"") + b"+"

    assert kv.update("/k", append) == kv.get("/k").value == b"other+"


def test_ttl(kv: Any) -> None:
    kv.put("/k", "v", ttl=0.1)
    until(lambda: kv.get("/k") is None)


def test_bad_input_changes_nothing(kv: Any) -> None:
    revision = kv.put("/k", "v")
    for expected, call in [
        (kvorum.BadKey, lambda: kv.put("", "v")),
        (kvorum.BadKey, lambda: kv.put("k" * 4097, "v")),
        (kvorum.BadKey, lambda: kv.put("\ud800", "v")),
        (kvorum.BadKey, lambda: kv.put("\udcc3\udca9", "v")),
        (kvorum.BadKey, lambda: kv.delete_prefix("")),
        (kvorum.BadKey, lambda: kv.lock("")),
        (kvorum.BadKey, lambda: kv.lock("k" * 4090)),
        (kvorum.BadKey, lambda: kv.watch("", exact=True)),
        (kvorum.BadRequest, lambda: kv.put("/k", "\udcff")),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", ttl=0)),
        (kvorum.BadRequest, lambda: kv.put(DEEP, "v", ttl=0)),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", ttl=float("nan"))),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", ttl=1e308)),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", ttl=1, lease="0" * 15 + "1")),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", lease="1\r\nKv-Ttl: 1s")),
        (kvorum.BadRequest, lambda: kv.put("/k", "v", if_revision=-1)),
        (kvorum.BadRequest, lambda: kv.list("/", limit=0)),
        (kvorum.BadRequest, lambda: kv.lock("/l", ttl=0.1)),
        (kvorum.BadRequest, lambda: kv.lock("/l", timeout=-1)),
        (kvorum.BadRequest, lambda: kv.watch("/", initial=True, after=1)),
        (kvorum.BadRequest, lambda: kv.txn(then=[Put("/k", "1"), Put("/k", "2")])),
        (kvorum.BadRequest, lambda: Compare("/k", value="v", version=1)),
        (kvorum.TooLarge, lambda: kv.put("/k", bytes(2 << 20))),
        (kvorum.TooLarge, lambda: kv.put("/k", bytes(8 << 20))),
        (kvorum.TooLarge, lambda: kv.put("/k", "v", note="n" * 257)),
        (kvorum.TooLarge, lambda: kv.txn(then=[Put(f"/{number}", "") for number in range(129)])),
        (kvorum.LeaseNotFound, lambda: kv.put("/k", "v", lease="0" * 15 + "1")),
        (kvorum.FutureRevision, lambda: kv.get("/k", revision=revision + 1)),
        (kvorum.FutureRevision, lambda: kv.watch("/k", after=revision + 1)),
        (TypeError, lambda: kv.put("/k", 5)),
        (TypeError, lambda: kv.put("/k", "v", ttl="5s")),
        (TypeError, lambda: kv.txn(when=[True], then=[Delete("/k")])),
        (TypeError, lambda: Unchanged(kv.get("/missing"))),
    ]:
        with pytest.raises(expected) as refused:
            call()
        assert not getattr(refused.value, "maybe_applied", False)
    assert kv.list("").revision == revision


@pytest.mark.parametrize("name", ["Client", "Lease", "Lock", "Registration", "Leadership", "Watch", "View"])
def test_both_apis_have_the_same_members(name: str) -> None:
    def members(module: Any) -> dict[str, Any]:
        return {
            name: (inspect.signature(member).parameters if callable(member) else None, member.__doc__)
            for name, member in inspect.getmembers(getattr(module, name))
            if not name.startswith("_")
        }

    assert members(kvorum) == members(kvorum.aio)


@pytest.mark.parametrize("key", ["/short", "/deep" * 20])
def test_a_condition_takes_an_entry_or_its_absence(kv: Any, key: str) -> None:
    assert kv.txn(when=[kvorum.Unchanged(None, key)])
    kv.put(key, "first", if_unchanged=None)
    first = kv.get(key)
    kv.put(key, "second", if_unchanged=first)
    for stale in None, first:
        assert not kv.txn(when=[kvorum.Unchanged(stale, key)])
        with pytest.raises(kvorum.CompareFailed):
            kv.put(key, "late", if_unchanged=stale)
        with pytest.raises(kvorum.CompareFailed):
            kv.delete(key, if_unchanged=stale)
    for options in {"if_unchanged": first}, {"if_unchanged": None, "if_revision": 0}:
        with pytest.raises(kvorum.BadRequest):
            kv.put("/other", "", **options)
    assert kv.delete(key, if_unchanged=kv.get(key))


def test_a_scan_reads_pages_of_one_revision(kvorum_client: kvorum.Client, kvorum_url: str) -> None:
    keys = [f"/big/{number}" for number in range(3)]
    for key in keys:
        kvorum_client.put(key, "x" * 400_000)
    with kvorum.connect(kvorum_url) as other:  # Its pages have not grown yet.
        prompt, late = kvorum_client.scan("/big/"), other.scan("/big/")
        assert next(prompt).key == next(late).key == keys[0]
        kvorum_client.delete_prefix("/big/")
        assert [entry.key for entry in prompt] == keys[1:]
        command("--server", kvorum_url, "compact", str(kvorum_client.put("/k", "")))
        with pytest.raises(kvorum.Compacted):
            list(late)


def test_time_left(kv: Any) -> None:
    assert kv.time_left("/k") is None
    kv.put("/k", "")
    assert kv.time_left("/k") == float("inf")
    kv.put("/k", "", ttl=3600)
    until(lambda: 0 < kv.time_left("/k") < 3600)
