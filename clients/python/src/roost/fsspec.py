"""Volumes as an fsspec file system. `roost://home/a.csv` is the file `/a.csv` of the volume `home`."""

from __future__ import annotations

import dis
import errno
import os
import posixpath
import stat
import sys
import tempfile
import threading
import traceback
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from datetime import datetime, timezone
from functools import partial
from glob import has_magic
from itertools import groupby
from typing import IO, Any
from urllib.parse import quote

from fsspec.callbacks import Callback, NoOpCallback
from fsspec.spec import AbstractBufferedFile, AbstractFileSystem
from fsspec.utils import isfilelike

from ._batches import run_all
from ._grid import Grid, connect
from ._http import CHUNK_BYTES, Response
from ._volumes import WRITTEN_BYTES_MAX, Write, change_all, os_errors, post, read_all, split, write_all


class RoostFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """Takes a grid or the arguments of `roost.connect`. Writes are atomic, and create missing directories."""

    protocol = "roost"

    def __init__(self, grid: Grid | None = None, **options: Any) -> None:
        super().__init__(**options)
        self._grid = grid or connect(**{name: options.get(name) for name in ("context", "data_dir", "url", "token")})

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._grid,)

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        return posixpath.normpath("/" + super()._strip_protocol(path)).lstrip("/")

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        return _info(path, self._query("entry", path)) if path else _directory("")

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        path = self._strip_protocol(path)
        try:
            found = list(self._entries(path))
        except NotADirectoryError:
            found = [self.info(path)]
        return found if detail else [info["name"] for info in found]

    def exists(self, path: str, **_: Any) -> bool:
        return self._type(path) is not None

    def isfile(self, path: str) -> bool:
        return self._type(path) == "file"

    def modified(self, path: str) -> datetime:
        return datetime.fromtimestamp(self.info(path)["mtime"], timezone.utc)

    def mkdir(self, path: str, create_parents: bool = True, **_: Any) -> None:
        if create_parents:
            self._make_parents(path)
        self._change("make-directory", path)

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        if exist_ok and self.isdir(path):
            return
        try:
            self.mkdir(path)
        except FileExistsError:
            if not (exist_ok and self.isdir(path)):
                raise

    def rmdir(self, path: str) -> None:
        self._change("remove", path, isDirectory=True)

    def rm_file(self, path: str) -> None:
        self._change("remove", path, isDirectory=False)

    def rm(self, path: str | list[str], recursive: bool = False, maxdepth: int | None = None) -> None:
        """Removes files or, with `recursive`, directories. Never follows a link or empties a whole volume."""
        plan = _Planner(self._grid)
        names = plan.expand_path(path)[::-1]
        for name in names:
            if "/" not in name:
                raise PermissionError(errno.EPERM, "cannot remove a volume; name the files in it", f"roost://{name}")

        def is_tree(name: str) -> bool:
            entry = plan.listed.get(name) or self._query("entry", name, isLink=True)
            return bool(entry["type"] == "directory")

        for are_trees, run in groupby(names, lambda name: recursive and is_tree(name)):
            if are_trees:
                for name in run:
                    self._remove(name, True, maxdepth)
            else:
                change_all(self._grid.api, [(name, {"type": "remove", "isDirectory": False}) for name in run])

    def du(self, path: str, *args: Any, **options: Any) -> Any:
        return AbstractFileSystem.du(_Planner(self._grid), path, *args, **options)

    def put(
        self,
        lpath: Any,
        rpath: Any,
        recursive: bool = False,
        callback: Callback | None = None,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Uploads files, several at a time. After a failure, any of the others may have been written."""
        plan = _Planner(self._grid)
        AbstractFileSystem.put(plan, lpath, rpath, recursive=recursive, maxdepth=maxdepth, **options)
        progress = _Progress(callback, len(plan.pairs))

        def put_alone(local: str, remote: str) -> None:
            with progress.of(local, remote) as part:
                self.put_file(local, remote, callback=part, **options)

        if not self._can_batch([remote for _, remote in plan.pairs], options):
            for pair in plan.pairs:
                put_alone(*pair)
            return
        directories, writes = {}, []
        for local, remote in plan.pairs:
            write = Write(remote, partial(put_alone, local, remote))
            # Writing the file by itself reports any error.
            with suppress(OSError):
                status = os.stat(local)
                if stat.S_ISDIR(status.st_mode):
                    directories[remote] = status.st_mode & 0o777 | 0o700
                    continue
                if stat.S_ISREG(status.st_mode):
                    size, read = status.st_size, partial(_read_small, local)
                    on_stored = partial(progress.add_done, local, remote, size)
                    write = Write(remote, write.write_alone, size, status.st_mode & 0o777, read, on_stored)
            writes.append(write)
        changes = [(path, {"type": "make-directory", "mode": mode}) for path, mode in sorted(directories.items())]
        # A directory may exist already, or lack its parent.
        change_all(self._grid.api, changes, instead=lambda path: self._copy_directory(path, directories[path]))
        progress.add(len(directories))
        self._write_all(writes, directories)

    def pipe(self, path: Any, value: bytes | None = None, **options: Any) -> None:
        """Writes one file, or a dictionary of them. After a failure, any of the others may have been written."""
        if not isinstance(path, dict) or not self._can_batch(self._strip_protocol(list(path)), options):
            super().pipe(path, value, **options)
            return
        writes = []
        for name, data in path.items():
            alone, size = partial(self.pipe_file, name, data, **options), len(data) if type(data) is bytes else None
            writes.append(Write(self._strip_protocol(name), alone, size, read=partial(bytes, data)))
        self._write_all(writes, ())

    def get(
        self,
        rpath: Any,
        lpath: Any,
        recursive: bool = False,
        callback: Callback | None = None,
        maxdepth: int | None = None,
        **options: Any,
    ) -> None:
        """Downloads files, several at a time."""
        plan = _Planner(self._grid)
        AbstractFileSystem.get(plan, rpath, lpath, recursive=recursive, maxdepth=maxdepth, **options)
        progress = _Progress(callback, len(plan.pairs))
        targets = [local for _, local in plan.pairs]
        if "outfile" in options or any(map(isfilelike, targets)) or len(set(targets)) < len(targets):
            for remote, local in plan.pairs:
                with progress.of(remote, local) as part:
                    self.get_file(remote, local, callback=part, **options)
            return
        run_all(plan.isdir, [remote for remote, _ in plan.pairs if remote not in plan.listed])

        def save(pair: tuple[str, Any], contents: bytes | None) -> None:
            with progress.of(*pair) as part:
                self._download(plan.info(pair[0]), pair[1], part, contents)

        # A directory must get its mode before its files create it.
        for pair in plan.pairs:
            if plan.isdir(pair[0]):
                save(pair, None)
        read_all(self._grid.api, [pair for pair in plan.pairs if not plan.isdir(pair[0])], plan.listed, save)

    def cat(self, path: Any, recursive: bool = False, on_error: str = "raise", **options: Any) -> Any:
        """Returns the contents of a file, or a dictionary of the contents of several."""
        plan = _Planner(self._grid)
        if not isinstance(AbstractFileSystem.cat(plan, path, recursive=recursive, **options), dict):
            return self.cat_file(plan.pairs[0][0], **options)
        found: dict[str, bytes | Exception] = {}

        def keep(pair: tuple[str, Any], contents: bytes | None) -> None:
            try:
                found[pair[0]] = self.cat_file(pair[0], **options) if contents is None else contents
            except Exception as error:
                if on_error == "raise":
                    raise
                if on_error == "return":
                    found[pair[0]] = error

        is_whole = options.get("start") is None and options.get("end") is None
        read_all(self._grid.api, plan.pairs, plan.listed if is_whole else {}, keep)
        return {name: found[name] for name, _ in plan.pairs if name in found}

    def cp_file(self, path1: str, path2: str, *, _plan: list[tuple[str, str]] | None = None, **_: Any) -> None:
        """Copies a file or makes a directory like another, with its permissions. Within a volume, no data moves."""
        if _plan is not None:
            _plan.append((self._strip_protocol(path1), self._strip_protocol(path2)))
        else:
            self._copy(path1, path2)

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Moves files. Moving one file or directory within a volume is an atomic rename."""
        is_single = isinstance(path1, str) and isinstance(path2, str) and not has_magic(path1) and maxdepth is None
        if not is_single or self._split(path1)[0] != self._split(path2)[0]:
            # fsspec's default copies, and then removes all that matches: even the copies, and files that it left out.
            pairs: list[tuple[str, str]] = []
            if isinstance(path1, list) and isinstance(path2, list) and len(path1) != len(path2):
                raise ValueError("the lists of sources and targets differ in length")
            self.copy(path1, path2, recursive=recursive, maxdepth=maxdepth, _plan=pairs)
            if not pairs:
                raise _os_error(errno.EISDIR, str(path1))
            self._move_pairs([(source, target) for source, target in pairs if source != target])
        elif self._split(path1) != self._split(path2):
            if path2.endswith("/") or self.isdir(path2):
                path2 = f"{path2}/{posixpath.basename(self._strip_protocol(path1))}"
            self._change_pair("rename", path1, path2)

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **_: Any) -> bytes:
        if start is None and end is None:
            return self._contents("GET", path).read()
        with self._open(path) as file:
            return bytes(file._fetch_range(*slice(start, end).indices(file.size)[:2]))

    def pipe_file(self, path: str, value: bytes, mode: str = "overwrite", **_: Any) -> None:
        with self.open(path, "xb" if mode == "create" else "wb") as file:
            file.write(value)

    def get_file(
        self, rpath: str, lpath: Any = None, callback: Callback | None = None, outfile: Any = None, **options: Any
    ) -> None:
        """Downloads a file. Like `cp`, it gives a new file or directory its source's mode, less the umask."""
        if outfile is None and not isfilelike(lpath):
            self._download(self.info(rpath), lpath, callback or NoOpCallback())
        else:
            super().get_file(rpath, lpath, callback or NoOpCallback(), outfile, **options)

    def put_file(
        self, lpath: str, rpath: str, callback: Callback | None = None, mode: str = "overwrite", **_: Any
    ) -> None:
        permissions, how = os.stat(lpath).st_mode & 0o777, "xb" if mode == "create" else "wb"
        if os.path.isdir(lpath):
            self._copy_directory(rpath, permissions)
            return
        with open(lpath, "rb") as file:
            chunks = _chunks(file, callback or NoOpCallback())
            if not self._intrans:
                self._upload(rpath, chunks, how, permissions)
                return
            with self.open(rpath, how) as deferred:
                deferred.permissions = permissions
                deferred.writelines(chunks)

    def _open(self, path: str, mode: str = "rb", **options: Any) -> RoostFile:
        if mode == "xb" and self.exists(path):
            raise _os_error(errno.EEXIST, path)
        file = RoostFile(self, path, mode, **options)
        if mode == "rb" and file.details["type"] == "directory":
            raise _os_error(errno.EISDIR, path)
        return file

    def _type(self, path: str) -> str | None:
        """Returns `None` only if the path does not exist. fsspec's defaults take any error to mean that."""
        try:
            return str(self.info(path)["type"])
        except (FileNotFoundError, NotADirectoryError):
            return None

    def _entries(self, path: str) -> Iterator[dict[str, Any]]:
        if not path:
            yield from map(_directory, self._grid.api.get("/xfs/volumes")["volumes"])
            return
        after = None
        while True:
            page = self._query("entries", path, after=after)
            for entry in page["entries"]:
                after = entry["name"]
                info = _info(f"{path}/{after}", entry)
                # A link to a directory stays a link, so that a walk cannot loop.
                with suppress(OSError):
                    if info["type"] == "link" and (target := self.info(info["name"]))["type"] == "file":
                        info = target | {"islink": True}
                yield info
            if page["isWhole"]:
                return

    def _remove(self, path: str, is_directory: bool, depth: int | None) -> None:
        if depth is None:
            while not post(self._grid.api, "removals", path, path=split(path)[1])["isDone"]:
                pass
            return
        for child in self.ls(path) if is_directory and depth > 0 else ():
            self._remove(child["name"], child["type"] == "directory", depth - 1)
        self._change("remove", path, isDirectory=is_directory)

    def _can_batch(self, targets: list[str], options: Mapping[str, Any]) -> bool:
        """A batch overwrites at once, and in any order."""
        is_plain = not self._intrans and options.get("mode", "overwrite") == "overwrite"
        return is_plain and 1 < len(targets) == len(set(targets))

    def _write_all(self, writes: list[Write], existing_directories: Iterable[str]) -> None:
        for parent in sorted({self._parent(write.path) for write in writes}.difference(existing_directories)):
            if "/" in parent:
                self.makedirs(parent, exist_ok=True)
        write_all(self._grid.api, writes)

    def _download(
        self, entry: Mapping[str, Any], local: Any, callback: Callback, contents: bytes | None = None
    ) -> None:
        if entry["type"] == "directory":
            os.makedirs(local, entry["mode"] & 0o777 | 0o700, exist_ok=True)
            return
        os.makedirs(os.path.dirname(os.path.abspath(local)), exist_ok=True)
        chunks = self._contents("GET", entry["name"]).chunks() if contents is None else [contents]
        callback.set_size(entry["size"])
        with open(local, "wb", opener=partial(os.open, mode=entry["mode"] & 0o777 | 0o600)) as file:
            for chunk in chunks:
                callback.relative_update(file.write(chunk))

    def _move_pairs(self, pairs: list[tuple[str, str]]) -> None:
        """Moves each file, and then removes the source directories. Raises `OSError` if one is not empty."""
        directories = {source for source, _ in pairs if self.isdir(source)}
        for path, count in Counter(path for pair in pairs if pair[0] not in directories for path in pair).items():
            if count > 1:
                raise FileExistsError(errno.EEXIST, "the move would overwrite one of the files that it moves", path)
        for source, target in pairs:
            if source in directories and target.startswith(f"{source}/"):
                raise OSError(errno.EINVAL, "cannot move a directory into itself", source)
        for source, target in pairs:
            if source in directories:
                self._copy(source, target)
            elif self._split(source)[0] == self._split(target)[0]:
                self._change_pair("rename", source, target)
            else:
                self._contents("DELETE", source, headers=_if_unchanged(self._copy(source, target))).read()
        for source in sorted(directories - {target for _, target in pairs}, reverse=True):
            self.rmdir(source)

    def _copy(self, source: str, target: str) -> Mapping[str, Any]:
        """Copies one entry, and returns it."""
        entry: Mapping[str, Any] = self._query("entry", source)
        volume = self._split(source)[0]
        if entry["type"] == "directory":
            like = {field: entry[field] for field in ("group", "members", "defaults") if entry.get(field)}
            self._copy_directory(target, entry["mode"], **({"like": {"volume": volume, **like}} if like else {}))
        elif volume == self._split(target)[0]:
            self._change_pair("copy", source, target)
        else:
            content = self._contents("GET", source, headers=_if_unchanged(entry)).chunks()
            self._upload(target, content, "wb", entry["mode"] & 0o777)
        return entry

    def _copy_directory(self, path: str, permissions: int, **fields: object) -> None:
        """Makes a directory, unless it exists. Its owner can always fill it."""
        if not self.isdir(path):
            self._make_parents(path)
            self._change("make-directory", path, mode=permissions | 0o700, **fields)

    def _make_parents(self, path: str) -> None:
        if "/" in (parent := self._parent(path)):
            self.makedirs(parent, exist_ok=True)

    def _upload(self, path: str, content: Iterable[bytes], mode: str, permissions: int) -> None:
        self._make_parents(path)
        headers = {"if-none-match": "*"} if mode == "xb" else {}
        method, query = "POST" if mode == "ab" else "PUT", {"mode": f"{permissions:03o}"}
        try:
            self._contents(method, path, query=query, content=content, headers=headers).read()
        except OSError as error:
            if mode == "xb" and error.errno == errno.ESTALE:
                raise _os_error(errno.EEXIST, path) from None
            raise

    def _split(self, path: str) -> tuple[str, str]:
        return split(self._strip_protocol(path))

    def _contents(self, method: str, path: str, **options: Any) -> Response:
        volume, rest = self._split(path)
        with os_errors(path):
            return self._grid.api.request(method, f"/xfs/files/{volume}{quote(rest)}", **options)

    def _query(self, route: str, path: str, **query: object) -> Any:
        volume, rest = self._split(path)
        with os_errors(path):
            return self._grid.api.get(f"/xfs/volumes/{volume}/{route}", path=rest, **query)

    def _change(self, type: str, path: str, **fields: object) -> None:
        volume, rest = self._split(path)
        with os_errors(path):
            self._grid.api.post(f"/xfs/volumes/{volume}/changes", type=type, path=rest, **fields)

    def _change_pair(self, type: str, source: str, target: str) -> None:
        volume, rest = self._split(source)
        self._make_parents(target)
        with os_errors(source):
            self._grid.api.post(
                f"/xfs/volumes/{volume}/changes", type=type, to=self._split(target)[1], **{"from": rest}
            )


