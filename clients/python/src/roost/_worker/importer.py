"""Imports the user's own modules from the client, because pickles refer to their functions only by name."""

from __future__ import annotations

import io
import json
import os
import pickle
import socket
import sys
import tempfile
import zipfile
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from importlib.abc import MetaPathFinder, SourceLoader
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from multiprocessing.reduction import ForkingPickler
from pathlib import Path
from types import FunctionType, ModuleType

import cloudpickle

from .channel import IMPORTS_VARIABLE, Channel, Frame, Kind


def import_from_client() -> None:
    """Asks the client first for its local packages, of which the node may have other versions, and last for others."""
    settings = json.loads(os.environ[IMPORTS_VARIABLE])
    local_packages = settings["local_packages"]

    def request(kind: Kind, name: str) -> bytes:
        # Each request has its own connection, so that threads and child processes cannot get each other's replies.
        sock = socket.socket(socket.AF_UNIX)
        with closing(Channel(sock)) as channel:
            sock.connect(settings["socket"])
            channel.send(Frame(kind, payload=name.encode()))
            reply = channel.receive()
        return reply.payload if reply else b""

    def fetch(name: str) -> ModuleSpec | None:
        if not (module := request(Kind.IMPORT, name)):
            return None
        header, _, source = module.partition(b"\n")
        path = json.loads(header)
        if os.path.isabs(path) and not os.path.exists(path):
            path = settings["copies"] + path
        # With `here=True`, this path is in the copy of the folder, next to the module's data files.
        path = os.path.join(settings["directory"], path)
        is_missing_package = os.path.basename(path) == "__init__.py" and not os.path.exists(path)
        if is_missing_package and (archive := request(Kind.PACKAGE, name)):
            _unpack(archive, Path(path).parent)
        return spec_from_file_location(name, path, loader=_Loader(path, source))

    def is_local(name: str) -> bool:
        parent = sys.modules.get(name.rpartition(".")[0])
        return name in local_packages or isinstance(getattr(parent, "__loader__", None), _Loader)

    sys.meta_path.insert(0, _Finder(is_local, fetch))
    sys.meta_path.append(_Finder(lambda name: not is_local(name), fetch))
    ForkingPickler.reducer_override = _reduce_script_code  # type: ignore[assignment]


def _reduce_script_code(pickler: object, value: object) -> object:
    """Makes multiprocessing send the client script's functions and classes by value: no process can import it."""
    if isinstance(value, (FunctionType, type)) and value.__module__ == "__main__":
        return pickle.loads, (cloudpickle.dumps(value),)
    return NotImplemented


def _unpack(archive: bytes, package: Path) -> None:
    """Adds a package's missing files. Other processes may be doing the same, and never see part of a file."""
    package.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=package.parent) as temporary, zipfile.ZipFile(io.BytesIO(archive)) as files:
        staged = Path(temporary, "package")
        for entry in files.infolist():
            os.chmod(files.extract(entry, staged), entry.external_attr >> 16 & 0o777)
        with suppress(OSError):
            staged.rename(package)
        # If the directory existed, `__init__.py` comes last, because it marks the package as complete.
        for name in sorted(files.namelist(), key=lambda name: name == "__init__.py"):
            if not (package / name).exists():
                (package / name).parent.mkdir(parents=True, exist_ok=True)
                (staged / name).rename(package / name)


class _Finder(MetaPathFinder):
    def __init__(self, handles: Callable[[str], bool], fetch: Callable[[str], ModuleSpec | None]) -> None:
        self._handles = handles
        self._fetch = fetch

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        return self._fetch(name) if self._handles(name) else None


class _Loader(SourceLoader):
    def __init__(self, path: str, source: bytes) -> None:
        self._path = path
        self._source = source

    def get_filename(self, fullname: str) -> str:
        return self._path

    def get_data(self, path: str) -> bytes:
        if path == self._path:
            return self._source
        with open(path, "rb") as file:
            return file.read()

    def get_resource_reader(self, fullname: str) -> object:
        """Lets `importlib.resources` find the files next to the module."""
        return SourceFileLoader(fullname, self._path).get_resource_reader(fullname)
