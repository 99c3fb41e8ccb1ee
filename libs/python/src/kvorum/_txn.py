"""The conditions, operations and results of transactions. Constructors validate their arguments."""

import re
from collections.abc import Iterable
from typing import Any, Literal, Protocol

from ._encoding import (
    Data,
    Duration,
    Json,
    duration_text,
    field,
    integer,
    key_bytes,
    seconds,
    value_bytes,
    value_field,
)
from ._errors import BadRequest, TooLarge
from ._model import Entry, parse_entry

_OPERATORS = {"==": "=", "!=": "!=", "<": "<", ">": ">"}
_INT64_MIN = -(2**63)


class HasLeaseId(Protocol):
    @property
    def id(self) -> str: ...


type LeaseRef = HasLeaseId | str


def lease_id(lease: LeaseRef) -> str:
    text = getattr(lease, "id", lease)
    if not isinstance(text, str):
        raise TypeError(f"lease must be a Lease or its id, not {type(lease).__name__}")
    if not re.fullmatch(r"[0-9a-f]{16}", text):
        raise BadRequest(f"a lease id has 16 hex digits, unlike {text!r}")
    return text


def lifetime(ttl: Duration | None, lease: LeaseRef | None) -> dict[str, str]:
    """Returns the fields of a put that say when the key expires."""
    if ttl is not None and lease is not None:
        raise BadRequest("a key can have a ttl or a lease, but not both")
    if ttl is not None:
        return {"ttl": duration_text(seconds("ttl", ttl))}
    return {} if lease is None else {"lease": lease_id(lease)}


def revision_read(key: Data, entry: Entry | None) -> int:
    """Returns the mod revision that a get of the key has found, which is 0 for a missing key."""
    if entry is None:
        return 0
    if not isinstance(entry, Entry):
        raise TypeError(f"expected an Entry or None, not {type(entry).__name__}")
    if key_bytes(entry.key) != key_bytes(key):
        raise BadRequest(f"the entry is that of {entry.key!r}, not of {key!r}")
    return entry.mod_revision


class _Part:
    _message: Json

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self._message}>"


class Condition(_Part):
    """The base class of the conditions of a transaction."""


class Operation(_Part):
    """The base class of the operations of a transaction."""


class Compare(Condition):
    """Compares exactly one property of a key.

    The numbers of a missing key are 0, and a comparison of its value never holds.
    """

    def __init__(
        self,
        key: Data,
        op: Literal["==", "!=", "<", ">"] = "==",
        *,
        value: Data | None = None,
        version: int | None = None,
        create_revision: int | None = None,
        mod_revision: int | None = None,
        lease: LeaseRef | None = None,
    ) -> None:
        numbers = {"version": version, "create_revision": create_revision, "mod_revision": mod_revision}
        target: Json = {name: integer(name, number) for name, number in numbers.items() if number is not None}
        if value is not None:
            target |= value_field(value_bytes(value))
        if lease is not None:
            target["lease"] = lease_id(lease)
        if len(target) != 1:
            raise BadRequest("Compare takes exactly one of value, version, create_revision, mod_revision and lease")
        if op not in _OPERATORS:
            raise BadRequest(f"op must be ==, !=, < or >, not {op!r}")
        self._message = field("key", key_bytes(key)) | {"op": _OPERATORS[op]} | target


class Exists(Compare):
    """Holds if the key exists."""

    def __init__(self, key: Data) -> None:
        super().__init__(key, ">", version=0)


class Missing(Compare):
    """Holds if the key does not exist."""

    def __init__(self, key: Data) -> None:
        super().__init__(key, version=0)


class Unchanged(Compare):
    """Holds if the key was neither written nor deleted since the entry was read.

    With `key`, the entry may be None, which requires that the key does not exist.
    """

    def __init__(self, entry: Entry | None, key: Data | None = None) -> None:
        if key is None:
            if not isinstance(entry, Entry):
                raise TypeError(
                    f"Unchanged takes an Entry, not {type(entry).__name__}; pass the key too if it may be missing"
                )
            key = entry.key
        super().__init__(key, mod_revision=revision_read(key, entry))