class _Planner(RoostFileSystem):
    """Runs fsspec's own rules for patterns and targets for one call, and records the files instead of copying them."""

    cachable = False

    def __init__(self, grid: Grid) -> None:
        super().__init__(grid)
        self.pairs: list[tuple[str, Any]] = []
        #: The entries that listings have shown. A link is one of them only if it leads to a file.
        self.listed: dict[str, dict[str, Any]] = {}
        #: The answers of `info`, which follows links.
        self._followed: dict[str, dict[str, Any]] = {}

    def info(self, path: str, **_: Any) -> dict[str, Any]:
        if path not in self.listed and path not in self._followed:
            self._followed[path] = super().info(path)
        return self.listed.get(path) or self._followed[path]

    def ls(self, path: str, detail: bool = True, **_: Any) -> list[Any]:
        found = super().ls(path)
        self.listed.update((info["name"], info) for info in found if "version" in info and info["type"] != "link")
        return found if detail else [info["name"] for info in found]

    def put_file(self, lpath: str, rpath: str, *_: Any, **__: Any) -> None:
        self.pairs.append((lpath, self._strip_protocol(rpath)))

    def get_file(self, rpath: str, lpath: Any = None, *_: Any, **__: Any) -> None:
        self.pairs.append((self._strip_protocol(rpath), lpath))

    def cat_file(self, path: str, *_: Any, **__: Any) -> bytes:
        self.get_file(path)
        return b""


