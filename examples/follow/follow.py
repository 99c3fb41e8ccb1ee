"""Keeps a copy of the keys below /db/ with nats-py alone. docs/use/nats.md explains the steps."""

import asyncio
import base64
import json
import logging
from urllib.parse import unquote_to_bytes

import nats
from subjects import to_key, to_subject

SERVERS = ["nats://127.0.0.1:4222", "nats://127.0.0.1:4223", "nats://127.0.0.1:4224"]
PREFIX = to_subject(b"/db")
LEVEL = len(PREFIX.split("."))


def use(keys):
    """Gets each state of the copy, never half of a transaction. Put your own code here."""
    print(keys)


def field(kv, name):
    return kv.get(name, "").encode() or base64.b64decode(kv.get(name + "_base64", ""))


async def list_keys(nc):
    keys, request = {}, {}
    while True:
        reply = await nc.request("kv.list." + PREFIX, json.dumps(request).encode(), timeout=5)
        if "Kv-Error" in reply.headers:
            raise nats.errors.Error(reply.headers["Nats-Service-Error"])
        page = json.loads(reply.data)
        keys.update((field(kv, "key"), field(kv, "value")) for kv in page["kvs"])
        if not page.get("more"):
            return keys, reply.headers["Kv-Cluster-Uid"], int(page["revision"])
        request = {"continue": page["continue"]}


async def follow(nc, events):
    """Lists the keys, and applies events until they must be listed again."""
    keys, store, listed = await list_keys(nc)
    use(keys)
    while event := await events.get():
        headers = event.headers
        if "Kv-Error" in headers or headers["Kv-Cluster-Uid"] != store:
            return
        if int(headers["Kv-Revision"]) <= listed:
            continue
        key = unquote_to_bytes(headers.get("Kv-Key", "")) or to_key(event.subject.removeprefix("kvwatch."))
        if headers["Kv-Event"] == "put":
            keys[key] = event.data
        else:
            keys.pop(key, None)
        if not headers["Kv-Since"].split()[LEVEL].endswith("+"):
            use(keys)


async def main():
    events = asyncio.Queue()  # None means that events may be lost

    async def on_disconnect():
        await events.put(None)

    nc = await nats.connect(SERVERS, max_reconnect_attempts=-1, ping_interval=2, disconnected_cb=on_disconnect)
    await nc.subscribe(f"kvwatch.{PREFIX}.>", cb=events.put, pending_msgs_limit=0, pending_bytes_limit=0)
    while True:
        try:
            await follow(nc, events)
        except nats.errors.Error as error:
            logging.warning(error)
            await asyncio.sleep(1)


asyncio.run(main())
