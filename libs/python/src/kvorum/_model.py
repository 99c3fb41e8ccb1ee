"""The results of reads and watches."""

import json
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Literal
from urllib.parse import unquote

from ._encoding import Json, key_text, parse_duration, read_field


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """A key as of one revision. `time`, `author` and `note` describe its last change."""

    key: str
    value: bytes
    create_revision: int
    mod_revision: int
    version: int
    lease: str | None = None
    ttl: float | None = None
    time: datetime | None = None
    author: str | None = None
    note: str | None = None
    folder: bool = False
    """In a list with `folders`: `key` is the name of a folder, and the other fields are empty."""

    def text(self) -> str:
        """Decodes the value as UTF-8. Raises UnicodeDecodeError if it is not."""
        return self.value.decode()

    def json(self) -> Any:
        """Decodes the value as JSON."""
        return json.loads(self.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class Event(Entry):
    """A put or a delete of a key. A delete has an empty value, and `expired` if a lease or a TTL caused it."""

    type: Literal["put", "delete"]
    expired: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """The events of one revision. With `reset`, the events are all keys that exist at that revision instead."""

    revision: int
    events: tuple[Event, ...]
    reset: bool = False


class Listing(list[Entry]):
    """Entries in key order, as of `revision`. `more` is true if a limit left out further keys."""

    revision = 0
    more = False


class Snapshot(dict[str, Entry]):
    """All entries of a view, in key order, as of `revision` of the store `cluster_uid`."""

    revision = 0
    cluster_uid: str | None = None


def _fields(kv: Json) -> dict[str, Any]:
    return {
        "key": key_text(read_field(kv, "key")),
        "value": read_field(kv, "value"),
        "create_revision": int(kv.get("create_revision", 0)),
        "mod_revision": int(kv.get("mod_revision", 0)),
        "version": int(kv.get("version", 0)),
        "lease": kv.get("lease"),
        "ttl": parse_duration(kv["ttl"]) if "ttl" in kv else None,
        "time": datetime.fromisoformat(kv["time"]) if "time" in kv else None,
        "author": kv.get("author"),
        "note": kv.get("note"),
        "folder": kv.get("folder", False),
    }


def parse_entry(kv: Json) -> Entry:
    return Entry(**_fields(kv))


def parse_event(event: Json) -> Event:
    return Event(type=event["type"], expired=event.get("expired", False), **_fields(event["kv"]))


def entry_from_headers(key: bytes, value: bytes, headers: dict[str, str]) -> Entry:
    """Returns the entry in a reply to kv.get."""
    return Entry(
        key=key_text(key),
        value=value,
        create_revision=int(headers["Kv-Create-Revision"]),
        mod_revision=int(headers["Kv-Mod-Revision"]),
        version=int(headers["Kv-Version"]),
        lease=headers.get("Kv-Lease"),
        ttl=parse_duration(headers["Kv-Ttl"]) if "Kv-Ttl" in headers else None,
        time=datetime.fromisoformat(headers["Kv-Time"]) if "Kv-Time" in headers else None,
        author=unquote(headers["Kv-Author"]) if "Kv-Author" in headers else None,
        note=unquote(headers["Kv-Note"]) if "Kv-Note" in headers else None,
    )


def entry_of(event: Event) -> Entry:
    return Entry(**{name: getattr(event, name) for name in Entry.__dataclass_fields__})
