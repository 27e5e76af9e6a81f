"""Requests about the files of volumes, mostly about many at once. A path is `VOLUME/NAME/...`, in its normal form."""

from __future__ import annotations

import base64
import errno
import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from itertools import groupby
from typing import Any, NamedTuple, TypeVar

from ._batches import in_batches, run_all
from ._errors import RoostError
from ._http import Api, segment

T = TypeVar("T", bound=tuple[Any, ...])

_ERRNO_NAMES = {"VOLUME_NOT_FOUND": "ENOENT", "DENIED": "EACCES"}

# How many files the daemon's routes take, and how large each may be.
_WRITTEN_COUNT_MAX, WRITTEN_BYTES_MAX = 256, 128 << 10
_READ_COUNT_MAX, _READ_BYTES_MAX = 64, 16 << 10
_CHANGES_COUNT_MAX = 100
# A batch must fit in one stored object and one commit.
_BATCH_BYTES_MAX, _BATCH_PATH_BYTES_MAX = 1000 << 10, 24 << 10


class Write(NamedTuple):
    """One of many files to write."""

    path: str
    #: Writes the file with requests of its own.
    write_alone: Callable[[], None]
    #: Without it, the file is not put in a batch.
    size: int | None = None
    permissions: int = 0o644
    read: Callable[[], bytes] = bytes
    #: Called once a batch has stored the file.
    on_stored: Callable[[], None] = lambda: None


def write_all(api: Api, writes: list[Write]) -> None:
    """Writes small files in batches, and any file that those leave out by itself."""
    stored: set[str] = set()

    def send(batch: list[Write]) -> None:
        sent, files, now_ms = [], [], time.time_ns() // 1_000_000
        for write in batch:
            # A file that cannot be read, or has changed its size, is left out.
            with suppress(OSError):
                if len(data := write.read()) == write.size:
                    sent.append(write)
                    fields = {"path": split(write.path)[1], "mode": write.permissions, "modifiedMs": now_ms}
                    files.append({**fields, "contents": base64.b64encode(data).decode()})
        for write, outcome in zip(sent, _try_batch(api, "files", batch[0].path, files)):
            if "mode" in outcome:
                stored.add(write.path)
                write.on_stored()

    small = [write for write in writes if write.size is not None and write.size <= WRITTEN_BYTES_MAX]
    run_all(send, _by_volume(small, _WRITTEN_COUNT_MAX, lambda write: write.size or 0, _BATCH_BYTES_MAX))
    run_all(lambda write: write.write_alone(), [write for write in writes if write.path not in stored])


def read_all(api: Api, items: list[T], listed: Mapping[str, Any], use: Callable[[T, bytes | None], None]) -> None:
    """Calls `use` for each item, which starts with a path. It gets the contents if a batch has read them.

    A batch needs the file's `size` and `version` from `listed`, and leaves out a file that has changed since.
    """
    used: set[T] = set()

    def read(batch: list[T]) -> None:
        files = [{"path": split(item[0])[1], "version": listed[item[0]]["version"]} for item in batch]
        for item, text in zip(batch, _try_batch(api, "contents", batch[0][0], files)):
            if text is not None:
                use(item, base64.b64decode(text))
                used.add(item)

    small = [item for item in items if item[0] in listed and 0 < listed[item[0]]["size"] <= _READ_BYTES_MAX]
    run_all(read, _by_volume(small, _READ_COUNT_MAX, _path_bytes, _BATCH_PATH_BYTES_MAX))
    run_all(lambda item: use(item, None), [item for item in items if item not in used])


def change_all(
    api: Api, changes: Iterable[tuple[str, Mapping[str, object]]], instead: Callable[[str], None] | None = None
) -> None:
    """Applies changes in order, with few commits, and stops at the first that fails.

    With `instead`, it goes on, after calling that for each path of the batch that failed.
    """
    for batch in _by_volume(changes, _CHANGES_COUNT_MAX, _path_bytes, _BATCH_PATH_BYTES_MAX):
        try:
            post(api, "batches", batch[0][0], changes=[{"path": split(path)[1], **rest} for path, rest in batch])
        except OSError as error:
            if instead is None:
                named = (path for path, _ in batch if str(error.strerror).startswith(f"{split(path)[1]}: "))
                error.filename = next(named, error.filename)
                raise
        else:
            continue
        for path, _ in batch:
            instead(path)


def post(api: Api, route: str, about: str, /, **fields: object) -> Any:
    """Calls a route of the volume that holds the path `about`."""
    with os_errors(about):
        return api.post(f"/xfs/volumes/{split(about)[0]}/{route}", **fields)


def split(path: str) -> tuple[str, str]:
    """Returns the volume, encoded for a URL, and the path in it."""
    volume, _, rest = path.partition("/")
    return segment(volume), f"/{rest}"


@contextmanager
def os_errors(path: str) -> Iterator[None]:
    """Raises `OSError` for errors about a file. An outage stays a `RoostError`, which fsspec's walks do not skip."""
    try:
        yield
    except RoostError as error:
        if (number := getattr(errno, _ERRNO_NAMES.get(error.code, error.code), None)) is None:
            raise
        has_advice = error.code in _ERRNO_NAMES or error.code == "EACCES"
        message = f"{error.message}; {error.hint}" if has_advice else error.message
        raise OSError(number, message, path) from None


def _try_batch(api: Api, route: str, about: str, files: list[Any]) -> list[Any]:
    """Returns each file's outcome, or none after a refusal, which single requests then avoid or explain."""
    try:
        return list(api.post(f"/xfs/volumes/{split(about)[0]}/{route}", files=files)[route])
    except RoostError as error:
        if error.is_transient or not error.certain:
            raise
        return []


def _by_volume(items: Iterable[T], count_max: int, weigh: Callable[[T], int], weight_max: int) -> Iterator[list[T]]:
    for _, run in groupby(items, lambda item: split(item[0])[0]):
        yield from in_batches(run, count_max, weigh, weight_max)


def _path_bytes(item: tuple[Any, ...]) -> int:
    return len(os.fsencode(item[0]))
