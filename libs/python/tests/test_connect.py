"""Addresses, logins and TLS."""

import asyncio
import json
import re
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import nats
import pytest
from conftest import PATIENCE, command, program, until

import kvorum
from kvorum import _connection, _link, _monitor


class Secure:
    """A node with TLS and authentication."""

    def __init__(self, url: str, directory: Path) -> None:
        self.url = url
        self.certs = directory / "certs"
        self.password = (directory / "root.password").read_text().strip()

    def tls(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.certs / "ca.crt")

    async def token(self) -> str:
        login = {"user": "root", "password": self.password}
        async with await nats.connect(self.url, tls=self.tls(), connect_timeout=PATIENCE, **login) as connection:
            request = json.dumps({"name": "root", "password": self.password}).encode()
            return json.loads((await connection.request("kv.auth.login", request, PATIENCE)).data)["token"]

    def admin(self, *arguments: str) -> str:
        login = ["--user", "root:" + self.password, "--ca-file", str(self.certs / "ca.crt")]
        return command("--server", self.url, *login, *arguments)


@pytest.fixture(scope="module")
def secure(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secure]:
    directory = tmp_path_factory.mktemp("secure")
    log = directory / "log"
    flags = ["--nodes=1", "--fanouts=0", "--client-port=0", "--etcd-port=0", "--console-port=0", "--secure"]
    with log.open("w") as output:
        node = subprocess.Popen([program(), "dev", *flags, f"--data-dir={directory}/d"], stdout=output, stderr=output)
    try:
        until(lambda: "\nready\n" in log.read_text())
        yield Secure(re.findall(r"NATS_URL=(\S+)", log.read_text())[0], directory / "d")
    finally:
        node.terminate()
        node.wait()


def test_every_login(secure: Secure, tmp_path: Path) -> None:
    def author(url: str = secure.url, **options: Any) -> str | None:
        with kvorum.connect(url, timeout=PATIENCE, **{"tls": secure.tls(), **options}) as kv:
            kv.put("/k", "")
            return kv.list("/k")[0].author

    assert author(user="root", password=secure.password) == "root"
    assert author(secure.url.replace("//", f"//%72oot:{secure.password}@")) == "root"
    token = asyncio.run(secure.token())
    assert author(token=token) == author(token=lambda: token) == "root"

    public_key = command("user", "key", str(tmp_path / "app.nk")).strip()
    secure.admin("user", "add", "app", "--no-password", "--nkey", public_key)
    secure.admin("user", "grant", "app", "root")
    command("cert", "user", "app", "--dir", str(secure.certs))
    certified = secure.tls()
    certified.load_cert_chain(secure.certs / "app.crt", secure.certs / "app.key")
    assert author(tls=certified) == "app"
    assert author(nkey_file=tmp_path / "app.nk") == "app"


def test_refusals_name_their_cause(api: Any, secure: Secure, kvorum_url: str) -> None:
    for expected, cause, url, options in [
        (kvorum.LoginFailed, "refused the login", secure.url.replace("//", "//root:secret@"), {"tls": secure.tls()}),
        (kvorum.LoginFailed, "refused the login", secure.url, {"tls": secure.tls()}),
        (kvorum.TLSError, "certificate verify failed", secure.url, {}),
        (kvorum.TLSError, "does not offer TLS", kvorum_url, {"tls": secure.tls()}),
    ]:
        with pytest.raises(expected, match=cause) as refused:
            api.connect(url, timeout=PATIENCE, **options)
        assert "secret" not in str(refused.value)


def test_a_watch_without_a_fanout_does_not_open(secure: Secure) -> None:
    with kvorum.connect(secure.url, timeout=PATIENCE, user="root", password=secure.password, tls=secure.tls()) as kv:
        kv._runtimes.current().session.timeout = 2  # Only the watch gets a short timeout, not the login.
        with pytest.raises((kvorum.Unavailable, kvorum.Timeout), match="kvorum-watch"):
            kv.watch("/")


def test_unreachable_servers(api: Any, kvorum_url: str) -> None:
    with socket.socket() as closed, socket.create_server(("127.0.0.1", 0)) as silent:
        closed.bind(("127.0.0.1", 0))
        urls = [f"127.0.0.1:{one.getsockname()[1]}" for one in (closed, silent)]
        for url, cause in zip(urls, ["refused the connection", "does not answer"], strict=True):
            with pytest.raises(kvorum.Unavailable, match=f"{url} ({cause}|does not answer)"):
                api.connect(url, timeout=0.3)
        api.connect([urls[0], kvorum_url], timeout=PATIENCE).close()


@pytest.mark.parametrize(
    "options",
    [
        {"servers": ""},
        {"servers": "http://127.0.0.1"},
        {"servers": "nats://root:secret/x@127.0.0.1"},
        {"servers": "nats://root:4222,secret@127.0.0.1"},
        {"timeout": 0},
        {"user": "root"},
        {"user": "root", "password": "secret", "token": "secret"},
        {"creds_file": __file__},
        {"nkey_file": __file__ + ".missing"},
        {"subject_prefix": "kv"},
        {"subject_prefix": "a b"},
        {"inbox_prefix": "a.>"},
    ],
)
def test_bad_options(kvorum_url: str, options: dict[str, Any]) -> None:
    with pytest.raises(kvorum.BadRequest) as refused:
        kvorum.connect(**{"servers": kvorum_url, **options})
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize("address", ["http://127.0.0.1", "nats://root:secret/x@127.0.0.1"])
def test_only_credentials_get_the_hint_at_escaping(address: str) -> None:
    with pytest.raises(kvorum.BadRequest) as refused:
        kvorum.connect(address)
    assert ("%XX" in str(refused.value)) == ("@" in address)


