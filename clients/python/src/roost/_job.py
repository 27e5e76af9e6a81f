from __future__ import annotations

import codecs
import os
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from typing import Any, Literal

from ._errors import JobFailedError, RoostError, log, retry
from ._http import Api, segment, without_none
from ._trace import Comparison, comparison_from
from ._tunnel import Tunnel

Stream = Literal["stdout", "stderr", "both"]

_FINAL_STATES = ("done", "failed", "timeout", "cancelled", "lost")
#: The longest single request of `Job.wait`.
_WAIT_S_MAX = 60.0
#: How much of a failed job's stderr an error quotes.
_TAIL_BYTES = 2_000


@dataclass(frozen=True)
class StartEstimate:
    """An expected start and what it rests on. If `at` is None, `basis` says why there is no estimate."""

    at: datetime | None
    basis: str


@dataclass(frozen=True)
class JobStatus:
    """A job at one moment. `details` has all the fields that the API returns."""

    id: str
    name: str
    state: str
    reason: str
    exit_code: int | None
    details: Mapping[str, Any] = field(repr=False)

    @property
    def has_ended(self) -> bool:
        return self.state in _FINAL_STATES

    @property
    def status(self) -> str:
        """What `roost ps` shows: `state`, or a text such as `frozen` or `cancelling`."""
        return str(self.details["status"])


def status_from(job: Mapping[str, Any]) -> JobStatus:
    return JobStatus(job["id"], job["name"], job["state"], job["reason"], job.get("exitCode"), job)


@dataclass(frozen=True)
class JobFile:
    """A file that a job has produced."""

    name: str
    size: int
    unit: int
    element: int | None


