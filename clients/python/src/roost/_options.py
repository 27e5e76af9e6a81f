"""Translates keyword arguments into a submission. The daemon validates their values."""

from __future__ import annotations

import base64
import difflib
import os
import sys
from collections.abc import Mapping, Sequence
from datetime import timedelta
from typing import Any, TypedDict

from ._http import without_none
from ._job import Job


class JobOptions(TypedDict, total=False):
    """The options of a job. Sizes are bytes or text such as `"8GiB"`; durations are seconds or text such as `"2h"`."""

    name: str
    labels: Mapping[str, str]
    env: Mapping[str, str]
    workdir: str
    where: str
    rank: str
    nodes: int
    cores: int
    memory: int | str
    gpus: int | Mapping[str, Any]
    exclusive: bool
    tasks: int | Mapping[str, Any]
    priority: int
    queue: str
    reservation: str
    children: int | Mapping[str, int]
    queue_timeout: float | str | timedelta
    array: str | Sequence[int]
    each: str | Sequence[str] | Mapping[str, Any]
    after: Job | str | Sequence[Job | str | Mapping[str, Any]]
    hold: bool
    isolate: bool | Mapping[str, Any]
    kerberos: bool
    container: str
    with_registry_auth: bool
    mounts: Sequence[str | Mapping[str, Any]]
    modules: Sequence[str]
    env_from: str | os.PathLike[str]
    limits: Mapping[str, Any]
    retry: Mapping[str, Any]
    resume: bool | Mapping[str, Any]
    checkpoint: bool | Mapping[str, Any]
    service: str | Mapping[str, Any]
    stage: Mapping[str, Any]

    # Short forms of the fields in `_NESTED`.
    time: float | str | timedelta
    here: bool | str
    inputs: Sequence[str | os.PathLike[str]]
    outputs: Sequence[str]

    #: Puts each element's results in `results/ITEM` in the folder, instead of merging them.
    results: str | os.PathLike[str]

    # These travel next to the description.
    directory: str | os.PathLike[str]
    files: Mapping[str, str | bytes]
    secrets: Mapping[str, str]
    volumes: Sequence[str]
    items: Sequence[str | os.PathLike[str]]
    rows: Sequence[Mapping[str, str | float | os.PathLike[str]]]
    key: str
    yes: bool
    fresh: bool


_BESIDE = ("secrets", "volumes", "items", "rows", "key", "yes", "fresh")
_NESTED = {
    "time": ("limits", "time"),
    "here": ("stage", "here"),
    "inputs": ("stage", "in"),
    "outputs": ("stage", "out"),
    "results": ("labels", "roost/results"),
}


def submission(description: Mapping[str, Any], options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the body of `POST /v1/jobs`. Options override the description."""
    for name in options.keys() - JobOptions.__annotations__.keys():
        similar = difflib.get_close_matches(name, JobOptions.__annotations__, 1)
        hint = f"did you mean {similar[0]!r}?" if similar else "pass other job file fields to grid.submit()"
        raise TypeError(f"unknown job option {name!r}; {hint}")

    given = _to_json(without_none(options))
    body = {name: given.pop(name) for name in _BESIDE if name in given}
    for row in body.get("rows", ()):
        # JSON would turn 1.0 into 1, and round a 64-bit seed.
        row.update({name: str(cell) for name, cell in row.items() if cell is not None})
    body["directory"] = os.path.abspath(given.pop("directory", "."))
    body["files"] = {name: inline_file(content) for name, content in given.pop("files", {}).items()}
    job = _to_json(description) | {k.replace("_", "-"): v for k, v in given.items() if k not in _NESTED}
    for name, (group, field) in _NESTED.items():
        if name in given:
            job.setdefault(group, {})[field] = given[name]
    if "results" in given:
        job.setdefault("stage", {})["here"] = "copy"
    if isinstance(indexes := options.get("array"), range) and indexes:
        job["array"] = f"{indexes[0]}-{indexes[-1]}:{indexes.step}"
    if job.get("env-from") == "active":
        # The daemon cannot see this process's environment, which a notebook's kernel never activates anyway.
        job["env-from"] = f"{'conda' if sys.prefix == sys.base_prefix else 'venv'}:{sys.prefix}"
    return {**body, "job": job}


def inline_file(content: str | bytes) -> dict[str, str]:
    return {"text": content} if isinstance(content, str) else {"base64": base64.b64encode(content).decode()}


def _to_json(value: object) -> Any:
    if isinstance(value, Mapping):
        return {key: _to_json(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_to_json(item) for item in value]
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if isinstance(value, timedelta):
        return value.total_seconds()
    return value.id if isinstance(value, Job) else value
