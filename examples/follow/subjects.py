"""Converts between keys and their form in a subject, such as /hosts/example.com and hosts.example%2Ecom."""

import re
from urllib.parse import unquote_to_bytes


def to_subject(key: bytes) -> str:
    escaped = re.sub(rb"[^!-~]|[.*>%]", lambda byte: b"%%%02X" % ord(byte[0]), key).decode()
    tokens = [segment or "%" for segment in escaped.removeprefix("/").split("/")]
    if not escaped.startswith("/"):
        tokens.insert(0, "~")
    elif tokens[0] == "~":
        tokens[0] = "%7E"
    return ".".join(tokens)


def to_key(subject: str) -> bytes:
    path = "/".join("" if token == "%" else token for token in subject.split("."))
    return unquote_to_bytes(path[2:] if path.startswith("~/") else "/" + path)
