"""The client's thread. It owns the connection, so leases are renewed whatever the program's own threads do."""

import asyncio
import concurrent.futures
import contextlib
import os
import threading
import weakref
from collections.abc import Callable, Coroutine
from typing import Any

from ._connection import Loop
from ._errors import Closed
from ._follow import SyncBatcher
from ._hints import Hints
from ._mailbox import Mailboxes
from ._options import Settings
from ._session import Session

type Work[T] = Callable[[Session], Coroutine[Any, Any, T]]

# How long an interrupted caller waits for its work to clean up, for example to leave the queue of a lock.
CLEANUP_WAIT = 2.0
UNUSED_CHECK_INTERVAL = 1.0


class _Job[T]:
    """Work that another thread waits for. The client's thread calls `notify` once, when the outcome is known."""

    def __init__(self, runtime: Runtime, work: Work[T], notify: Callable[[], object], opens: bool) -> None:
        self._runtime = runtime
        self._work = work
        self._notify = notify
        self._opens = opens
        self._task: asyncio.Task[None] | None = None
        self._outcome: tuple[T] | BaseException | None = None

    def start(self) -> None:
        self._task = self._runtime.loop.create_task(self._run())

    async def _run(self) -> None:
        try:
            self.finish((await self._work(self._runtime.session),))
        except asyncio.CancelledError:
            self.finish(Closed("the client is closed"))
        except Exception as error:
            self.finish(error)

    def finish(self, outcome: tuple[T] | BaseException) -> None:
        if self._outcome is None:
            self._outcome = outcome
            self._runtime.jobs.discard(self)
            self._notify()

    def result(self) -> T:
        assert self._outcome is not None
        if isinstance(self._outcome, BaseException):
            raise self._outcome
        return self._outcome[0]

    def abandon(self) -> None:
        """Cancels the work. If it has already opened a lock or a watch, nobody else would ever close that."""
        if self._task is None:
            self.finish(Closed("the call was interrupted"))
        elif not self._task.done():
            self._task.cancel()
            self._task.add_done_callback(lambda _: self.abandon())
        elif self._opens and isinstance(self._outcome, tuple):
            resource: Any = self._outcome[0]
            resource.shut_down()
        else:
            self.finish(Closed("the call was interrupted"))


class Runtime:
    """A thread with an event loop and a session. Any thread of the process that created it may call it."""

    def __init__(self, settings: Settings) -> None:
        self.loop = Loop()
        self._mailboxes = Mailboxes(self.loop)
        self.session = Session(settings, self._mailboxes)
        self.batcher = SyncBatcher(self.session)
        self.hints = Hints(self.session)
        self.jobs: set[_Job[Any]] = set()
        self._pid = os.getpid()
        self._inbox = self._mailboxes.own
        self._closed = False
        self._stop = asyncio.Event()
        self._stopped: concurrent.futures.Future[None] = concurrent.futures.Future()
        self._stopped.set_running_or_notify_cancel()  # A caller that is cancelled cannot cancel it now.
        self.session.link.on_end = self._begin_close
        self._inbox.post(self.session.sender.start)
        self._thread = threading.Thread(target=self._main, name="kvorum", daemon=True)
        self._thread.start()

    @property
    def inherited(self) -> bool:
        """True in a forked child, which has no such thread and must not touch the parent's connection."""
        return self._pid != os.getpid()

    def _main(self) -> None:
        try:
            with asyncio.Runner(loop_factory=lambda: self.loop) as runner:
                runner.run(self._serve())
        finally:
            # _submit adds a job before it reads _closed, so either it or this loop ends each job.
            self._closed = True
            for job in list(self.jobs):
                job.finish(Closed("the client is closed"))
            self._stopped.set_result(None)

    async def _serve(self) -> None:
        await self._stop.wait()
        await self.session.close()
        # The requests have now ended, and their tasks pass on whether they may have been applied.
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        if tasks:
            await asyncio.wait(tasks, timeout=0.1)

    def post(self, function: Callable[[], object]) -> None:
        """Calls a function in the client's thread. It takes no lock, so a finalizer may use it."""
        if not self.inherited and not self._closed:
            self._inbox.post(function)

    def _submit(self, job: _Job[Any]) -> None:
        if self.inherited:
            raise Closed("this object belongs to the parent process: create a new one after the fork")
        self.jobs.add(job)
        if self._closed:
            self.jobs.discard(job)
            raise Closed("the client is closed")
        self._inbox.post(job.start)

    def run[T](self, work: Work[T], *, opens: bool = False) -> T:
        """Runs work in the client's thread, and blocks. `opens` says that the result is a Resource."""
        done = threading.Lock()
        done.acquire()
        job = _Job(self, work, done.release, opens)
        try:
            self._submit(job)
            done.acquire()
        except BaseException:
            self.post(job.abandon)
            if job in self.jobs:
                done.acquire(timeout=CLEANUP_WAIT)
            raise
        return job.result()

    async def run_async[T](self, work: Work[T], *, opens: bool = False) -> T:
        """Like run, but suspends the calling task."""
        outbox = self._mailboxes.current()
        done = outbox.loop.create_future()

        def resolve() -> None:
            if not done.done():
                done.set_result(None)

        job = _Job(self, work, lambda: outbox.post(resolve), opens)
        self._submit(job)
        try:
            await done
        except asyncio.CancelledError:
            self.post(job.abandon)
            if opens and job in self.jobs:
                done = outbox.loop.create_future()
                await asyncio.wait([done], timeout=CLEANUP_WAIT)
            raise
        return job.result()

    def _begin_close(self) -> None:
        self._closed = True
        with contextlib.suppress(RuntimeError):  # The loop was closed by an earlier call.
            self.loop.call_soon_threadsafe(self._stop.set)

    def close_when_unused(self) -> None:
        """For a client that was dropped. Its locks, leases and watches keep working until they are closed."""
        if self.session.resources or self.jobs:
            self.loop.call_later(UNUSED_CHECK_INTERVAL, self.close_when_unused)
        else:
            self._begin_close()

    def close(self) -> None:
        self._begin_close()
        self._thread.join()

    async def close_async(self) -> None:
        self._begin_close()
        await asyncio.wrap_future(self._stopped)
        self._thread.join()  # The thread has done its last work.


class Runtimes:
    """The runtimes of one client, by process. A forked child gets its own at its first call."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._closed = False
        # An inherited runtime stays referenced: finalizing it would unregister the parent's socket from the
        # selector, which both processes share.
        self._runtimes: dict[int, Runtime] = {}
        self._mutexes: dict[int, threading.Lock] = {}  # A mutex of the parent may have been locked during the fork.

    def current(self) -> Runtime:
        pid = os.getpid()
        if pid not in self._runtimes:
            with self._mutexes.setdefault(pid, threading.Lock()):
                if self._closed:
                    raise Closed("the client is closed")
                if self._settings.borrowed and self._settings.borrowed.pid != pid:
                    raise Closed("the NATS connection belongs to the parent process: connect again after the fork")
                if pid not in self._runtimes:
                    runtime = self._runtimes[pid] = Runtime(self._settings)
                    weakref.finalize(self, runtime.post, runtime.close_when_unused).atexit = False
        return self._runtimes[pid]

    def detach(self) -> Runtime | None:
        """Prevents new runtimes, and returns the one that this process has to close."""
        pid = os.getpid()
        with self._mutexes.setdefault(pid, threading.Lock()):
            self._closed = True
            return self._runtimes.get(pid)
