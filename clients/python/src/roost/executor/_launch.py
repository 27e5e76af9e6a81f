"""Starts worker jobs and connects to them. The client only dials out, so it may be behind NAT."""

from __future__ import annotations

import functools
import json
import secrets
import socket
import sys
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any

from .._errors import RECONNECT_S, PlacementError, RoostError, log, retry
from .._http import Api
from .._job import Job
from .._options import inline_file, submission
from .._tunnel import Tunnel
from .._worker.channel import KEY_VARIABLE, SERVICE, Frame, Kind, QueuedChannel, authenticate
from ._code import local_packages, start_script, worker_archive

#: The number of workers that may fail to start in a row before the executor stops trying other nodes.
FAILED_STARTS_MAX = 128
#: If workers have started nowhere and failed on this many nodes, the job is at fault: its requirements, for example.
FAILED_NODES_MAX = 3
_WHY_INTERVAL_S_MAX = 30.0
_PROBLEMS_SHOWN_MAX = 3

_VERSION = f"{sys.version_info.major}.{sys.version_info.minor}"
#: How start.sh reports that a node lacks this version.
_MISMATCH = f"no Python {_VERSION}:"
_ARCHIVE = ".roost-worker.zip"
_VERSION_HINT = (
    f"functions travel as bytecode, so workers need Python {_VERSION} like this program; run it with the nodes' "
    'version, or pass python="/path/on/the/nodes", env_from="requirements.txt" '
    f'or container="docker://python:{_VERSION}"'
)


class UnfitNodeError(Exception):
    """A worker could not start on its node, which later workers will avoid."""


@dataclass
class Link:
    """The authenticated connection to a worker. Closing it ends the worker."""

    job: Job
    node: Node
    tunnel: Tunnel
    channel: QueuedChannel

    def close(self) -> None:
        self.channel.close()
        self.tunnel.close()


@dataclass(frozen=True)
class Node:
    id: str
    name: str


