"""A call, and the client's record of the calls that one worker has."""

from __future__ import annotations

import pickle
import time
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from .._errors import RemoteError
from .._worker.channel import Frame, Kind
from ._launch import Link

#: How much work a process gets ahead of time. More hides a longer round trip, but balances the load less evenly.
PREFETCH_S = 0.1
PREFETCH_CALLS_MAX = 1_024
PREFETCH_BYTES_MAX = 16 << 20

_PACKAGE_HINT = 'Workers get your own modules, but not installed packages. Pass env_from="active" for those.'


@dataclass(eq=False)
class Call:
    id: int
    function: bytes
    arguments: bytes
    future: Future[Any] = field(default_factory=Future)
    failures_count: int = 0
    #: Whether the call needs a worker to itself, so that it cannot be blamed for what another call does.
    runs_alone: bool = False

    def settle(self, reply: Frame, origin: str) -> None:
        """Completes the future with the result or the exception that a worker has sent."""
        try:
            value = pickle.loads(reply.payload)
        except BaseException as error:
            self.future.set_exception(error)
            return
        if reply.kind == Kind.VALUE:
            self.future.set_result(value)
        else:
            traceback, pickled = value
            self.future.set_exception(_remote_exception(f"on {origin}\n{traceback}", pickled))


def _remote_exception(traceback: str, pickled: bytes) -> BaseException:
    try:
        error: BaseException = pickle.loads(pickled)
        hint = _PACKAGE_HINT if isinstance(error, ModuleNotFoundError) else ""
        error.__cause__ = RemoteError((traceback + hint).rstrip())
    except Exception:
        return RemoteError(traceback.rstrip())
    return error


class Worker:
    """Gives a worker one call per process, and more in advance while its calls are short."""

    def __init__(self, link: Link, processes: int) -> None:
        self.link = link
        self.origin = f"{link.node.name}, job {link.job.id}"
        #: In the order of sending, so the first `processes` calls are the running ones.
        self.calls: dict[int, Call] = {}
        self.active_at = time.monotonic()
        self._processes = processes
        self._prefetch = 0
        self._bytes = 0
        self._function = b""
        self._is_exclusive = False

    def accepts(self, call: Call) -> bool:
        if not self.calls:
            return True
        if call.runs_alone or self._is_exclusive:
            return False
        if len(self.calls) < self._processes:
            return True
        return (
            len(self.calls) < self._processes + self._prefetch
            and self._bytes + len(call.arguments) <= PREFETCH_BYTES_MAX
            and call.function == self._function
        )

    def assign(self, call: Call) -> None:
        if call.function != self._function:
            # Nothing is known about how long this function takes.
            self._prefetch = 0
        self._function = call.function
        self._is_exclusive = call.runs_alone
        self._bytes += len(call.arguments)
        self.calls[call.id] = call
        self.link.channel.send_call(call.id, call.function, call.arguments)

    def release(self, reply: Frame) -> Call:
        """Removes the call that a frame answers. As in TCP's slow start, the prefetch doubles with each round trip."""
        call = self.calls.pop(reply.id)
        self._bytes -= len(call.arguments)
        self.active_at = time.monotonic()
        # Steps of one make it follow the median duration, so a single hiccup does not empty the pipeline.
        step = 1 if (self._prefetch + 1) * reply.seconds <= self._processes * PREFETCH_S else -1
        self._prefetch = 0 if reply.kind == Kind.RETURNED else max(0, min(self._prefetch + step, PREFETCH_CALLS_MAX))
        return call
