"""Splits work on many items into batches, and runs those side by side."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import TypeVar

T = TypeVar("T")

#: More threads hide more of the daemon's round trips, but each may hold a batch in memory.
THREADS_COUNT = 16


def in_batches(items: Iterable[T], count_max: int, weigh: Callable[[T], int], weight_max: int) -> Iterator[list[T]]:
    """Yields runs of items within both limits. An item that is too heavy is a batch by itself."""
    batch: list[T] = []
    weight = 0
    for item in items:
        if batch and (len(batch) == count_max or weight + weigh(item) > weight_max):
            yield batch
            batch, weight = [], 0
        batch.append(item)
        weight += weigh(item)
    if batch:
        yield batch


def run_all(action: Callable[[T], object], items: Iterable[T]) -> None:
    """Calls `action` on several items at a time. After a failure, it starts no more and raises the earliest item's."""
    waiting = deque(enumerate(items))
    failures: dict[int, BaseException] = {}

    def work() -> None:
        while True:
            try:
                at, item = waiting.popleft()
            except IndexError:
                return
            try:
                action(item)
            except BaseException as failure:
                waiting.clear()
                # An interruption goes before any error.
                failures[at if isinstance(failure, Exception) else -1] = failure

    helpers = []
    try:
        # An `atexit` handler cannot start threads, so the caller works too.
        with suppress(RuntimeError):
            for _ in range(min(THREADS_COUNT, len(waiting)) - 1):
                helper = threading.Thread(target=work, daemon=True)
                helper.start()
                helpers.append(helper)
        work()
    finally:
        waiting.clear()
    for helper in helpers:
        helper.join()
    if failures:
        raise failures[min(failures)]
