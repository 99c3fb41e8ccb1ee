"""How keys, values and durations are written on subjects and in JSON (libs/api/PROTOCOL.md)."""

import base64
import math
import re
from datetime import timedelta
from typing import Any, NamedTuple

from ._errors import BadKey, BadRequest

type Data = str | bytes
type Duration = float | timedelta
type Json = dict[str, Any]

MAX_KEY_BYTES = 4096
MAX_SUBJECT_BYTES = 1024
MAX_SUBJECT_TOKENS = 16
MAX_SECONDS = 9_000_000_000

_ESCAPED_IN_TOKEN = re.compile(rb"[^!-~]|[.*>%]")
_DURATION_PART = re.compile(r"([\d.]+)(h|ms|m|s)")
_UNIT_SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 0.001}


def value_bytes(value: Data) -> bytes:
    if isinstance(value, bytes | bytearray | memoryview):
        return bytes(value)
    if not isinstance(value, str):
        raise TypeError(f"expected str or bytes, not {type(value).__name__}")
    try:
        return value.encode()
    except UnicodeEncodeError as error:
        raise BadRequest(f"the text is not valid Unicode: {error}") from None


def key_text(key: bytes) -> str:
    """Decodes a key without loss: bytes that are not UTF-8 become lone surrogates, as in file names."""
    return key.decode(errors="surrogateescape")


def prefix_bytes(prefix: Data) -> bytes:
    """Reverses key_text. Text that key_text cannot return is refused, so that two texts never name one key."""
    if isinstance(prefix, str):
        try:
            raw = prefix.encode(errors="surrogateescape")
        except UnicodeEncodeError:
            raw = b""
        if key_text(raw) != prefix:
            raise BadKey(f"the key {prefix!r} is not valid Unicode")
    else:
        raw = value_bytes(prefix)
    if len(raw) > MAX_KEY_BYTES:
        raise BadKey(f"the key has {len(raw)} bytes; the limit is {MAX_KEY_BYTES}")
    return raw


def key_bytes(key: Data) -> bytes:
    raw = prefix_bytes(key)
    if not raw:
        raise BadKey("the key is empty")
    return raw


def tokens(key: bytes) -> str | None:
    """Returns the key as tokens of a subject, or None if it is too long or too deep for a subject."""
    escaped = _ESCAPED_IN_TOKEN.sub(lambda match: b"%%%02X" % match[0][0], key).decode()
    parts = [part or "%" for part in escaped.removeprefix("/").split("/")]
    if not key.startswith(b"/"):
        parts.insert(0, "~")
    elif parts[0] == "~":
        parts[0] = "%7E"
    subject = ".".join(parts)
    return subject if len(parts) <= MAX_SUBJECT_TOKENS and len(subject) <= MAX_SUBJECT_BYTES else None


def field(name: str, raw: bytes) -> Json:
    """Returns bytes as a field of a JSON message."""
    try:
        return {name: raw.decode()}
    except UnicodeDecodeError:
        return {name + "_base64": base64.b64encode(raw).decode()}


def value_field(raw: bytes) -> Json:
    """Like field, but avoids JSON's escapes of control characters, which take six bytes each."""
    if re.search(rb"[\x00-\x08\x0b\x0e-\x1f]", raw):
        return {"value_base64": base64.b64encode(raw).decode()}
    return field("value", raw)


def read_field(message: Json, name: str) -> bytes:
    if name + "_base64" in message:
        return base64.b64decode(message[name + "_base64"])
    return str(message.get(name, "")).encode()


def seconds(name: str, duration: Duration) -> float:
    """Validates the argument `name`, which is a number of seconds or a timedelta."""
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    if isinstance(duration, bool) or not isinstance(duration, int | float):
        raise TypeError(f"{name} must be a number of seconds or a timedelta, not {type(duration).__name__}")
    if not 0 <= duration <= MAX_SECONDS:
        raise BadRequest(f"{name} must be between 0 and {MAX_SECONDS} seconds, not {duration}")
    return duration


def optional_seconds(name: str, duration: Duration | None) -> float | None:
    return None if duration is None else seconds(name, duration)


def duration_text(duration: float) -> str:
    """Rounds up to whole milliseconds. The result is never zero, which the server would read as absent."""
    return f"{max(1, math.ceil(round(duration * 1000, 3)))}ms"


def parse_duration(text: str) -> float:
    return sum(float(number) * _UNIT_SECONDS[unit] for number, unit in _DURATION_PART.findall(text))


def integer(name: str, number: int, minimum: int = 0) -> int:
    """Validates the argument `name`, which is a revision, a version, a count or an amount."""
    if isinstance(number, bool) or not isinstance(number, int):
        raise TypeError(f"{name} must be an int, not {type(number).__name__}")
    if not minimum <= number < 2**63:
        raise BadRequest(f"{name} must be between {minimum} and 2**63 - 1, not {number}")
    return number


def prefix_end(prefix: bytes) -> bytes:
    """Returns the end of the range of a prefix. One zero byte is the end of the store."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"


class Span(NamedTuple):
    """One key, or all keys with a prefix."""

    key: bytes
    prefix: bool

    def contains(self, key: bytes) -> bool:
        return key.startswith(self.key) if self.prefix else key == self.key

    def message(self) -> Json:
        return field("key", self.key) | {"prefix": self.prefix}

    def event_subject_start(self) -> str:
        """Returns text with which the subjects of all events of the span start."""
        longer = tokens(self.key + b"x") if self.prefix and self.key not in (b"", b"/~") else None
        return "kvwatch." + (longer or "x")[:-1]

    def hint_subjects(self) -> list[str]:
        """Returns the subjects of the events and tails of the span, or of the closest prefix that encloses it."""
        subject = None if self.prefix else tokens(self.key)
        if subject is not None:
            return ["kvwatch." + subject, "kvtail.key." + subject]
        parent = self.key.rpartition(b"/")[0]
        while parent:
            if tokens(parent + b"/x") is not None:
                return [f"kvwatch.{tokens(parent)}.>", f"kvtail.under.{tokens(parent)}"]
            parent = parent.rpartition(b"/")[0]
        return ["kvwatch.>", "kvtail.under"]