class Held(Condition):
    """Holds if the lock or election `name` is held with this fencing token, by any process."""

    def __init__(self, name: Data, fence: int) -> None:
        self._message = field("lock", key_bytes(name)) | {"fence": integer("fence", fence, 1)}


class Get(Operation):
    """Reads a key. The result is its Entry, or None."""

    def __init__(self, key: Data) -> None:
        self._message = {"get": field("key", key_bytes(key))}


class Put(Operation):
    """Writes a key. The result is None."""

    def __init__(self, key: Data, value: Data, *, ttl: Duration | None = None, lease: LeaseRef | None = None) -> None:
        self._message = {"put": field("key", key_bytes(key)) | value_field(value_bytes(value)) | lifetime(ttl, lease)}


class Add(Operation):
    """Adds to a counter, like `Client.add`. The result is the sum. Crossing the bound fails the whole transaction."""

    def __init__(
        self,
        key: Data,
        amount: int = 1,
        bound: int | None = None,
        *,
        ttl: Duration | None = None,
        renew: bool = False,
        lease: LeaseRef | None = None,
    ) -> None:
        numbers = {"add": integer("amount", amount, _INT64_MIN)}
        if bound is not None:
            numbers["bound"] = integer("bound", bound, _INT64_MIN)
        expiry = lifetime(ttl, lease)
        if renew:
            if ttl is None:
                raise BadRequest("renew needs a ttl")
            expiry["own_ttl"] = expiry["ttl"]
        self._message = {"put": field("key", key_bytes(key)) | numbers | expiry}


class Delete(Operation):
    """Deletes a key. The result is the number of deleted keys: 0 or 1."""

    def __init__(self, key: Data) -> None:
        self._message = {"delete": field("key", key_bytes(key))}


class DeletePrefix(Operation):
    """Deletes all keys that start with a prefix, which must not be empty. The result is their number."""

    def __init__(self, prefix: Data) -> None:
        self._message = {"delete": field("key", key_bytes(prefix)) | {"prefix": True}}


def messages(parts: Iterable[_Part], expected: type[_Part]) -> list[Json]:
    found = []
    for part in parts:
        if not isinstance(part, expected):
            raise TypeError(f"expected a kvorum.{expected.__name__}, not {type(part).__name__}")
        found.append(part._message)
    return found


def txn_message(when: Iterable[Condition], then: Iterable[Operation], otherwise: Iterable[Operation]) -> Json:
    return {"if": messages(when, Condition), "then": messages(then, Operation), "else": messages(otherwise, Operation)}


def is_write(txn: Json) -> bool:
    return any("get" not in operation for operation in txn.get("then", []) + txn.get("else", []))


class TxnResult:
    """The outcome of a transaction. It is true if all conditions held. `revision` is the store's afterwards."""

    def __init__(self, reply: Json) -> None:
        self.succeeded: bool = reply["succeeded"]
        self.revision = int(reply["revision"])
        self._reply = reply

    def __bool__(self) -> bool:
        return self.succeeded

    def __repr__(self) -> str:
        return f"TxnResult(succeeded={self.succeeded}, revision={self.revision})"

    @property
    def results(self) -> tuple[Any, ...]:
        """One result for each operation that ran. Raises TooLarge if the server could not send them."""
        results = self._reply.get("results", [])
        if self._reply.get("results_omitted") or any(result.get("get", {}).get("more") for result in results):
            error = TooLarge("the transaction ran, but its results were too large to send: read the keys")
            error.maybe_applied = True
            raise error
        return tuple(_parse_result(result) for result in results)


def _parse_result(result: Json) -> Entry | int | None:
    if "delete" in result:
        return int(result["delete"]["deleted"])
    if "put" in result:
        total = result["put"].get("kv", {}).get("value")
        return int(total) if total else None
    found = result.get("get", {}).get("kvs")
    return parse_entry(found[0]) if found else None