class Launcher:
    """Starts the workers of one executor, each from its own thread."""

    def __init__(self, api: Api, options: Mapping[str, Any], processes: int | None, python: str | None) -> None:
        for name in options.keys() & {"nodes", "array", "tasks", "retry", "key"}:
            raise TypeError(f"{name!r} does not apply to workers; see max_workers, processes and retries")
        if processes is not None and processes < 1:
            raise ValueError("processes must be at least 1")
        self.processes = processes or (1 if options.get("gpus") else int(options.get("cores") or 1))

        interpreters = ["python3", f"python{_VERSION}", "python"]
        if not any(map(options.get, ("env_from", "container", "modules"))):
            # On this machine or a shared file system, the client's own interpreter also has its packages.
            interpreters.insert(0, sys.executable)
        command = ["sh", "-c", start_script(), SERVICE, _ARCHIVE, _VERSION, *([python] if python else interpreters)]
        self._body = submission({"name": SERVICE, "run": command, "retry": {"node-loss": 0}}, options)
        self._body["files"][_ARCHIVE] = inline_file(worker_archive())
        if options.get("env_from"):
            self._body["job"].setdefault("env", {}).setdefault("UV_PYTHON", _VERSION)
        self.directory: str = self._body["directory"]
        self._api = api
        #: Why a worker could not start, by node name.
        self._unfit: dict[str, str] = {}
        self._failures_count = 0
        self._has_connected = False

    def forget_failures(self) -> None:
        self._unfit.clear()
        self._failures_count = 0

    def submit(self) -> tuple[Job, str]:
        """Submits a worker's job, and returns it with the worker's key."""
        if self._failures_count >= FAILED_STARTS_MAX:
            raise self._placement_error(f"gave up after {FAILED_STARTS_MAX} attempts")
        failures = [problem for problem in self._unfit.copy().values() if _MISMATCH not in problem]
        if len(failures) >= FAILED_NODES_MAX and not self._has_connected:
            raise self._placement_error(f"gave up after {len(failures)} nodes")
        # Units in a batch system have no job socket, on which a worker publishes its port.
        conditions = ["BatchSystem =?= undefined"]
        conditions += [f"Name =!= {json.dumps(name, ensure_ascii=False)}" for name in self._unfit.copy()]
        if where := self._body["job"].get("where"):
            conditions.insert(0, f"({where})")
        key = secrets.token_hex(32)
        body = self._body | {
            "job": self._body["job"] | {"where": " && ".join(conditions)},
            "secrets": self._body.get("secrets", {}) | {KEY_VARIABLE: key},
        }
        # If a repeated request creates a second job, that worker exits because no client connects.
        reply = retry(lambda: self._api.post("/jobs", **body))
        if not self._unfit:
            for warning in reply["warnings"]:
                _warn_once(warning)
        return Job(self._api, reply["id"]), key

    def connect(self, job: Job, key: str, on_waiting: Callable[[str], None]) -> Link:
        """Waits until a worker is ready. `on_waiting` receives the reason for a delay, from time to time."""
        self._wait_for_start(job, on_waiting)
        event = retry(lambda: _ready_or_ended(job))
        units = retry(job.status).details["units"]
        if event.get("state") == "cancelled" or not units or "node" not in units[0]:
            raise self._placement_error(f"job {job.id} ended before it was ready: {event.get('reason')}")
        node = self._node(units[0]["node"])
        if event["type"] == "ended":
            problem = job._stderr_tail() or event["reason"]
        else:
            try:
                return retry(lambda: self._dial(job, node, key))
            except RoostError as error:
                if error.code == "DENIED":
                    raise
                problem = error.message
        self._failures_count += 1
        self._unfit[node.name] = problem
        raise UnfitNodeError(f"{node.name}: {problem}")

    def _wait_for_start(self, job: Job, on_waiting: Callable[[str], None]) -> None:
        interval = 1.0
        matched_at = time.monotonic()
        while not (status := job._poll("started", interval)).has_ended and "startedAtMs" not in status.details:
            interval = min(2 * interval, _WHY_INTERVAL_S_MAX)
            why = retry(lambda: self._api.get(f"/aem/jobs/{job.id}/why"))
            is_queued = why["job"]["state"] == "queued"
            if not is_queued or why["matchingCount"] > 0 or not why["isWhole"] or not why["nodes"]:
                matched_at = time.monotonic()
            elif time.monotonic() - matched_at > RECONNECT_S or all(n["kind"] != "unreachable" for n in why["nodes"]):
                raise self._placement_error("all matching nodes have been tried" if self._unfit else why["headline"])
            if is_queued or "activity" in why:
                on_waiting(why["headline"])

    def _node(self, id: str) -> Node:
        with suppress(RoostError):
            return Node(id, self._api.get(f"/machines/{id}")["name"])
        return Node(id, id)

    def _dial(self, job: Job, node: Node, key: str) -> Link:
        with ExitStack() as stack:
            # Any node can claim to publish for a job. Naming the node keeps others out of the connection's path.
            route = f"/applications/{SERVICE}.{job.id}/tunnel"
            # The daemon may belong to another Unix user, and the key guards the connection.
            tunnel = Tunnel(self._api, route, owner=job.id, node=node.id, once=True, anyUser=True)
            stack.enter_context(tunnel)
            try:
                sock = stack.enter_context(socket.create_connection(("127.0.0.1", tunnel.port)))
                tunnel._require_connected()
                authenticate(sock, key, "client")
            except OSError as error:
                raise RoostError("ENDPOINT_UNREACHABLE", f"cannot connect to the worker: {error}") from error
            channel = QueuedChannel(sock)
            setup = {"processes": self.processes, "local_packages": local_packages()}
            channel.send(Frame(Kind.SETUP, payload=json.dumps(setup).encode()))
            stack.pop_all()
        self._has_connected = True
        self._failures_count = 0
        return Link(job, node, tunnel, channel)

    def _placement_error(self, reason: str) -> PlacementError:
        problems = [f"{name}: {problem}" for name, problem in self._unfit.copy().items()][:_PROBLEMS_SHOWN_MAX]
        is_mismatch = any(_MISMATCH in problem for problem in problems)
        hint = _VERSION_HINT if is_mismatch else "change the executor's options; `roost nodes` shows what the grid has"
        return PlacementError("UNSCHEDULABLE", "\n".join([f"cannot start a worker: {reason}", *problems]), hint)


@functools.lru_cache(maxsize=64)
def _warn_once(warning: str) -> None:
    log.warning("roost: %s", warning)


def _ready_or_ended(job: Job) -> Mapping[str, Any]:
    for event in job.events():
        if event["type"] == "ended" or (event["type"] == "sent" and event["name"] == SERVICE):
            return event
    raise RoostError("CONNECTION_LOST", f"the events of job {job.id} broke off")
