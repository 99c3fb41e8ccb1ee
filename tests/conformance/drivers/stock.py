"""Stock connections of nats-py that write without ids or retries. See ../restart_test.go."""

import asyncio
import json
import os
import ssl
import sys

import nats


async def write(subject: str, stop: asyncio.Event, started: asyncio.Barrier) -> dict[str, object]:
    secure = {}
    if ca := os.environ.get("TEST_CA"):
        secure = {"tls": ssl.create_default_context(cafile=ca), "user": "app", "password": "app"}
    nc = await nats.connect(sys.argv[1].split(","), **secure)
    await started.wait()
    headers = {"Kv-Add": "1"} if subject.startswith("kv.") else None
    sent = failed = 0
    while not stop.is_set():
        sent += 1
        try:
            reply = await nc.request(subject, b"", 20, headers=headers)
            failed += "Kv-Error" in (reply.headers or {}) or b'"error"' in reply.data
        except nats.errors.Error:
            failed += 1
    await nc.close()
    return {"subject": subject, "sent": sent, "failed": failed}


async def main() -> None:
    subjects = sys.argv[2:]
    stop, started = asyncio.Event(), asyncio.Barrier(len(subjects) + 1)
    writers = asyncio.gather(*(write(subject, stop, started) for subject in subjects))
    await started.wait()
    print("{}", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    stop.set()
    print(json.dumps(await writers))


asyncio.run(main())