class Job:
    """A handle to a job. The job continues if the handle or this program goes away."""

    def __init__(self, api: Api, id: str, *, is_here: bool = False, is_found: bool = False) -> None:
        self.id = id
        self._api = api
        self._route = f"/jobs/{segment(id)}"
        self._owes_download = is_here
        self._is_found = is_found

    def __repr__(self) -> str:
        return f"<roost.Job {self.id}>"

    def status(self) -> JobStatus:
        return status_from(self._api.get(self._route))

    def wait(self, timeout: float | None = None, *, check: bool = True, download: bool = True) -> JobStatus:
        """Waits for the job to end. If it was submitted with `here=True` and succeeds, downloads its results.

        A handle from `Grid.job` logs a warning instead; call `download` for them.

        Raises `JobFailedError` if the job does not succeed, unless `check` is false. Raises `TimeoutError` after
        `timeout` seconds, and leaves the job running.
        """
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        while not (status := self._poll("ended", min(deadline - time.monotonic(), _WAIT_S_MAX))).has_ended:
            if time.monotonic() >= deadline:
                raise TimeoutError(f"job {self.id} is still {status.status} after {timeout} s: {status.reason}")
        if status.state != "done" and check:
            message = f"job {self.id} ended as {status.state}: {status.reason}"
            data = {"id": self.id, "state": status.state, "exit_code": status.exit_code}
            tail = "" if "array" in status.details else self._stderr_tail()
            raise JobFailedError("UNIT_FAILED", message, tail or f"see `roost show {self.id}`", data=data)
        if status.state == "done" and download:
            stage = status.details.get("description", {}).get("stage", {})
            if self._owes_download:
                self.download()
                self._owes_download = False
            elif self._is_found and stage.get("here") and not stage.get("shared"):
                log.warning("roost: the results of job %s were not fetched; call download()", self.id)
        return status

    def why(self) -> str:
        """Explains why the job is not running."""
        return str(self._api.get(f"/aem{self._route}/why")["headline"])

    def logs(self, stream: Stream = "both", *, unit: int | None = None) -> str:
        """Returns the output so far."""
        return b"".join(self._output(stream=stream, unit=unit)).decode(errors="replace")

    def follow(self, stream: Stream = "both", *, unit: int | None = None) -> Iterator[str]:
        """Yields the output from its beginning, as it is written, until the job ends."""
        return codecs.iterdecode(self._output(stream=stream, unit=unit, follow=True), "utf-8", "replace")

    def events(self) -> Iterator[Mapping[str, Any]]:
        """Yields the job's events from the first, until the job ends."""
        for event in self._api.request("GET", f"/aem{self._route}/events", query={"follow": True}).lines():
            yield event
            if event["type"] == "ended":
                return
        raise RoostError("CONNECTION_LOST", f"the event stream of job {self.id} closed before the job ended")

    def files(self) -> list[JobFile]:
        """Lists the job's result files."""
        reply = self._api.get(f"{self._route}/files")
        for omission in reply["omissions"]:
            log.warning("roost: %s", omission)
        return [JobFile(file["name"], file["bytes"], file["unit"], file.get("element")) for file in reply["files"]]

    def read(self, name: str, *, unit: int | None = None) -> bytes:
        """Returns the contents of a result file."""
        path = "/".join(map(segment, os.path.normpath(name).split("/")))
        return self._api.request("GET", f"{self._route}/files/{path}", query={"unit": unit}).read()

    def download(
        self,
        to: str | os.PathLike[str] | None = None,
        *,
        paths: Sequence[str] | None = None,
        force: bool = False,
        wait: bool = False,
    ) -> None:
        """Fetches results like `roost get`. `to` defaults to the folder of a job that has `here=True`.

        With `wait`, it first waits for the job to end, in any state.
        """
        if wait:
            self.wait(check=False, download=False)
        body = without_none({"to": None if to is None else os.path.abspath(to), "paths": paths, "force": force})
        # `os.umask` reads the mask only by changing it, for all threads.
        query = {"umask": subprocess.check_output("umask", shell=True, text=True).strip()}
        for warning in self._api.request("POST", f"{self._route}/download", query=query, body=body).json()["warnings"]:
            log.warning("roost: %s", warning)

    def diff(
        self, other: Job | str | None = None, *, directory: str | os.PathLike[str] | None = None, patch: bool = False
    ) -> Comparison:
        """Compares the job with `other`, or else with `directory`, by default its own folder.

        `patch` adds the changed lines of text files.
        """
        other_id = other.id if isinstance(other, Job) else other
        folder = None if directory is None else os.path.abspath(directory)
        return comparison_from(self._api.post(f"{self._route}/diff", other=other_id, directory=folder, patch=patch))

    def tunnel(self, port: int, *, unit: int = 0, local_port: int = 0) -> Tunnel:
        """Forwards a local port to a port on the running job's `localhost`."""
        return Tunnel(self._api, f"{self._route}/tunnel", port=port, unit=unit, localPort=local_port)

    def cancel(self, *, force: bool = False) -> None:
        """Asks the job to stop. It is `cancelling` until it has; `force` ends the wait for machines that are down."""
        self._api.post(f"{self._route}/cancel", force=force or None)

    def hold(self) -> None:
        self._api.post(f"{self._route}/hold")

    def release(self) -> None:
        self._api.post(f"{self._route}/release")

    def suspend(self) -> None:
        self._api.post(f"{self._route}/suspend")

    def resume(self) -> None:
        self._api.post(f"{self._route}/resume")

    def signal(self, name: str) -> None:
        """Sends a signal, such as `"USR1"`, to every process of the job."""
        self._api.post(f"{self._route}/signal", signal=name)

    def checkpoint(self) -> int:
        """Saves the running job, and returns the checkpoint's number once it is stored. An array returns 0 at once."""
        return self._await_checkpoint(self._api.post(f"{self._route}/checkpoint"))

    def migrate(self, to: str | None = None) -> int:
        """Like `checkpoint`, but the job then continues on other nodes. `to` is the id of a node to prefer."""
        return self._await_checkpoint(self._api.post(f"{self._route}/migrate", to=to))

    def restart(self, checkpoint: int | None = None) -> None:
        """Takes the running job back to a checkpoint, by default the newest."""
        self._api.post(f"{self._route}/restart", checkpoint=checkpoint)

    def _await_checkpoint(self, job: Mapping[str, Any]) -> int:
        if "array" in job:
            return 0
        number = int(job["checkpoints"]["lastNumber"])
        reason, has_begun = "the event stream ended", False
        for event in self.events():
            has_begun = has_begun or (event["type"] == "checkpointing" and event["checkpoint"] == number)
            if has_begun and event["type"] == "checkpointed":
                return number
            if has_begun and event["type"] in ("checkpoint-failed", "retrying", "ended"):
                reason = event["reason"]
                break
        raise RoostError("UNIT_FAILED", f"checkpoint of job {self.id} failed: {reason}", f"see `roost show {self.id}`")

    def resize(self, count: int) -> None:
        """Changes the number of units."""
        self._api.post(f"{self._route}/resize", count=count)

    def update(
        self,
        *,
        time: float | str | timedelta | None = None,
        memory: int | str | None = None,
        cores: int | None = None,
        where: str | None = None,
        priority: int | None = None,
        throttle: int | None = None,
    ) -> None:
        """Changes the time limit, or the other terms of a queued job. A refusal leaves the job as it was.

        `time` can also be a difference, such as `"+30m"`, or `"unlimited"`.
        """
        self._api.post(
            f"{self._route}/update",
            time=time.total_seconds() if isinstance(time, timedelta) else time,
            memory=memory,
            cores=cores,
            where=where,
            priority=priority,
            throttle=throttle,
        )

    def start_estimate(self) -> StartEstimate:
        """Returns when the job, or the next element of an array, is expected to start."""
        why = self._api.get(f"{self._route}/why")
        estimate = why.get("estimate", {"basis": why["headline"]})
        at = datetime.fromtimestamp(estimate["atMs"] / 1000, timezone.utc) if "atMs" in estimate else None
        return StartEstimate(at, estimate["basis"])

    def _poll(self, until: Literal["started", "ended"], timeout: float) -> JobStatus:
        timeout_ms = max(1, round(timeout * 1000))
        return status_from(retry(lambda: self._api.get(f"{self._route}/wait", until=until, timeoutMs=timeout_ms)))

    def _output(self, **query: object) -> Iterator[bytes]:
        return self._api.request("GET", f"{self._route}/logs", query=query).chunks()

    def _stderr_tail(self) -> str:
        tail = b""
        with suppress(RoostError):
            for chunk in self._output(stream="stderr"):
                tail = (tail + chunk)[-_TAIL_BYTES:]
        return tail.decode(errors="replace").strip()
