"""The exceptions of the package. libs/api/ERRORS.md defines the kinds that the server sends."""

from typing import Any


class Error(Exception):
    """The base class of all exceptions of this package.

    `kind` is the error's name in the protocol. `maybe_applied` is true if the call was a write that may have
    taken effect, or may still do so. If it is false, the call has changed nothing.
    """

    kind = "internal"
    maybe_applied = False


class BadRequest(Error, ValueError):
    """An argument is invalid."""

    kind = "bad_request"


class BadKey(BadRequest):
    """The key is empty, too long, or not valid text."""

    kind = "bad_key"


class TooLarge(Error):
    """The request exceeds a limit, which the message names."""

    kind = "too_large"


class CompareFailed(Error):
    """The condition of a write did not hold. `mod_revision` is the key's, or 0 if the key does not exist."""

    kind = "compare_failed"
    mod_revision = 0


class Compacted(Error):
    """The revision no longer exists: it was compacted, or the store was restored from a backup."""

    kind = "compacted"


class FutureRevision(Error):
    """The revision does not exist yet."""

    kind = "future_revision"


class LeaseNotFound(Error):
    """The lease that a put names has ended."""

    kind = "lease_not_found"


class NoSpace(Error):
    """The store is full."""

    kind = "no_space"


class QuotaExceeded(NoSpace):
    """The write would exceed the quota of a prefix."""

    kind = "quota_exceeded"


class Unavailable(Error):
    """No server could take the request before the timeout."""

    kind = "unavailable"


class Overloaded(Unavailable):
    """The cluster, or a limit of the user, refused the request until the timeout."""

    kind = "overloaded"


class Timeout(Error):
    """No reply came before the timeout."""

    kind = "timeout"


class LoginFailed(Error):
    """The credentials are wrong, missing or expired."""

    kind = "login_failed"


class PermissionDenied(Error):
    """The user lacks a permission, which the message names."""

    kind = "permission_denied"


class TLSError(Error):
    """The TLS handshake failed, or the server does not offer TLS."""

    kind = "tls"


class Closed(Error):
    """The client, watch or view was closed, or belongs to the parent of a forked process."""

    kind = "closed"


class LeaseLost(Error):
    """The lease has ended, or may have."""

    kind = "lease_lost"


class LockLost(Error):
    """The lock or the leadership is no longer held, or may not be."""

    kind = "lock_lost"


class LockTimeout(Error):
    """The lock or the leadership was not acquired in time. The client has left the queue."""

    kind = "lock_timeout"


# These errors say that the cluster cannot answer at the moment. A later attempt may succeed.
TEMPORARY = (Unavailable, Timeout)

_CLASSES: dict[str, type[Error]] = {
    "bad_request": BadRequest,
    "duplicate_key": BadRequest,
    "bad_key": BadKey,
    "too_large": TooLarge,
    "too_many_ops": TooLarge,
    "compare_failed": CompareFailed,
    "compacted": Compacted,
    "future_revision": FutureRevision,
    "lease_not_found": LeaseNotFound,
    "no_space": NoSpace,
    "quota_exceeded": QuotaExceeded,
    "unavailable": Unavailable,
    "no_leader": Unavailable,
    "corrupt": Unavailable,
    "overloaded": Overloaded,
    "timeout": Timeout,
    "login_failed": LoginFailed,
    "unauthenticated": LoginFailed,
    "permission_denied": PermissionDenied,
    "not_found": Error,
    "not_held": Error,
    "already_held": Error,
    "lease_exists": Error,
    "unknown_operation": Error,
}


def from_reply(kind: str, body: dict[str, Any]) -> Error:
    """Returns the exception for an error reply. The outcome of a kind that is not listed is unknown."""
    error = _CLASSES.get(kind, Error)(body.get("message", kind))
    error.kind = kind
    error.maybe_applied = kind == "timeout" or kind not in _CLASSES
    if isinstance(error, CompareFailed):
        error.mod_revision = int(body.get("mod_revision", 0))
    return error


def fresh(error: Error) -> Error:
    """Copies a stored error. Raising one instance many times would extend its traceback each time."""
    duplicate = type(error)(*error.args)
    duplicate.__dict__.update(error.__dict__)
    duplicate.__cause__ = error.__cause__
    return duplicate