class _Progress:
    """Counts the files of one call for its callback, from any thread."""

    def __init__(self, callback: Callback | None, count: int) -> None:
        self._callback = callback or NoOpCallback()
        self._callback.set_size(count)
        self._lock = threading.Lock()

    @contextmanager
    def of(self, source: str, target: Any) -> Iterator[Callback]:
        """Gives a file a callback of its own, as fsspec does since 2024.2, and counts the file once it is done."""
        can_branch = hasattr(Callback, "branched")
        with self._callback.branched(source, target) if can_branch else nullcontext(NoOpCallback()) as part:
            yield part
        self.add(1)

    def add_done(self, source: str, target: str, size: int) -> None:
        with self.of(source, target) as part:
            part.set_size(size)
            part.relative_update(size)

    def add(self, count: int) -> None:
        with self._lock:
            self._callback.relative_update(count)


class RoostFile(AbstractBufferedFile):  # type: ignore[misc]
    """Reads one version of a file, or collects writes in a temporary file and uploads them when it is closed."""

    permissions = 0o644
    _earlier_error: BaseException | None = None
    _is_discarded = False

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        if self.writable():
            self._earlier_error = sys.exc_info()[1]

    def close(self) -> None:
        if not self.closed and _is_leaving_failed_block(self._earlier_error):
            self._is_discarded = True
        super().close()

    def _fetch_range(self, start: int, end: int) -> bytes:
        if start >= min(end, self.size):
            return b""
        headers = {"range": f"bytes={start}-{end - 1}", "if-match": f'"{self.details["version"]}"'}
        return bytes(self.fs._contents("GET", self.path, headers=headers).read())

    def _initiate_upload(self) -> None:
        self._spool = tempfile.SpooledTemporaryFile(self.blocksize)  # noqa: SIM115

    def _upload_chunk(self, final: bool = False) -> None:
        self._spool.write(self.buffer.getvalue())
        if final and self.autocommit:
            self._send()

    def commit(self) -> None:
        self.close()
        self._send()

    def discard(self) -> None:
        self.autocommit: bool = False
        self.close()
        self._spool.close()

    def _send(self) -> None:
        with self._spool:
            if not self._is_discarded:
                self.fs._upload(self.path, _chunks(self._spool, NoOpCallback()), self.mode, self.permissions)


