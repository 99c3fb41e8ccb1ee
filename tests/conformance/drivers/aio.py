"""The driver of the asyncio API. Each command has a task."""

import asyncio
import contextlib
import os
import sys
from collections import defaultdict
from typing import Any

import nats
from wire import CHECK_INTERVAL, Command, Reply, entries, in_child, view_state

import kvorum


class Driver:
    kv: kvorum.aio.Client

    def __init__(self) -> None:
        self.handles: dict[int, Any] = {}
        self.stops: dict[int, asyncio.Event] = defaultdict(asyncio.Event)

    async def serve(self, command: Command) -> None:
        try:
            command.reply(done=True, **await self.run(command))
        except Exception as error:
            command.fail(error)

    async def run(self, command: Command) -> Reply:
        target = self.handles.get(command.target)
        match command.op:
            case "connect" if "KVORUM_TEST_BORROW" in os.environ:
                options = command.connect_options
                reconnects = {"max_reconnect_attempts": -1, "reconnect_time_wait": 0.1, "ping_interval": 1}
                servers = command.servers.split(",")
                connection = await nats.connect(servers, user_credentials=options.pop("creds_file"), **reconnects)
                self.kv = await kvorum.aio.connect(connection, **options)
            case "connect":
                self.kv = await kvorum.aio.connect(command.servers, **command.connect_options)
            case "put":
                return {"revision": await self.kv.put(command.key, command.value, **command.put_options)}
            case "get":
                return {"entries": entries([await self.kv.get(command.key)])}
            case "delete":
                return {"succeeded": await self.kv.delete(command.key)}
            case "list":
                listing = await self.kv.list(command.key)
                return {"entries": entries(listing), "revision": listing.revision}
            case "swap":
                result = await self.kv.txn(**command.swap())
                return {"succeeded": result.succeeded, "revision": result.revision}
            case "watch":
                watch = await self.kv.watch(command.key, after=command.revision)
                command.reply()
                async for change in watch:
                    command.reply(revision=change.revision, entries=entries(change.events))
            case "view":
                self.handles[command.id] = await self.kv.view(command.key, **command.view_options)
            case "snapshot":
                return view_state(target)
            case "lock":
                async with self.kv.lock(command.key, ttl=command.ttl, timeout=command.timeout) as lock:
                    command.hold["fence"] = lock.fence
                    await self.hold(command, lock)
            case "lease":
                async with self.kv.lease(ttl=command.ttl) as lease:
                    await self.kv.put(command.key, "", lease=lease)
                    await self.hold(command, lease)
            case "fenced":
                await target.put(command.key, command.value)
            case "stop":
                self.stops[command.target].set()
            case "block":
                command.block()
            case "fork":
                return await asyncio.to_thread(in_child, lambda: asyncio.run(self.child(command, target)))
            case _:
                raise ValueError(command.op)
        return {}

    async def hold(self, command: Command, held: kvorum.aio.Lock | kvorum.aio.Lease) -> None:
        self.handles[command.id] = held
        stop = self.stops[command.id]
        command.check(held)
        command.reply()
        while not stop.is_set():
            await asyncio.sleep(CHECK_INTERVAL)
            command.check(held)

    async def child(self, command: Command, lock: kvorum.aio.Lock) -> bool:
        held = lock.held
        with contextlib.suppress(kvorum.LockLost):
            await lock.release()
        async with self.kv:
            await self.kv.put(command.key, "")
        return not held


async def main() -> None:
    driver = Driver()
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(driver.serve(Command(line)))
        sys.exit()


asyncio.run(main())
