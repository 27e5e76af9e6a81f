"""Volumes as an fsspec file system. `roost://home/a.csv` is the file `/a.csv` of the volume `home`."""

from __future__ import annotations

import dis
import errno
import os
import posixpath
import sys
import tempfile
import traceback
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import datetime, timezone
from glob import has_magic
from typing import IO, Any
from urllib.parse import quote

from fsspec.callbacks import Callback, NoOpCallback
from fsspec.spec import AbstractBufferedFile, AbstractFileSystem
from fsspec.utils import isfilelike

from ._errors import RoostError
from ._grid import Grid, connect
from ._http import CHUNK_BYTES, Response, segment

_ERRNO_NAMES = {"VOLUME_NOT_FOUND": "ENOENT", "DENIED": "EACCES"}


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
        for name in reversed(self.expand_path(path)):
            if "/" not in name:
                raise PermissionError(errno.EPERM, "cannot remove a volume; name the files in it", f"roost://{name}")
            is_directory = recursive and self._query("entry", name, isLink=True)["type"] == "directory"
            self._remove(name, is_directory, float("inf") if maxdepth is None else maxdepth)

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
            entry = self.info(rpath)
            if entry["type"] == "directory":
                os.makedirs(lpath, entry["mode"] & 0o777 | 0o700, exist_ok=True)
                return
            os.makedirs(os.path.dirname(os.path.abspath(lpath)), exist_ok=True)
            os.close(os.open(lpath, os.O_WRONLY | os.O_CREAT, entry["mode"] & 0o777 | 0o600))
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

    def _remove(self, path: str, is_directory: bool, depth: float) -> None:
        for child in self.ls(path) if is_directory and depth > 0 else ():
            self._remove(child["name"], child["type"] == "directory", depth - 1)
        self._change("remove", path, isDirectory=is_directory)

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
        """Returns the volume, encoded for a URL, and the path in it."""
        volume, _, rest = self._strip_protocol(path).partition("/")
        return segment(volume), f"/{rest}"

    def _contents(self, method: str, path: str, **options: Any) -> Response:
        volume, rest = self._split(path)
        with _os_errors(path):
            return self._grid.api.request(method, f"/xfs/files/{volume}{quote(rest)}", **options)

    def _query(self, route: str, path: str, **query: object) -> Any:
        volume, rest = self._split(path)
        with _os_errors(path):
            return self._grid.api.get(f"/xfs/volumes/{volume}/{route}", path=rest, **query)

    def _change(self, type: str, path: str, **fields: object) -> None:
        volume, rest = self._split(path)
        with _os_errors(path):
            self._grid.api.post(f"/xfs/volumes/{volume}/changes", type=type, path=rest, **fields)

    def _change_pair(self, type: str, source: str, target: str) -> None:
        volume, rest = self._split(source)
        self._make_parents(target)
        with _os_errors(source):
            self._grid.api.post(
                f"/xfs/volumes/{volume}/changes", type=type, to=self._split(target)[1], **{"from": rest}
            )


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


def _if_unchanged(entry: Mapping[str, Any]) -> dict[str, str]:
    return {"if-match": f'"{entry["version"]}"'}


def _info(name: str, entry: Mapping[str, Any]) -> dict[str, Any]:
    kept = {field: entry[field] for field in ("type", "mode", "owner", "version")}
    return {"name": name, "size": entry["sizeBytes"], "mtime": entry["modifiedMs"] / 1000, **kept}


def _directory(name: str) -> dict[str, Any]:
    return {"name": name, "size": 0, "type": "directory"}


def _os_error(number: int, path: str) -> OSError:
    return OSError(number, os.strerror(number), path)


@contextmanager
def _os_errors(path: str) -> Iterator[None]:
    """Raises `OSError` for errors about a file. An outage stays a `RoostError`, which fsspec's walks do not skip."""
    try:
        yield
    except RoostError as error:
        if (number := getattr(errno, _ERRNO_NAMES.get(error.code, error.code), None)) is None:
            raise
        has_advice = error.code in _ERRNO_NAMES or error.code == "EACCES"
        message = f"{error.message}; {error.hint}" if has_advice else error.message
        raise OSError(number, message, path) from None
