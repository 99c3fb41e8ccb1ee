"""A key that is kept in the store on a lease, by the same rules as `kvorum register`."""

import asyncio

from . import _store
from ._clock import backoff, now, wait_until
from ._encoding import Data, Duration, key_bytes, key_text, seconds, value_bytes
from ._errors import Closed, CompareFailed, Error, LeaseNotFound
from ._hold import Hold, grant
from ._link import log
from ._session import Session

# The longest time between two checks of the key. A short lease has three checks in each TTL.
CHECK_INTERVAL = 5.0


class Registrar:
    """Writes the key again when it is missing or its lease is lost. Any thread may call `problem`."""

    def __init__(self, session: Session, key: bytes, value: bytes, note: str | None, hold: Hold) -> None:
        self._session = session
        self._key = key
        self._value = value
        self._note = note
        self._newest = hold
        # The lease that the key was last seen with. The store may still have it after the client has given it up,
        # so it is revoked only once the key has moved to the newest.
        self._attached = hold
        self._revision = 0  # The key's mod revision then.
        self._error: Error | None = None
        self._task: asyncio.Task[None] | None = None

    def problem(self) -> Error | None:
        return self._error or self._attached.problem()

    async def open(self) -> None:
        """Replaces an existing key, which a crashed predecessor may have left."""
        try:
            await self._put(None)
            self._session.adopt(self)
            self._task = self._session.spawn(self._run())
        except BaseException:
            self.shut_down()
            raise

    def shut_down(self) -> None:
        self._error = Closed("the registration was released")
        self._session.resources.discard(self)
        if self._task is not None:
            self._task.cancel()
        self._attached.release()
        self._newest.release()

    async def release(self) -> None:
        self.shut_down()
        await asyncio.wait({self._attached.release(), self._newest.release()})

    async def _run(self) -> None:
        interval = min(self._newest.ttl / 3, CHECK_INTERVAL)
        failures = 0
        while True:
            if failures:
                await asyncio.sleep(backoff(failures, interval))
            else:
                await wait_until(self._newest.ended, now() + interval)
            try:
                await self._repair()
                self._error, failures = None, 0
            except Error as error:
                if isinstance(error, LeaseNotFound):
                    self._newest.end("it has expired or was revoked")
                if self._error is None or self._error.kind != error.kind:
                    log.warning("%r cannot be registered: %s", key_text(self._key), error)
                self._error, failures = error, failures + 1

    async def _repair(self) -> None:
        if self._newest.problem() is not None:
            if self._newest is not self._attached:
                self._newest.release()
            self._newest = await grant(self._session, self._newest.ttl)
        entry = await _store.get(self._session, self._key, None)
        if entry is None:
            await self._put(0)
        elif entry.lease == self._newest.id and entry.value == self._value:
            self._revision = entry.mod_revision
        elif entry.lease in (self._attached.id, self._newest.id) or entry.mod_revision <= self._revision:
            await self._put(entry.mod_revision)  # An older value has come back with a restore.
        else:  # Two processes with one key must not keep overwriting it.
            raise CompareFailed("another client has overwritten the key; it is registered again once that is deleted")
        previous, self._attached = self._attached, self._newest
        if previous is not self._newest:
            previous.release()

    async def _put(self, if_revision: int | None) -> None:
        self._revision = await _store.put(
            self._session, self._key, self._value, None, self._newest.id, if_revision, self._note
        )


async def register(session: Session, key: Data, value: Data, ttl: Duration, note: str | None) -> Registrar:
    registrar = Registrar(session, key_bytes(key), value_bytes(value), note, await grant(session, seconds("ttl", ttl)))
    await registrar.open()
    return registrar
