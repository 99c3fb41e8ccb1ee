"""The lines that both Python drivers read and write. ../doc.go describes the protocol."""

import base64
import json
import os
import ssl
import sys
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import kvorum

type Reply = dict[str, Any]

CHECK_INTERVAL = 0.01

_writing = threading.Lock()


class Command:
    def __init__(self, line: str) -> None:
        fields = json.loads(line)
        self.id = fields["id"]
        self.op = fields["op"]
        self.key = base64.b64decode(fields.get("key", ""))
        self.keys = [base64.b64decode(key) for key in fields.get("keys", [])]
        self.value = base64.b64decode(fields.get("value", ""))
        self.revision = fields["revision"]
        self.servers = fields.get("servers")
        self.target = fields.get("target")
        self.ttl = fields.get("ttl")
        self.timeout = 0 if fields.get("try") else fields.get("timeout")
        self.path = fields.get("path")
        self.put_options = {name: fields.get(name) for name in ("ttl", "if_revision", "note")}
        self.connect_options = {
            "timeout": self.timeout,
            "subject_prefix": fields.get("subject_prefix"),
            "creds_file": fields.get("creds"),
        }
        if "allow_offline" in fields:
            self.connect_options["allow_offline"] = True
        self.view_options = {"cache_file": self.path} if self.path else {}
        if "token_file" in fields:
            self.connect_options["token"] = Path(fields["token_file"]).read_text
        if "secrets" in fields:
            secrets = Path(fields["secrets"])
            self.connect_options |= {
                "user": "app",
                "password": (secrets / "password").read_text,
                "tls": lambda: tls(secrets),
            }
        self.hold: Reply = {}  # What the last reply says about a lock or a lease.

    def swap(self) -> dict[str, Any]:
        condition = kvorum.Compare(self.keys[0], mod_revision=self.revision)
        return {"when": [condition], "then": [kvorum.Put(key, self.value) for key in self.keys]}

    def reply(self, **fields: Any) -> None:
        with _writing:
            print(json.dumps({"id": self.id, **self.hold, **fields}), flush=True)

    def fail(self, error: Exception) -> None:
        kind, unknown = (error.kind, error.maybe_applied) if isinstance(error, kvorum.Error) else ("untyped", True)
        self.reply(done=True, error=kind, message=repr(error), maybe_applied=unknown)

    def check(self, held: Any) -> None:
        at = time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000
        held.check()
        self.hold.setdefault("from", at)
        self.hold["until"] = at

    def block(self) -> None:
        self.reply()
        while not os.path.exists(self.path):
            time.sleep(CHECK_INTERVAL)


def tls(secrets: Path) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=secrets / "ca.crt")
    context.load_cert_chain(secrets / "app.crt", secrets / "app.key")
    return context


def entries(found: Iterable[kvorum.Entry | None]) -> list[Reply]:
    return [
        {
            "key": base64.b64encode(entry.key.encode(errors="surrogateescape")).decode(),
            "value": base64.b64encode(entry.value).decode(),
            "create_revision": entry.create_revision,
            "mod_revision": entry.mod_revision,
            "version": entry.version,
            "note": entry.note,
            "deleted": isinstance(entry, kvorum.Event) and entry.type == "delete",
        }
        for entry in found
        if entry is not None
    ]


def view_state(view: Any) -> Reply:
    if not hasattr(view, "age"):  # This is the package of an earlier release.
        return {"entries": entries(view.values())}
    error, from_cache, age = view.error, view.from_cache, view.age
    snapshot = view.snapshot()
    state = {"revision": snapshot.revision, "cluster_uid": snapshot.cluster_uid, "from_cache": from_cache, "age": age}
    return state | {"entries": entries(snapshot.values()), "delay": error and repr(error)}


def in_child(work: Callable[[], bool]) -> Reply:
    """Runs work in a forked child, and reports whether it returned true."""
    pid = os.fork()
    if pid == 0:
        try:
            os._exit(0 if work() else 1)
        except BaseException as error:
            print(repr(error), file=sys.stderr)
            os._exit(2)
    return {"succeeded": os.waitpid(pid, 0)[1] == 0}
