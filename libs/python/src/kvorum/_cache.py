"""The cache file of a view. The other clients have the same format (libs/api/WATCHING.md)."""

import base64
import contextlib
import json
import os
import tempfile
import time
from collections.abc import Iterable
from datetime import UTC, datetime
from typing import NamedTuple

from ._clock import now
from ._encoding import Json, duration_text, field, key_bytes, key_text, prefix_end, value_field
from ._errors import BadRequest
from ._model import Entry, Event, Snapshot, parse_event

FORMAT = 1


class Cached(NamedTuple):
    events: list[Event]
    revision: int
    cluster_uid: str | None
    current_at: float


class CacheFile:
    """Its methods block."""

    def __init__(self, path: str | os.PathLike[str], prefix: bytes) -> None:
        self._path = os.path.abspath(os.fsdecode(path))
        self._prefix = prefix
        self._bounds = {
            "key_base64": base64.b64encode(prefix or b"\0").decode(),
            "range_end_base64": base64.b64encode(prefix_end(prefix)).decode(),
        }

    def load(self) -> Cached | None:
        """Returns None if the file does not exist."""
        try:
            with open(self._path, "rb") as file:
                data = file.read()
        except FileNotFoundError:
            return None
        except (OSError, ValueError) as error:
            raise BadRequest(f"the cache file {self._path!r} cannot be read: {error}") from error
        try:
            content = json.loads(data)
            if content["format"] != FORMAT:
                raise ValueError("unknown format")
            if all(content[name] == bound for name, bound in self._bounds.items()):
                return self._parse(content)
            problem = f"has other keys, which begin at {key_text(base64.b64decode(content['key_base64']))[:100]!r}"
        except ValueError, TypeError, LookupError, AttributeError, RecursionError:
            problem = "is damaged, or is not a cache file"
        raise BadRequest(f"the cache file {self._path!r} {problem}: delete it, or name another file")

    def _parse(self, content: Json) -> Cached:
        keys = content["snapshot"]
        events = [parse_event({"type": "put", "kv": kv}) for kv in keys["kvs"]]
        inside = {event.key for event in events if key_bytes(event.key).startswith(self._prefix)}
        if not len(events) == len(inside) == int(keys["count"]):
            raise ValueError("keys are missing")
        age = max(time.time() - datetime.fromisoformat(content["confirmed"]).timestamp(), 0)
        return Cached(events, int(keys["revision"]), content["cluster_uid"] or None, now() - age)

    def save(self, snapshot: Snapshot, current_at: float) -> None:
        content = {
            "format": FORMAT,
            **self._bounds,
            "cluster_uid": snapshot.cluster_uid or "",
            "confirmed": datetime.fromtimestamp(time.time() - (now() - current_at), UTC).isoformat(),
            "snapshot": {
                "kvs": [_message(entry) for entry in snapshot.values()],
                "count": str(len(snapshot)),
                "revision": str(snapshot.revision),
            },
        }
        try:
            # Unlike json.dumps, this does not keep the GIL until the end, so leases are renewed meanwhile.
            _replace(self._path, json.JSONEncoder(separators=(",", ":")).iterencode(content))
        except OSError as error:
            raise BadRequest(f"the cache file {self._path!r} cannot be written: {error}") from error


def _message(entry: Entry) -> Json:
    """Reverses parse_entry."""
    optional = {
        "lease": entry.lease,
        "ttl": entry.ttl and duration_text(entry.ttl),
        "time": entry.time and entry.time.isoformat(),
        "author": entry.author,
        "note": entry.note,
    }
    return {
        **field("key", key_bytes(entry.key)),
        **value_field(entry.value),
        "create_revision": str(entry.create_revision),
        "mod_revision": str(entry.mod_revision),
        "version": str(entry.version),
        **{name: value for name, value in optional.items() if value},
    }


def _replace(path: str, parts: Iterable[str]) -> None:
    """Replaces a file atomically, also if several processes write it. The new file has mode 600."""
    descriptor, temporary = tempfile.mkstemp(prefix=".kvorum-", dir=os.path.dirname(path))
    try:
        with open(descriptor, "w", encoding="ascii") as file:
            file.writelines(parts)
            file.flush()
            os.fsync(descriptor)
        os.replace(temporary, path)
    except BaseException:
        with contextlib.suppress(OSError):
            os.remove(temporary)
        raise
