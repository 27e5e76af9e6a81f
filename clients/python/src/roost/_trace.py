"""What `roost diff` and `roost origin` report."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ._errors import log


@dataclass(frozen=True)
class SettingChange:
    """A setting or variable that differs. A value is None on the side that lacks it."""

    name: str
    old: str | None
    new: str | None


@dataclass(frozen=True)
class FileChange:
    """A file that differs. `change` is `added`, `removed`, `changed`, `mode` or `unknown`."""

    name: str
    change: str
    patch: str | None


@dataclass(frozen=True)
class Comparison:
    """How two runs differ, or a run and a folder. `omissions` says what could not be compared."""

    settings: list[SettingChange]
    variables: list[SettingChange]
    inputs: list[FileChange]
    results: list[FileChange]
    omissions: list[str]
    details: Mapping[str, Any] = field(repr=False)


@dataclass(frozen=True)
class FileOrigin:
    """The job that wrote a file. `is_current` says whether the file and all inputs are unchanged, if that is known."""

    job_id: str
    command: str | None
    is_edited: bool
    is_current: bool | None
    changed_inputs: list[FileChange]
    details: Mapping[str, Any] = field(repr=False)


def comparison_from(reply: Mapping[str, Any]) -> Comparison:
    _warn(reply["omissions"])
    settings, variables = _settings(reply["settings"]), _settings(reply["variables"])
    return Comparison(settings, variables, _files(reply["inputs"]), _files(reply["results"]), reply["omissions"], reply)


def origin_from(reply: Mapping[str, Any]) -> FileOrigin:
    _warn(reply["omissions"])
    inputs = _files(reply["changedInputs"])
    return FileOrigin(reply["job"], reply.get("command"), reply["isEdited"], reply.get("isCurrent"), inputs, reply)


def _settings(changes: Sequence[Mapping[str, Any]]) -> list[SettingChange]:
    return [SettingChange(one["name"], one.get("from"), one.get("to")) for one in changes]


def _files(changes: Sequence[Mapping[str, Any]]) -> list[FileChange]:
    return [FileChange(one["name"], one["change"], one.get("patch")) for one in changes]


def _warn(omissions: Sequence[str]) -> None:
    for omission in omissions:
        log.warning("roost: %s", omission)
