"""The arguments of connect, and their validation."""

import asyncio
import importlib.util
import os
import re
import ssl
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, NamedTuple, TypedDict
from urllib.parse import unquote, urlsplit

from nats.aio.client import Client as Nats

from ._encoding import Duration, seconds
from ._errors import BadRequest
from ._threads import call_application

DEFAULT_SERVERS = "nats://127.0.0.1:4222,nats://127.0.0.1:4223,nats://127.0.0.1:4224"
DEFAULT_TIMEOUT = 10.0
MAX_PREFIX_BYTES = 64

_SUBJECT_PREFIX = re.compile(r"[\w-]+(\.[\w-]+)*", re.ASCII)
_RESERVED_TOKENS = {"kv", "kvat", "kvwatch", "kvtail", "kvprogress", "_INBOX", "_R_"}
# These options do not describe a connection, so they also apply to one that the program has made.
_CLIENT_OPTIONS = {"timeout", "subject_prefix", "allow_offline"}


class Options(TypedDict, total=False):
    """The keyword arguments of `connect`. None is the same as leaving one out."""

    timeout: Duration | None
    """The time limit for connecting and for each request, including retries.

    The default is 10 seconds, not counting the time in which a request waits for data that is moving.
    """
    user: str | None
    password: str | Callable[[], str | Awaitable[str]] | None
    """A password, or a function that returns one for each new connection. The function may be asynchronous."""
    token: str | Callable[[], str | Awaitable[str]] | None
    """A token, or such a function."""
    nkey_file: str | os.PathLike[str] | None
    creds_file: str | os.PathLike[str] | None
    tls: ssl.SSLContext | Callable[[], ssl.SSLContext | Awaitable[ssl.SSLContext]] | None
    """Requires TLS with this context, which may have a client certificate. A function can read renewed files."""
    subject_prefix: str | None
    """The prefix under which a NATS hub offers the store."""
    inbox_prefix: str | None
    name: str | None
    """The name of the connection in the server's list of clients."""
    allow_offline: bool | None
    """Returns a client although no server answers, so that a view can open from its cache file."""


class Server(NamedTuple):
    url: str  # It has no credentials, so messages can show it.
    host: str
    port: int
    login: dict[str, Any]


class Borrowed(NamedTuple):
    """A NATS connection of the program, with the event loop and the process in which it runs."""

    nats: Nats
    loop: asyncio.AbstractEventLoop
    pid: int
    inbox: str


class Settings:
    """Validated options."""

    def __init__(self, servers: str | Iterable[str] | Nats, options: Options) -> None:
        unknown = options.keys() - Options.__annotations__.keys()
        if unknown:
            raise TypeError(f"connect() got an unexpected keyword argument {min(unknown)!r}")
        for name in "user", "password", "token", "subject_prefix", "inbox_prefix", "name":
            given = options.get(name)
            if not (isinstance(given, str | None) or (name in ("password", "token") and callable(given))):
                raise TypeError(f"{name} must be a str, not {type(given).__name__}")
        timeout = options.get("timeout")
        self.timeout = DEFAULT_TIMEOUT if timeout is None else seconds("timeout", timeout)
        if self.timeout == 0:
            raise BadRequest("timeout must be greater than 0")
        self.elastic = timeout is None
        self.allow_offline = bool(options.get("allow_offline"))
        self.borrowed = _borrow(servers, options) if isinstance(servers, Nats) else None
        login = _login(options)
        self.servers = [] if isinstance(servers, Nats) else _parse_servers(servers, login)
        self.subject_prefix = _subject_prefix(options.get("subject_prefix"))
        self.name = options.get("name")
        inbox_prefix = options.get("inbox_prefix") or "_INBOX"
        if not re.fullmatch(r"[^\s.*>]+(\.[^\s.*>]+)*", inbox_prefix):
            raise BadRequest(f"invalid inbox prefix {inbox_prefix!r}: use a subject without wildcards")
        tls = options.get("tls")
        if tls is not None and not isinstance(tls, ssl.SSLContext) and not callable(tls):
            raise TypeError("tls must be an ssl.SSLContext, such as ssl.create_default_context()")
        if tls is None and any(server.url.startswith("tls:") for server in self.servers):
            tls = ssl.create_default_context()  # One tls:// address requires TLS of all servers.
        self._nats: dict[str, Any] = {"inbox_prefix": inbox_prefix, "tls": tls, **login}
        # The loop that has opened the client, by process: it does not run in a forked child.
        self.application_loops: dict[int, asyncio.AbstractEventLoop] = {}

    async def nats_options(self) -> dict[str, Any]:
        """Returns the arguments for nats-py that are the same for all servers, with the present credentials."""
        options = dict(self._nats)
        for name, expected in ("password", str), ("token", str), ("tls", ssl.SSLContext):
            if callable(options.get(name)):
                options[name] = await call_application(options[name], self.application_loops.get(os.getpid()))
                if not isinstance(options[name], expected):
                    raise TypeError(f"{name} must be a {expected.__name__}, not {type(options[name]).__name__}")
        for name in options.keys() & {"nkeys_seed", "user_credentials"}:  # The file may have been replaced.
            _check_key_file(options[name], name == "user_credentials")
        return options