@pytest.mark.parametrize("options", [{"user": "root", "password": b"secret"}, {"token": b"secret"}, {"name": 5}])
def test_options_of_the_wrong_type(kvorum_url: str, options: dict[str, Any]) -> None:
    with pytest.raises(TypeError, match="must be a str"):
        kvorum.connect(kvorum_url, **options)


def test_a_quick_server_resets_the_patience_with_pings(kvorum_client: kvorum.Client) -> None:
    monitor = kvorum_client._runtimes.current().session.link.monitor
    monitor._slack = _monitor.LARGEST_SLACK  # Several servers in a row have hung.
    until(lambda: monitor._slack == 1)


def test_every_address_of_a_name_is_tried(kvorum_url: str, monkeypatch: pytest.MonkeyPatch) -> None:
    async def resolve(host: str, port: int) -> list[_connection.Address]:
        return [_connection.Address(socket.AF_INET, endpoint) for endpoint in (silent.getsockname(), (host, port))]

    monkeypatch.setattr(_link, "resolve", resolve)
    monkeypatch.setattr(_link, "CONNECT_TIMEOUT", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as silent, kvorum.connect(kvorum_url, timeout=PATIENCE) as kv:
        assert kv.get("/k") is None


@pytest.mark.parametrize("one_name", [False, True])
def test_silent_addresses_do_not_hold_up_the_first_connection(
    kvorum_url: str, monkeypatch: pytest.MonkeyPatch, one_name: bool
) -> None:
    async def resolve(host: str, port: int) -> list[_connection.Address]:
        endpoints = [silent.getsockname()] if not looked_up else []
        if looked_up or one_name:
            endpoints.append((host, port))
        looked_up.append(host)
        return [_connection.Address(socket.AF_INET, endpoint) for endpoint in endpoints]

    looked_up: list[str] = []
    monkeypatch.setattr(_link, "resolve", resolve)
    monkeypatch.setattr(_link, "CONNECT_TIMEOUT", 10 * PATIENCE)
    urls = [kvorum_url] if one_name else [kvorum_url, kvorum_url]
    with socket.create_server(("127.0.0.1", 0)) as silent, kvorum.connect(urls, timeout=PATIENCE) as kv:
        assert kv.get("/k") is None
        with silent.accept()[0] as abandoned:
            abandoned.settimeout(PATIENCE)
            assert abandoned.recv(1) == b""


def test_an_asynchronous_password_runs_on_the_loop_of_the_application(secure: Secure) -> None:
    loops = []

    async def password() -> str:
        loops.append(asyncio.get_running_loop())
        if len(loops) == 1:
            raise OSError("the vault is sealed")
        return secure.password

    options = {"timeout": PATIENCE, "user": "root", "password": password, "tls": secure.tls}

    async def main() -> None:
        async with kvorum.aio.connect(secure.url, **options):
            assert set(loops) == {asyncio.get_running_loop()}

    asyncio.run(main())
    kvorum.connect(secure.url, **options).close()


def test_a_lasting_refusal_ends_an_observer(secure: Secure, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_link, "LOGIN_GRACE", 0)
    secure.admin("user", "add", "leaver", "--new-password-file", str(secure.certs.parent / "root.password"))
    secure.admin("user", "grant", "leaver", "root")
    with kvorum.connect(secure.url, timeout=PATIENCE, user="leaver", password=secure.password, tls=secure.tls) as kv:
        leaders = kv.observe("/e")
        next(leaders)
        secure.admin("user", "delete", "leaver")
        kv._runtimes.current().session.timeout = 0.1
        with pytest.raises(kvorum.LoginFailed):
            next(leaders)


def test_connecting_and_the_greeting_each_have_their_own_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    async def round_trip(*_: Any, **__: Any) -> None:
        await asyncio.sleep(4 * _connection.TICK)  # Silence is counted in ticks, so a stall cannot make it longer.

    async def connect() -> None:
        monkeypatch.setattr(asyncio.get_running_loop(), "sock_connect", round_trip)
        connection = _connection.Connection(_connection.Address(socket.AF_INET, None))
        connection.nats = Mock(connect=round_trip, is_closed=False)
        with connection.socket:
            await connection.open("", {}, 6 * _connection.TICK)

    asyncio.run(connect())


def test_protected_mode_is_reported_at_once() -> None:
    def refuse() -> None:
        with server.accept()[0] as peer, peer.makefile("rb") as lines:
            peer.sendall(b'INFO {"max_payload":1048576,"headers":true}\r\n')
            while lines.readline() not in (b"PING\r\n", b""):
                pass
            peer.sendall(b"-ERR 'protected mode: enable authentication (authorization violation)'\r\n")

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=refuse, daemon=True).start()
        with pytest.raises(kvorum.PermissionDenied, match=r"protected mode: enable authentication$"):
            kvorum.connect(f"127.0.0.1:{server.getsockname()[1]}", timeout=PATIENCE)
