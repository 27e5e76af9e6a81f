from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from ._errors import log
from ._http import Api, segment
from ._job import Job, JobStatus, status_from
from ._locate import locate
from ._objects import Objects
from ._options import JobOptions, submission
from ._topics import Topic
from ._trace import FileOrigin, origin_from

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from .executor import Executor


def connect(
    *,
    context: str | None = None,
    data_dir: str | os.PathLike[str] | None = None,
    url: str | None = None,
    token: str | None = None,
) -> Grid:
    """Finds the daemon that the `roost` command uses or, inside a job, the job's socket.

    `context` or `data_dir` selects another daemon. `url` and `token` come from `roost serve api token create`.
    """
    if url is not None and not url.startswith("http://"):
        raise ValueError(f"url must look like http://127.0.0.1:PORT/v1, not {url!r}")
    return Grid(Api(url, token) if url else locate(context, data_dir))


@dataclass(frozen=True)
class Node:
    """A machine of the grid."""

    name: str
    id: str
    attributes: Mapping[str, Any] = field(repr=False, compare=False)


class Grid:
    """A grid, as seen through one daemon. Threads can share it, and it needs no closing."""

    def __init__(self, api: Api) -> None:
        #: Calls any route below `/v1`, as in `grid.api.get("/status")`.
        self.api = api

    def __repr__(self) -> str:
        return f"<roost.Grid at {self.api.address}>"

    def __reduce__(self) -> tuple[Any, ...]:
        # The token must not travel, and this machine's socket is of no use in a worker.
        return _reconnect, (None if self.api.token else self.api.address,)

    def find(self, where: str = "true", *, rank: str | None = None, count: int = 1000) -> list[Node]:
        """Returns up to `count` machines that match an expression, such as `"Gpus >= 1"`."""
        reply = self.api.post("/find", where=where, rank=rank, count=count)
        return [Node(node["name"], node["id"], node["attributes"]) for node in reply["nodes"]]

    def queues(self) -> list[dict[str, Any]]:
        """Returns the named queues with their settings. A job selects one with `queue=NAME`."""
        return list(self.api.get("/vo/queues")["queues"])

    def run(self, command: str | Sequence[str | os.PathLike[str]], **options: Unpack[JobOptions]) -> Job:
        """Submits a shell command, or a program with its arguments. Returns without waiting for it."""
        return self.submit({"run": command}, **options)

    def submit(self, description: Mapping[str, Any], **options: Unpack[JobOptions]) -> Job:
        """Submits a job that has the fields of a job file."""
        body = submission(description, options)
        reply = self.api.post("/jobs", **body)
        for warning in reply["warnings"]:
            log.warning("roost: %s", warning)
        has_items = any(options.get(name) for name in ("each", "items", "rows"))
        return Job(self.api, reply["id"], is_here=has_items or bool(body["job"].get("stage", {}).get("here")))

    def job(self, id: str | int) -> Job:
        """Looks up a job by its id, a prefix of it, or its number."""
        return Job(self.api, self.api.get(f"/jobs/{segment(str(id))}")["id"], is_found=True)

    def list_jobs(
        self, *, all: bool = False, labels: Mapping[str, str] | None = None, node: str | None = None, runs: bool = False
    ) -> list[JobStatus]:
        """Lists unfinished jobs or, with `all`, finished ones too. `node` is a machine's name or id.

        `runs` adds the command, folder and branch of your own jobs, as `details["run"]`.
        """
        label = ",".join(f"{name}={quote(value, safe='')}" for name, value in (labels or {}).items())
        jobs = self._list(all=all, label=label or None, node=node, runs=runs, placedOn=True)
        return [status_from(job) for job in jobs]

    def unfetched(self) -> list[Job]:
        """Returns your ended jobs whose files have not been fetched, oldest first."""
        return [Job(self.api, job["id"], is_found=True) for job in reversed(self._list(unfetched=True))]

    def _list(self, **query: Any) -> list[dict[str, Any]]:
        reply = self.api.get("/jobs", **query)
        if reply["unreached"] or reply.get("isDegraded") or not reply["isWhole"]:
            log.warning("roost: the list of jobs may be incomplete; `roost ps` says why")
        return list(reply["jobs"])

    def upgrade_offer(self) -> dict[str, Any]:
        """Returns the `offer` of a build, its `state` here and what is `running`. `roost upgrade` accepts it."""
        return dict(self.api.get("/upgrade"))

    def origin(self, path: str | os.PathLike[str]) -> FileOrigin:
        """Names the run that wrote a local file, and says whether its inputs have changed since."""
        return origin_from(self.api.post("/jobs/origin", path=os.path.abspath(path)))

    def executor(
        self,
        max_workers: int = 64,
        *,
        processes: int | None = None,
        retries: int = 2,
        idle_timeout: float | None = 60,
        python: str | None = None,
        **options: Unpack[JobOptions],
    ) -> Executor:
        """Returns a `concurrent.futures.Executor` that starts up to `max_workers` jobs, each with `options`.

        A worker runs `processes` calls at a time: by default one per core, or one in all if it has GPUs. It exits
        after `idle_timeout` seconds without a call. A call that loses its worker is repeated up to `retries` times.
        `python` names the interpreter on the nodes.
        """
        # Only executors need cloudpickle.
        from .executor._launch import Launcher
        from .executor._pool import Executor

        return Executor(Launcher(self.api, options, processes, python), max_workers, retries, idle_timeout)

    def topic(self, name: str, *, space: str = "default") -> Topic:
        """Returns a pub/sub topic, which needs no creating."""
        return Topic(self, space, name)

    @property
    def objects(self) -> Objects:
        """The shared objects of your default space, which only you and your jobs can use."""
        return self.objects_in("default")

    def objects_in(self, space: str) -> Objects:
        """Returns the shared objects of a space that was created with `roost space create`."""
        return Objects(self, space)


def _reconnect(address: str | None) -> Grid:
    is_usable = address is not None and "ROOST_SOCKET" not in os.environ and os.path.exists(address)
    return Grid(Api(address)) if address and is_usable else connect()