def _is_leaving_failed_block(earlier_error: BaseException | None) -> bool:
    """Reports whether an exception other than `earlier_error` is ending a `with` block right now.

    Text and compression wrappers, and `fsspec.open`, do not pass the exception on: they only call `close`. The
    instruction that the block's frame is running tells that from a deliberate `close` in an `except` clause.
    """
    error = sys.exc_info()[1]
    if error is None or error is earlier_error or isinstance(error, GeneratorExit):
        return False
    if isinstance(error, SystemExit) and error.code in (None, 0):
        return False
    frames = traceback.walk_stack(sys._getframe())
    return any(dis.opname[frame.f_code.co_code[frame.f_lasti]] == "WITH_EXCEPT_START" for frame, _ in frames)


def _chunks(file: IO[bytes], callback: Callback) -> Iterator[bytes]:
    callback.set_size(file.seek(0, os.SEEK_END))
    file.seek(0)
    while chunk := file.read(CHUNK_BYTES):
        yield chunk
        callback.relative_update(len(chunk))


def _read_small(path: str) -> bytes:
    with open(path, "rb") as file:
        return file.read(WRITTEN_BYTES_MAX + 1)


def _if_unchanged(entry: Mapping[str, Any]) -> dict[str, str]:
    return {"if-match": f'"{entry["version"]}"'}


def _info(name: str, entry: Mapping[str, Any]) -> dict[str, Any]:
    kept = {field: entry[field] for field in ("type", "mode", "owner", "version")}
    return {"name": name, "size": entry["sizeBytes"], "mtime": entry["modifiedMs"] / 1000, **kept}


def _directory(name: str) -> dict[str, Any]:
    return {"name": name, "size": 0, "type": "directory"}


def _os_error(number: int, path: str) -> OSError:
    return OSError(number, os.strerror(number), path)
