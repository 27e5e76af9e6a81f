"""Finds the daemon, in the order that all of roost's SDKs use."""

from __future__ import annotations

import http.client
import json
import os
import shutil
import subprocess
import threading
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ._errors import RoostError, error_from
from ._http import Api

_SOCKET_NAME = "roost.sock"
#: Lets one thread at a time start an API process. Each pid has its own lock, since a fork may inherit a held one.
_starting: defaultdict[int, threading.Lock] = defaultdict(threading.Lock)


@dataclass(frozen=True)
class _ProcessApi(Api):
    """The API process of a guest or a job, which `start_command` starts again if it has stopped."""

    start_command: tuple[str, ...] = ()

    def _connect(self) -> http.client.HTTPConnection:
        with suppress(RoostError):
            return super()._connect()
        with _starting[os.getpid()]:
            with suppress(RoostError):
                return super()._connect()
            _run(*self.start_command)
        return super()._connect()


def locate(context: str | None, data_dir: str | os.PathLike[str] | None) -> Api:
    env = os.environ
    if context is None and data_dir is None:
        if env.get("ROOST_API_SOCKET"):
            return Api(env["ROOST_API_SOCKET"])
        if env.get("ROOST_API_URL"):
            return Api(env["ROOST_API_URL"], env.get("ROOST_API_TOKEN"))
        if env.get("ROOST_SUBMITS_AS"):
            # A job that may submit jobs has the command, even if it has replaced its PATH.
            return _ask(str(Path(env["ROOST_PEERS"]).parent / "bin/roost"))
        if env.get("ROOST_SOCKET"):
            return Api(env["ROOST_SOCKET"])
        data_dir = env.get("ROOST_DATA")
        context = env.get("ROOST_CONTEXT")

    command = shutil.which("roost")
    if data_dir:
        path = Path(data_dir, _SOCKET_NAME).expanduser().absolute()
        return _ask(command, f"--data={path.parent}") if command and not path.exists() else Api(str(path))
    if command:
        return _ask(command, f"--context={context}") if context else _ask(command)
    if context:
        message = f"cannot look up the context {context} without the `roost` command"
        raise RoostError("CONTEXT_NOT_FOUND", message, "add it to the PATH, or pass data_dir")
    return Api(str(Path(env.get("XDG_DATA_HOME") or Path.home() / ".local/share", "roost", _SOCKET_NAME)))


def context_names() -> list[str]:
    """Returns the contexts that are in a grid, the current one first."""
    command = shutil.which("roost")
    if not command:
        raise RoostError("CONTEXT_NOT_FOUND", "cannot list contexts without the `roost` command", "add it to the PATH")
    joined = [context for context in _run(command, "context", "list")["contexts"] if context.get("grid")]
    if not joined:
        raise RoostError("NOT_JOINED", "none of your contexts is in a grid", "run `roost join TICKET`")
    return [context["name"] for context in sorted(joined, key=lambda context: not context["isCurrent"])]


def _ask(command: str, *flags: str) -> Api:
    """Asks the CLI, which knows about contexts, the configuration file, development grids and shared daemons."""
    words = (command, *flags, "api", "env")
    socket = Path(_run(*words)["socket"])
    if socket.name == _SOCKET_NAME:
        return Api(str(socket))
    return _ProcessApi(str(socket), start_command=words)


def _run(command: str, *args: str) -> Any:
    result = subprocess.run([command, "--json", *args], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if result.returncode == 0:
        return json.loads(result.stdout)
    try:
        error = error_from(json.loads(result.stdout or result.stderr)["error"])
    except (ValueError, KeyError):
        error = RoostError("DAEMON_UNREACHABLE", f"`roost {' '.join(args)}` failed: {result.stderr.strip()}")
    raise error
