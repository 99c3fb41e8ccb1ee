"""The driver of the blocking Python API. Each command has a thread."""

import contextlib
import sys
import threading
from collections import defaultdict
from typing import Any

from wire import CHECK_INTERVAL, Command, Reply, entries, in_child, view_state

import kvorum


class Driver:
    kv: kvorum.Client

    def __init__(self) -> None:
        self.handles: dict[int, Any] = {}
        self.stops: dict[int, threading.Event] = defaultdict(threading.Event)

    def serve(self, command: Command) -> None:
        try:
            command.reply(done=True, **self.run(command))
        except Exception as error:
            command.fail(error)

    def run(self, command: Command) -> Reply:
        target = self.handles.get(command.target)
        match command.op:
            case "connect":
                self.kv = kvorum.connect(command.servers, **command.connect_options)
            case "put":
                return {"revision": self.kv.put(command.key, command.value, **command.put_options)}
            case "get":
                return {"entries": entries([self.kv.get(command.key)])}
            case "delete":
                return {"succeeded": self.kv.delete(command.key)}
            case "list":
                listing = self.kv.list(command.key)
                return {"entries": entries(listing), "revision": listing.revision}
            case "swap":
                result = self.kv.txn(**command.swap())
                return {"succeeded": result.succeeded, "revision": result.revision}
            case "watch":
                watch = self.kv.watch(command.key, after=command.revision)
                command.reply()
                for change in watch:
                    command.reply(revision=change.revision, entries=entries(change.events))
            case "view":
                self.handles[command.id] = self.kv.view(command.key, **command.view_options)
            case "snapshot":
                return view_state(target)
            case "lock":
                with self.kv.lock(command.key, ttl=command.ttl, timeout=command.timeout) as lock:
                    command.hold["fence"] = lock.fence
                    self.hold(command, lock)
            case "lease":
                with self.kv.lease(ttl=command.ttl) as lease:
                    self.kv.put(command.key, "", lease=lease)
                    self.hold(command, lease)
            case "fenced":
                target.put(command.key, command.value)
            case "stop":
                self.stops[command.target].set()
            case "block":
                command.block()
            case "fork":
                return in_child(lambda: self.child(command, target))
            case _:
                raise ValueError(command.op)
        return {}

    def hold(self, command: Command, held: kvorum.Lock | kvorum.Lease) -> None:
        self.handles[command.id] = held
        stop = self.stops[command.id]
        command.check(held)
        command.reply()
        while not stop.wait(CHECK_INTERVAL):
            command.check(held)

    def child(self, command: Command, lock: kvorum.Lock) -> bool:
        held = lock.held
        with contextlib.suppress(kvorum.LockLost):
            lock.release()
        with self.kv:
            self.kv.put(command.key, "")
        return not held


driver = Driver()
for line in sys.stdin:
    threading.Thread(target=driver.serve, args=[Command(line)], daemon=True).start()
