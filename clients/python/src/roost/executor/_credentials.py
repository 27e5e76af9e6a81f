"""Recognises credential files. `credentials.json` is generated from the table that roost applies to folders."""

from __future__ import annotations

import functools
import importlib.resources
import json
import re
from pathlib import Path
from typing import Any


def is_credential(file: Path) -> bool:
    """Returns whether a file, or the target of a link, is a credential by its name or its first bytes."""
    rules = _rules()
    paths = [path for path in (str(file), str(file.resolve())) if not re.search(rules["harmless"], path)]
    if any(re.search(rules["byName"], path) for path in paths):
        return True
    with file.open("rb") as opened:
        head = opened.read(rules["headBytes"]).decode("latin-1")
    return any(
        ("path" not in rule or any(re.search(rule["path"], path) for path in paths)) and re.search(rule["head"], head)
        for rule in rules["byHead"]
    )


@functools.cache
def _rules() -> Any:
    return json.loads(importlib.resources.files("roost").joinpath("executor/credentials.json").read_text())
