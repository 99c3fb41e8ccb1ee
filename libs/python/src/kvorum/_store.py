"""Reads and writes of keys. A key that does not fit on a subject goes into the body of a transaction."""

import enum
import math
from collections.abc import Awaitable, Callable
from functools import partial

from ._encoding import (
    Data,
    Duration,
    Json,
    Span,
    field,
    integer,
    key_bytes,
    key_text,
    parse_duration,
    tokens,
    value_bytes,
)
from ._errors import BadRequest, CompareFailed, Error
from ._model import Entry, entry_from_headers, parse_entry
from ._session import Session
from ._txn import (
    Add,
    Compare,
    Delete,
    Get,
    LeaseRef,
    Operation,
    Put,
    TxnResult,
    is_write,
    lifetime,
    revision_read,
    txn_message,
)


class Unset(enum.Enum):
    """The default of an argument for which None has a meaning."""

    UNSET = enum.auto()


def expected_revision(key: Data, if_revision: int | None, if_unchanged: Entry | Unset | None) -> int | None:
    """Returns the mod revision that a write requires, or None if it is unconditional."""
    if isinstance(if_unchanged, Unset):
        return if_revision
    if if_revision is not None:
        raise BadRequest("a write can have if_revision or if_unchanged, but not both")
    return revision_read(key, if_unchanged)


async def get(session: Session, key: Data, revision: int | None) -> Entry | None:
    raw = key_bytes(key)
    subject = tokens(raw)
    if revision is not None:
        integer("revision", revision, 1)
    if subject is None:
        found = (await session.request("kv.range", field("key", raw) | {"revision": revision or 0})).json()["kvs"]
        return parse_entry(found[0]) if found else None
    try:
        reply = await session.request("kv.get." + subject, b"", {"Kv-Revision": str(revision)} if revision else {})
    except Error as error:
        if error.kind == "not_found":
            return None
        raise
    return entry_from_headers(raw, reply.data, reply.headers)


async def time_left(session: Session, key: Data) -> float | None:
    try:
        timer = (await session.request("kv.lease.info", field("key", key_bytes(key)))).json()
    except Error as error:
        if error.kind == "not_found":
            return None
        raise
    return parse_duration(timer["left"]) if parse_duration(timer["ttl"]) else math.inf


async def put(
    session: Session,
    key: Data,
    value: Data,
    ttl: Duration | None,
    lease: LeaseRef | None,
    if_revision: int | None,
    note: str | None,
) -> int:
    subject = tokens(key_bytes(key))
    if subject is None:
        operation = Put(key, value, ttl=ttl, lease=lease)
        return (await write_in_body(partial(txn, session), key, operation, if_revision, note)).revision
    headers = _condition(if_revision)
    for name, text in lifetime(ttl, lease).items():
        headers["Kv-" + name.title()] = text
    reply = await session.request("kv.put." + subject, value_bytes(value), headers, write=True, note=note)
    return int(reply.headers["Kv-Revision"])


async def add(session: Session, operation: Add, note: str | None) -> int:
    return int((await txn(session, txn_message([], [operation], []), note)).results[0])


async def delete(session: Session, key: Data, if_revision: int | None, note: str | None) -> bool:
    subject = tokens(key_bytes(key))
    if subject is None:
        return bool((await write_in_body(partial(txn, session), key, Delete(key), if_revision, note)).results[0])
    reply = await session.request("kv.delete." + subject, b"", _condition(if_revision), write=True, note=note)
    return reply.headers["Kv-Deleted"] == "1"


async def delete_prefix(session: Session, prefix: Data, note: str | None) -> int:
    span = Span(key_bytes(prefix), prefix=True)
    reply = await session.request("kv.delete-range", span.message(), write=True, note=note)
    return int(reply.json()["deleted"])


async def txn(session: Session, message: Json, note: str | None) -> TxnResult:
    return TxnResult((await session.request("kv.txn", message, write=is_write(message), note=note)).json())


def _condition(if_revision: int | None) -> dict[str, str]:
    return {} if if_revision is None else {"Kv-If-Revision": str(integer("if_revision", if_revision))}


async def write_in_body(
    commit: Callable[[Json, str | None], Awaitable[TxnResult]],
    key: Data,
    operation: Operation,
    if_revision: int | None,
    note: str | None,
) -> TxnResult:
    conditions = [] if if_revision is None else [Compare(key, mod_revision=if_revision)]
    message = txn_message(conditions, [operation], [Get(key)] if conditions else [])
    for read in message["else"]:
        read["get"]["keys_only"] = True
    result = await commit(message, note)
    if result:
        return result
    entry = result.results[0]
    error = CompareFailed(f"key {key_text(key_bytes(key))!r} does not have mod revision {if_revision}")
    error.mod_revision = entry.mod_revision if entry else 0
    raise error
