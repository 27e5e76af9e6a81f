from __future__ import annotations

import math
import os
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any, TypeVar

from ._errors import RoostError, log
from ._grid import Grid, Node, connect
from ._job import Job, JobStatus
from ._locate import context_names
from ._options import JobOptions, submission

if TYPE_CHECKING:
    from typing_extensions import Unpack

T = TypeVar("T")


class Grids:
    """Several grids: contexts by name, or connections under names of your choice. Default: all of your contexts.

    A grid that is down or refuses a job is logged and entered in `skipped`. If all are, the call raises `RoostError`.
    """

    def __init__(self, *contexts: str, **connections: Grid) -> None:
        self.names = list(dict.fromkeys([*contexts, *connections])) or context_names()
        self._connections = connections
        #: The grids that the last call left out, with the reasons.
        self.skipped: dict[str, RoostError] = {}

    def __getitem__(self, name: str) -> Grid:
        if name not in self._connections:
            self._connections[name] = connect(context=name)
        return self._connections[name]

    def find(self, where: str = "true", *, rank: str | None = None, count: int = 1000) -> dict[str, list[Node]]:
        """Returns each grid's matching machines."""
        return self._ask(lambda grid: grid.find(where, rank=rank, count=count))

    def list_jobs(self, *, all: bool = False, labels: Mapping[str, str] | None = None) -> dict[str, list[JobStatus]]:
        """Returns each grid's jobs."""
        return self._ask(lambda grid: grid.list_jobs(all=all, labels=labels))

    def job(self, id: str | int) -> Job:
        """Looks up a job in whichever grid has it."""
        found = self._ask(lambda grid: grid.job(id), expected="JOB_NOT_FOUND")
        if len(found) > 1:
            raise RoostError("ID_AMBIGUOUS", f"{id} matches jobs in {' and '.join(found)}", "give more of the id")
        return next(iter(found.values()))

    def soonest(self, description: Mapping[str, Any], **options: Unpack[JobOptions]) -> str:
        """Returns the name of the grid that can start a job soonest. The earlier grid wins a tie."""
        body = submission(description, options)
        # Secrets go only to the grid that runs the job.
        body.pop("secrets", None)
        found = self._ask(lambda grid: grid.api.post("/jobs/estimate", **body))
        now_ms = time.time() * 1000
        return min(found, key=lambda name: (found[name]["isBlocked"], max(found[name].get("atMs", math.inf), now_ms)))

    def run(self, command: str | Sequence[str | os.PathLike[str]], **options: Unpack[JobOptions]) -> Job:
        """Submits a command to the grid that can start it soonest."""
        return self.submit({"run": command}, **options)

    def submit(self, description: Mapping[str, Any], **options: Unpack[JobOptions]) -> Job:
        """Submits a job to the grid that can start it soonest, and to no other."""
        if options.get("key") is not None or {**description, **options}.get("singleton"):
            raise ValueError("key and singleton work within one grid; choose it with soonest(), and submit there")
        name = self.soonest(description, **options)
        log.info("roost: using grid %s", name)
        return self[name].submit(description, **options)

    def _ask(self, call: Callable[[Grid], T], expected: str = "") -> dict[str, T]:
        with ThreadPoolExecutor() as pool:
            futures = {name: pool.submit(lambda one: call(self[one]), name) for name in self.names}
        answers: dict[str, T] = {}
        skipped: dict[str, RoostError] = {}
        for name, future in futures.items():
            try:
                answers[name] = future.result()
            except RoostError as error:
                if error.code == "CONTEXT_NOT_FOUND":
                    raise
                skipped[name] = error
        self.skipped = skipped
        if not answers:
            first = next(iter(skipped.values()))
            reasons = "; ".join(f"grid {name}: {reason.message}" for name, reason in skipped.items())
            raise RoostError(first.code, reasons, first.hint)
        for name, reason in skipped.items():
            if reason.code != expected:
                log.warning("roost: skipped grid %s: %s", name, reason.message)
        return answers