def _borrow(nats: Nats, options: Options) -> Borrowed:
    for name, value in options.items():
        if value is not None and name not in _CLIENT_OPTIONS:
            raise BadRequest(f"{name} does not apply to a connection that the program has made: pass it to nats-py")
    return Borrowed(nats, asyncio.get_running_loop(), os.getpid(), nats.new_inbox())


def _login(options: Options) -> dict[str, Any]:
    if (options.get("user") is None) != (options.get("password") is None):
        raise BadRequest("user and password must be given together")
    if sum(options.get(name) is not None for name in ("user", "token", "nkey_file", "creds_file")) > 1:
        raise BadRequest("give only one of user, token, nkey_file and creds_file")
    for argument, path in ("nkeys_seed", options.get("nkey_file")), ("user_credentials", options.get("creds_file")):
        if path is not None:
            if importlib.util.find_spec("nkeys") is None:
                raise BadRequest("nkey_file and creds_file need the package nkeys: install kvorum[nkeys]")
            _check_key_file(path, argument == "user_credentials")
            return {argument: os.path.abspath(path)}
    return {name: options.get(name) for name in ("user", "password", "token") if options.get(name) is not None}


def _check_key_file(path: str | os.PathLike[str], with_jwt: bool) -> None:
    """Refuses a file of the wrong kind. nats-py would search one without a JWT for ever."""
    try:
        with open(path, "rb") as file:
            content = file.read(1 << 20)
    except OSError as error:
        raise BadRequest(f"the credentials cannot be read: {error}") from None
    if not re.search(rb"\bSU[A-Z2-7]{56}\b", content) or with_jwt != (b"BEGIN NATS USER JWT" in content):
        raise BadRequest(f"{path} is not {'a NATS credentials file' if with_jwt else 'the seed of a user nkey'}")


def _parse_servers(servers: str | Iterable[str], login: dict[str, Any]) -> list[Server]:
    addresses = servers.split(",") if isinstance(servers, str) else servers
    if isinstance(servers, str) and re.search(r",[^/,]*@", servers):  # The parts of a password must not become hosts.
        raise BadRequest("write a comma in a password as %2C, and begin an address that has credentials with nats://")
    parsed = [_parse_server(number, text.strip()) for number, text in enumerate(addresses, 1) if text.strip()]
    if not parsed:
        raise BadRequest("there is no server address")
    # The servers are one cluster, so the credentials in one address are also those of addresses that have none.
    shared = next((server.login for server in parsed if server.login), {})
    return [server._replace(login=login or server.login or shared) for server in parsed]


def _parse_server(number: int, address: str) -> Server:
    """No error may quote the address, which can contain a password."""
    try:
        url = urlsplit(address if "://" in address else "nats://" + address)
        port = url.port or 4222
    except ValueError:
        url = None
    if (
        not url
        or url.scheme not in ("nats", "tls")
        or not url.hostname
        or url.path.strip("/")
        or url.query + url.fragment
    ):
        hint = "; write special characters in a user name or password as %XX" if "@" in address else ""
        raise BadRequest(f"address {number} is not like nats://HOST:PORT or tls://HOST:PORT{hint}")
    login = {}
    if url.password is not None:
        login = {"user": unquote(url.username or ""), "password": unquote(url.password)}
    elif url.username:
        login = {"token": unquote(url.username)}
    host = f"[{url.hostname}]" if ":" in url.hostname else url.hostname
    return Server(f"{url.scheme}://{host}:{port}", url.hostname, port, login)


def _subject_prefix(prefix: str | None) -> str:
    if not prefix:
        return ""
    stem = prefix.removesuffix(".")
    if len(prefix) > MAX_PREFIX_BYTES or not _SUBJECT_PREFIX.fullmatch(stem) or stem.split(".")[0] in _RESERVED_TOKENS:
        raise BadRequest(
            f"invalid subject prefix {prefix!r}: use up to {MAX_PREFIX_BYTES} letters, digits, - and _, "
            "with dots between tokens, and do not start with a token of the protocol"
        )
    return stem + "."
