"""The executor's queue. Each worker has a thread here that starts it, reads its replies and cleans up after it.

One lock guards all state. Futures are completed outside it, because their callbacks may submit calls.
"""

from __future__ import annotations

import atexit
import concurrent.futures
import itertools
import os
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeVar, cast

import cloudpickle

from .._errors import RoostError, WorkerLostError, log
from .._job import Job
from .._worker.channel import Frame, Kind, start_thread
from ._calls import Call, Worker
from ._code import local_module, package_archive
from ._launch import Launcher, UnfitNodeError

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")
T = TypeVar("T")

#: Each worker takes two of the client's file descriptors, of which there are often only 1,024.
WORKERS_MAX = 256
#: How many workers may start at once in a small pool. A larger pool may double.
_STARTING_MIN = 4
#: How long to wait for a lost worker's job to end, because its reason may name a limit.
_POST_MORTEM_S = 5
#: How long a shutdown waits for workers that are still being submitted or connected.
_CLEANUP_S = 10


@dataclass(eq=False)
class _Launch:
    job: Job | None = None
    is_waiting: bool = False


@dataclass(frozen=True)
class _Pickled:
    function: bytes


class Executor(concurrent.futures.Executor):
    """Runs calls in worker jobs, which it starts while calls are waiting and stops when they are idle."""

    def __init__(self, launcher: Launcher, max_workers: int, retries: int, idle_timeout: float | None) -> None:
        if not 1 <= max_workers <= WORKERS_MAX:
            raise ValueError(f"max_workers must be from 1 to {WORKERS_MAX}; for more processes, raise cores")
        if retries < 0:
            raise ValueError("retries must not be negative")
        if idle_timeout is not None and idle_timeout <= 0:
            raise ValueError("idle_timeout must be positive, or None to keep idle workers")
        self._launcher = launcher
        self._workers_max = max_workers
        self._retries = retries
        self._ids = itertools.count()
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)
        self._queue: deque[Call] = deque()
        self._launches: set[_Launch] = set()
        self._workers: set[Worker] = set()
        self._threads_count = 0
        self._unfinished_count = 0
        self._last_function = b""
        #: Why no more workers are started for now.
        self._obstacle: Exception | None = None
        self._has_reported_wait = False
        self._is_shut_down = False
        self._is_stopped = False
        _executors.add(self)
        if idle_timeout is not None:
            start_thread(self._retire_idle_workers, idle_timeout)

    @property
    def jobs(self) -> list[Job]:
        """The jobs of the connected workers. Their logs have whatever the calls print."""
        with self._lock:
            return [worker.link.job for worker in self._workers]

    def submit(self, fn: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        """Schedules a call. Raises at once if the function or its arguments cannot be pickled."""
        function = fn.function if isinstance(fn, _Pickled) else cloudpickle.dumps(fn)
        arguments = cloudpickle.dumps((args, kwargs))
        with self._lock:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            # Calls share one copy of their function, which may have captured a lot of data.
            if function != self._last_function:
                self._last_function = function
            call = Call(next(self._ids), self._last_function, arguments)
            self._unfinished_count += 1
            call.future.add_done_callback(self._on_done)
            self._queue.append(call)
            self._dispatch()
        return call.future

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], **options: Any) -> Iterator[T]:
        """Works like the standard `map` of executors. `chunksize` has no effect, since short calls are pipelined."""
        return super().map(cast("Callable[..., T]", _Pickled(cloudpickle.dumps(fn))), *iterables, **options)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Refuses new calls, and stops the workers once the others have finished."""
        with self._lock:
            self._is_shut_down = True
            cancelled = self._take_queue() if cancel_futures else []
        _cancel(cancelled)
        if wait:
            self._stop_when_finished()
        else:
            start_thread(self._stop_when_finished)

    def terminate(self) -> None:
        """Stops all workers now. The results of unfinished calls raise `CancelledError`."""
        with self._lock:
            self._is_shut_down = self._is_stopped = True
            cancelled = self._take_queue()
            launches = list(self._launches)
            for worker in self._workers:
                worker.link.channel.disconnect()
            self._changed.notify_all()
        _cancel(cancelled)
        for launch in launches:
            _abandon(launch)
        with self._lock:
            self._changed.wait_for(lambda: self._threads_count == 0, _CLEANUP_S)

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is None or issubclass(kind, Exception):
            self.shutdown()
        else:
            self.terminate()

    def _stop_when_finished(self) -> None:
        try:
            with self._lock:
                self._changed.wait_for(lambda: self._unfinished_count == 0)
        finally:
            self.terminate()

    def _on_done(self, _: Future[Any]) -> None:
        with self._lock:
            self._unfinished_count -= 1
            if self._unfinished_count == 0 and self._is_shut_down:
                self._changed.notify_all()

    def _take_queue(self) -> list[Call]:
        calls = list(self._queue)
        self._queue.clear()
        return calls

    def _dispatch(self) -> None:
        """Sends queued calls to the least busy workers, and starts more workers for the rest. Needs the lock."""
        while self._queue:
            call = self._queue[0]
            willing = [worker for worker in self._workers if worker.accepts(call)]
            if not willing and not call.future.cancelled():
                break
            if _start(self._queue.popleft()):
                min(willing, key=lambda worker: len(worker.calls)).assign(call)
        while self._needs_worker():
            launch = _Launch()
            start_thread(self._run_worker, launch)
            self._launches.add(launch)
            self._threads_count += 1

    def _needs_worker(self) -> bool:
        starting, ready = len(self._launches), len(self._workers)
        return (
            starting < min(self._workers_max - ready, max(_STARTING_MIN, ready))
            and starting * self._launcher.processes < len(self._queue)
            and self._obstacle is None
            and not any(launch.is_waiting for launch in self._launches)
        )

    def _run_worker(self, launch: _Launch) -> None:
        try:
            if worker := self._start_worker(launch):
                try:
                    while frame := worker.link.channel.receive():
                        self._handle(worker, frame)
                finally:
                    self._remove(worker)
        finally:
            with self._lock:
                self._threads_count -= 1
                self._changed.notify_all()

    def _start_worker(self, launch: _Launch) -> Worker | None:
        try:
            launch.job, key = self._launcher.submit()
            if self._is_stopped:
                raise CancelledError
            link = self._launcher.connect(launch.job, key, lambda reason: self._on_waiting(launch, reason))
        except Exception as error:
            self._on_failed_launch(launch, error)
            return None
        worker = Worker(link, self._launcher.processes)
        with self._lock:
            self._launches.remove(launch)
            self._workers.add(worker)
            self._has_reported_wait = False
            if self._is_stopped:
                link.channel.disconnect()
            self._dispatch()
        return worker

    def _on_waiting(self, launch: _Launch, reason: str) -> None:
        with self._lock:
            # The first delay is often just a slow placement.
            is_news = launch.is_waiting and not self._workers and not self._has_reported_wait
            launch.is_waiting = True
            self._dispatch()
            if not self._queue:
                raise CancelledError
            self._has_reported_wait |= is_news
        if is_news:
            log.warning("roost: waiting for a worker: %s", reason)

    def _on_failed_launch(self, launch: _Launch, error: Exception) -> None:
        _abandon(launch)
        if isinstance(error, UnfitNodeError) and not self._is_stopped:
            log.warning("roost: cannot start a worker on %s", error)
        with self._lock:
            self._launches.remove(launch)
            if not isinstance(error, (UnfitNodeError, CancelledError)):
                if self._workers and self._queue and not self._obstacle:
                    log.warning("roost: continuing with %d workers: %s", len(self._workers), error)
                self._obstacle = error
            obstacle, failed = self._obstacle, []
            if obstacle and not self._workers and not self._launches:
                failed = self._take_queue()
                # Later calls try again, since the grid may have changed by then.
                self._obstacle = None
                self._launcher.forget_failures()
            self._dispatch()
        for call in filter(_start, failed):
            call.future.set_exception(obstacle)

    def _handle(self, worker: Worker, frame: Frame) -> None:
        if frame.kind == Kind.PACKAGE:
            worker.link.channel.send(Frame(Kind.MODULE, frame.id, package_archive(frame.payload.decode())))
            return
        if frame.kind == Kind.IMPORT:
            module = local_module(frame.payload.decode(), self._launcher.directory)
            worker.link.channel.send(Frame(Kind.MODULE, frame.id, module))
            return
        with self._lock:
            call = worker.release(frame)
            if frame.kind in (Kind.VALUE, Kind.RAISED):
                self._dispatch()
        if frame.kind == Kind.CRASHED:
            call.failures_count += 1
            self._requeue([call], worker, frame.payload.decode())
        elif frame.kind == Kind.RETURNED:
            self._requeue([call], worker, "")
        else:
            call.settle(frame, worker.origin)

    def _remove(self, worker: Worker) -> None:
        with self._lock:
            self._workers.discard(worker)
            self._obstacle = None
        worker.link.close()
        calls = list(worker.calls.values())
        for call in calls[: self._launcher.processes]:
            call.failures_count += 1
            call.runs_alone = call.failures_count >= self._retries
        reason = "the connection to its worker broke"
        if not self._is_stopped and any(call.failures_count > self._retries for call in calls):
            with suppress(RoostError):
                status = worker.link.job._poll("ended", _POST_MORTEM_S)
                if status.has_ended and status.state != "done":
                    reason = f"its worker ended as {status.state}: {status.reason}"
        self._requeue(calls, worker, reason)

    def _requeue(self, calls: list[Call], worker: Worker, reason: str) -> None:
        """Puts calls back at the front of the queue, and fails those that have no retries left."""
        exhausted = [call for call in calls if call.failures_count > self._retries]
        with self._lock:
            if not (is_stopped := self._is_stopped):
                self._queue.extendleft(call for call in reversed(calls) if call not in exhausted)
                self._dispatch()
        if is_stopped:
            _cancel(calls)
            return
        for call in exhausted:
            message = f"gave up on a call after attempt {call.failures_count}, on {worker.origin}: {reason}"
            hint = f"if it crashes or runs out of memory, `roost logs {worker.link.job.id}` may show where"
            call.future.set_exception(WorkerLostError("UNIT_FAILED", message, hint))

    def _retire_idle_workers(self, timeout: float) -> None:
        with self._lock:
            while not self._changed.wait_for(lambda: self._is_stopped, timeout / 4):
                for worker in list(self._workers):
                    if not worker.calls and time.monotonic() - worker.active_at > timeout:
                        self._workers.remove(worker)
                        worker.link.channel.disconnect()


def _start(call: Call) -> bool:
    """Marks a call as running, and returns false if it was cancelled first."""
    return call.future.running() or call.future.set_running_or_notify_cancel()


def _cancel(calls: Iterable[Call]) -> None:
    for call in calls:
        call.future.cancel()
        if _start(call):
            call.future.set_exception(CancelledError())


def _abandon(launch: _Launch) -> None:
    # If this fails, the worker exits by itself when no client connects.
    with suppress(RoostError):
        if launch.job:
            launch.job.cancel()


@atexit.register
def _terminate_all() -> None:
    for executor in list(_executors):
        if not executor._is_stopped:
            if executor._unfinished_count:
                log.warning("roost: cancelling %d unfinished calls at exit", executor._unfinished_count)
            executor.terminate()


_executors: weakref.WeakSet[Executor] = weakref.WeakSet()
os.register_at_fork(after_in_child=_executors.clear)
