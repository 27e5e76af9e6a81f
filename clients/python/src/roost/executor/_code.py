"""The code that workers get from the client: this package with cloudpickle, and the user's own modules."""

from __future__ import annotations

import functools
import importlib.resources
import importlib.util
import io
import json
import os
import sys
import zipfile
from collections.abc import Iterator
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import Any

from .._errors import log
from ._credentials import is_credential

#: How much of one package a worker gets. It is held in memory, and sent again for each worker.
PACKAGE_BYTES_MAX = 32 << 20

_SHIPPED = ("roost", "cloudpickle")
_EXTRA_FILES = {
    "__main__.py": "import importlib, sys\nimportlib.import_module('roost._worker.' + sys.argv[1]).main()\n",
    # Registers roost:// URLs on workers that have fsspec.
    "roost_grid-0.dist-info/METADATA": "Metadata-Version: 2.1\nName: roost-grid\nVersion: 0\n",
    "roost_grid-0.dist-info/entry_points.txt": "[fsspec.specs]\nroost = roost.fsspec:RoostFileSystem\n",
}
_STANDARD_LIBRARY = Path(os.__file__).parent


def start_script() -> str:
    return importlib.resources.files("roost").joinpath("_worker/start.sh").read_text()


@functools.cache
def worker_archive() -> bytes:
    """Returns a zip application that needs only Python."""

    def add(name: str, entry: Any) -> None:
        if entry.is_dir():
            for child in entry.iterdir():
                add(f"{name}/{child.name}", child)
        elif name.endswith(".py"):
            archive.writestr(name, entry.read_bytes())

    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for package in _SHIPPED:
            add(package, importlib.resources.files(package))
        for name, text in _EXTRA_FILES.items():
            archive.writestr(name, text)
    return buffer.getvalue()


def local_packages() -> list[str]:
    """Returns the names of the top-level modules that this program has imported from the user's own files."""
    names = []
    for name, module in sys.modules.copy().items():
        if "." not in name and not name.startswith("__") and name not in _SHIPPED:
            spec = getattr(module, "__spec__", None)
            if isinstance(spec, ModuleSpec) and spec.origin and _local_path(spec):
                names.append(name)
    return names


def local_module(name: str, directory: str) -> bytes:
    """Returns a line with a module's path, and then its source. Returns nothing unless it is one of the user's own."""
    try:
        if not (spec := _find_spec(name)) or not (path := _local_path(spec)):
            return b""
        source = path.read_bytes() if spec.origin else b""
    except (ImportError, OSError, ValueError):
        return b""
    shown = path.relative_to(directory) if path.is_relative_to(directory) else path
    return json.dumps(str(shown)).encode() + b"\n" + source


def package_archive(name: str) -> bytes:
    """Zips one of the user's packages. Any directory is a namespace package, so those are refused."""
    buffer = io.BytesIO()
    try:
        spec = _find_spec(name)
        if not spec or not spec.origin or not (init := _local_path(spec)) or init.name != "__init__.py":
            return b""
        files = sorted(_package_files(init.parent), key=lambda file: (file.suffix != ".py", file.stat().st_size))
        total = 0
        with zipfile.ZipFile(buffer, "w", strict_timestamps=False) as archive:
            for file in files:
                total += file.stat().st_size
                if total > PACKAGE_BYTES_MAX:
                    log.warning("roost: package %s is too large to send %s and larger files; use here=True", name, file)
                    break
                archive.write(file, file.relative_to(init.parent))
    except (ImportError, OSError, ValueError) as error:
        log.warning("roost: cannot send the data files of package %s: %s", name, error)
        return b""
    return buffer.getvalue()


def _package_files(directory: Path) -> Iterator[Path]:
    for path in directory.iterdir():
        if path.name.startswith(".") or path.name == "__pycache__":
            continue
        if path.is_file() and is_credential(path):
            log.warning("roost: not sent (credentials): %s; if a call needs it, pass its contents as a secret", path)
        elif path.is_file():
            yield path
        elif path.is_dir() and not path.is_symlink() and not (path / "pyvenv.cfg").exists():
            yield from _package_files(path)


def _find_spec(name: str) -> ModuleSpec | None:
    """Finds a module without importing its parents."""
    parent_name, _, last = name.rpartition(".")
    if not parent_name or name in sys.modules:
        return importlib.util.find_spec(name)
    parent = _find_spec(parent_name)
    return parent and PathFinder.find_spec(last, list(parent.submodule_search_locations or ()))


def _local_path(spec: ModuleSpec) -> Path | None:
    """Returns a module's source file, unless it is installed. Installed packages often need compiled parts."""
    if spec.origin:
        path = Path(spec.origin)
    elif spec.submodule_search_locations:
        path = Path(next(iter(spec.submodule_search_locations)), "__init__.py")
    else:
        return None
    is_installed = {"site-packages", "dist-packages"} & set(path.parts) or path.is_relative_to(_STANDARD_LIBRARY)
    return path if path.suffix == ".py" and not is_installed else None
