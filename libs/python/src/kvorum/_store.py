"""Reads and writes of keys. A key that does not fit on a subject goes into the body of a transaction."""

from ._encoding import (
    MAX_KEY_BYTES,
    Data,
    Duration,
    Json,
    Span,
    field,
    integer,
    key_bytes,
    key_text,
    prefix_bytes,
    prefix_end,
    read_field,
    tokens,
    value_bytes,
)
from ._errors import Compacted, CompareFailed, Error
from ._model import Entry, Listing, entry_from_headers, parse_entry
from ._sender import SLOW_PATIENCE
from ._session import Session, StorePin
from ._txn import Compare, Delete, Get, LeaseRef, Operation, Put, TxnResult, is_write, lifetime, txn_message

# A list whose revision is compacted before its last page is read starts again, this many times at most.
LIST_RESTARTS = 3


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
        return (await _write_in_body(session, key, Put(key, value, ttl=ttl, lease=lease), if_revision, note)).revision
    headers = _condition(if_revision)
    for name, text in lifetime(ttl, lease).items():
        headers["Kv-" + name.title()] = text
    reply = await session.request("kv.put." + subject, value_bytes(value), headers, write=True, note=note)
    return int(reply.headers["Kv-Revision"])


async def delete(session: Session, key: Data, if_revision: int | None, note: str | None) -> bool:
    subject = tokens(key_bytes(key))
    if subject is None:
        return bool((await _write_in_body(session, key, Delete(key), if_revision, note)).results[0])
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


async def _write_in_body(
    session: Session, key: Data, operation: Operation, if_revision: int | None, note: str | None
) -> TxnResult:
    conditions = [] if if_revision is None else [Compare(key, mod_revision=if_revision)]
    message = txn_message(conditions, [operation], [Get(key)] if conditions else [])
    for read in message["else"]:
        read["get"]["keys_only"] = True
    result = await txn(session, message, note)
    if result:
        return result
    entry = result.results[0]
    error = CompareFailed(f"key {key_text(key_bytes(key))!r} does not have mod revision {if_revision}")
    error.mod_revision = entry.mod_revision if entry else 0
    raise error


async def list_prefix(
    session: Session, prefix: Data, after: Data | None, limit: int | None, revision: int | None, keys_only: bool
) -> Listing:
    span = Span(prefix_bytes(prefix), prefix=True)
    options = {
        "keys_only": bool(keys_only),
        "limit": 0 if limit is None else integer("limit", limit, 1),
        "revision": 0 if revision is None else integer("revision", revision, 1),
    }
    found, at, more, _ = await read_span(session, span, None if after is None else key_bytes(after), options)
    listing = Listing(map(parse_entry, found))
    listing.revision = at
    listing.more = more
    return listing


async def read_span(
    session: Session, span: Span, after: bytes | None, options: Json
) -> tuple[list[Json], int, bool, StorePin]:
    """Returns the keys of a span as of one revision, that revision, whether the limit cut them, and their store."""
    for _ in range(0 if options.get("revision") else LIST_RESTARTS):
        try:
            return await _read_pages(session, span, after, options)
        except Compacted:
            continue
    return await _read_pages(session, span, after, options)


async def _read_pages(
    session: Session, span: Span, after: bytes | None, options: Json
) -> tuple[list[Json], int, bool, StorePin]:
    pin = StorePin()
    found: list[Json] = []
    limit = options.get("limit", 0)
    revision = options.get("revision", 0)
    while True:
        keys = span.message() if after is None else _keys_after(span.key, after)
        request = keys | options | {"revision": revision, "limit": limit and limit - len(found)}
        reply = await session.request("kv.range", request, patience=SLOW_PATIENCE)
        if not pin.matches(reply):
            raise Compacted("the store was restored while the keys were read")
        page = reply.json()
        found += page["kvs"]
        revision = revision or int(page["revision"])
        more = page.get("more", False)
        if not more or len(found) == limit:
            return found, revision, more, pin
        after = read_field(found[-1], "key")


def _keys_after(prefix: bytes, after: bytes) -> Json:
    """Returns the range of the keys with the prefix that sort after `after`."""
    if after < prefix:
        return Span(prefix, prefix=True).message()
    start = after + b"\0" if len(after) < MAX_KEY_BYTES else prefix_end(after)
    if start == b"\0" or not start.startswith(prefix):  # No key is left, so the range is empty.
        return field("key", after) | field("range_end", after)
    return field("key", start) | field("range_end", prefix_end(prefix))
