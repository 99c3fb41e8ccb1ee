"""Sends requests whose first header has a line break, and prints how many were refused for that."""

import asyncio
import sys

import nats
from nats.aio.client import __version__

NOTES = ["deploy\nby the pipeline", "deploy\r\nby the pipeline", "subject\n\nbody"]
REQUESTS = [
    ("kv.put.owner", b"bob", {"Kv-If-Revision": "0"}),
    ("kv.put.count", b"", {"Kv-Add": "1"}),
    ("kv.delete.owner", b"", {"Kv-If-Revision": "1"}),
    ("kv.get.owner", b"", {"Kv-Revision": "1"}),
    ("kv.batch.leader", b"", {"Content-Type": "application/protobuf"}),
    ("kv.history", b"{}", {}),
    ("$KV.notes.key", b"new", {"Nats-Expected-Last-Subject-Sequence": "0"}),
]


async def main() -> None:
    nc = await nats.connect(sys.argv[1])
    bucket = await nc.jetstream(timeout=60).create_key_value(bucket="notes")
    await bucket.put("key", b"old")
    await nc.request("kv.put.owner", b"alice", 60, headers={"Kv-Note": "one line"})
    await nc.request("kv.put.count", b"41", 60)
    refused = 0
    for note in NOTES:
        for subject, body, headers in REQUESTS:
            reply = await nc.request(subject, body, 60, headers={"Comment": note, **headers})
            if b"line break" in reply.data:
                refused += 1
            else:
                print("not refused:", subject, repr(note), reply.data)
    owner, count, key = [
        (await nc.request(f"kv.get.{name}", b"", 60)).data.decode() for name in ("owner", "count", "notes.key")
    ]
    print(f"{__version__}: {refused} refused, owner {owner}, count {count}, key {key}")
    await nc.close()


asyncio.run(main())
