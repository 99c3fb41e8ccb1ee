"""Lists, which are read page by page as of one revision."""

from collections.abc import Callable

from ._clock import for_each
from ._encoding import MAX_KEY_BYTES, Data, Json, Span, field, integer, key_bytes, prefix_bytes, prefix_end, read_field
from ._errors import Compacted
from ._model import Listing, parse_entry
from ._session import Session, StorePin

# A list whose revision is compacted before its last page is read starts again, this many times at most.
LIST_RESTARTS = 3


class Cursor:
    """The progress of a list."""

    def __init__(
        self,
        span: Span,
        after: Data | None = None,
        limit: int | None = None,
        revision: int | None = None,
        keys_only: bool = False,
        folders: bool = False,
    ) -> None:
        self._span = span
        self._keys_only = bool(keys_only)
        self._folders = bool(folders)
        self._start = None if after is None else key_bytes(after)
        self._limit = 0 if limit is None else integer("limit", limit, 1)
        self._given_revision = 0 if revision is None else integer("revision", revision, 1)
        self._rewind()

    def _rewind(self) -> None:
        self.pin = StorePin()
        self.revision = self._given_revision
        self.more = True
        self._after = self._start
        self._count = 0

    @property
    def done(self) -> bool:
        return not self.more or 0 < self._limit <= self._count

    async def read_page(self, session: Session, elastic: bool = False) -> list[Json]:
        keys = self._span.message() if self._after is None else _keys_after(self._span.key, self._after)
        if self._folders:
            keys["folders"] = True
        limit = self._limit and self._limit - self._count
        reply = await session.request_page(
            "kv.range", keys | {"keys_only": self._keys_only, "revision": self.revision, "limit": limit}, elastic
        )
        if not self.pin.matches(reply):
            raise Compacted("the store was restored or set up anew while the keys were read")
        page = reply.json()
        found: list[Json] = page["kvs"]
        self.revision = self.revision or int(page["revision"])
        self.more = page.get("more", False)
        self._count += len(found)
        if self.more:
            self._after = read_field(found[-1], "key")
        return found

    async def read_all[T](self, session: Session, parse: Callable[[Json], T], elastic: bool = False) -> list[T]:
        restarts = 0 if self._given_revision else LIST_RESTARTS
        found: list[T] = []
        while not self.done:
            try:
                await for_each(await self.read_page(session, elastic), lambda kv: found.append(parse(kv)))
            except Compacted:
                if restarts == 0:
                    raise
                restarts -= 1
                found.clear()
                self._rewind()
        return found


def open_cursor(
    prefix: Data, after: Data | None, limit: int | None, revision: int | None, keys_only: bool, folders: bool
) -> Cursor:
    return Cursor(Span(prefix_bytes(prefix), prefix=True), after, limit, revision, keys_only, folders)


async def read_listing(session: Session, cursor: Cursor) -> Listing:
    listing = Listing(await cursor.read_all(session, parse_entry))
    listing.revision = cursor.revision
    listing.more = cursor.more
    return listing


def _keys_after(prefix: bytes, after: bytes) -> Json:
    """Returns the range of the keys with the prefix that sort after `after`."""
    if after < prefix:
        return Span(prefix, prefix=True).message()
    start = after + b"\0" if len(after) < MAX_KEY_BYTES else prefix_end(after)
    if start == b"\0" or not start.startswith(prefix):  # No key is left, so the range is empty.
        return field("key", after) | field("range_end", after)
    return field("key", start) | field("range_end", prefix_end(prefix))
