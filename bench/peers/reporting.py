"""Prints measurements as one JSON object per line."""

import json
import math
import statistics
import sys
from pathlib import Path


def report(**fields):
    print(json.dumps(fields), flush=True)


def report_times(what, times_ms, **fields):
    times_ms = sorted(times_ms)
    report(
        what=what,
        n=len(times_ms),
        median_ms=round(statistics.median(times_ms), 2),
        p90_ms=round(times_ms[math.ceil(len(times_ms) * 0.9) - 1], 2),
        min_ms=round(times_ms[0], 2),
        max_ms=round(times_ms[-1], 2),
        **fields,
    )


def memory_mib(process, field="VmRSS"):
    """Returns a field of the process's status in /proc."""
    status = dict(line.split(":", 1) for line in Path(f"/proc/{process.pid}/status").read_text().splitlines())
    return round(int(status[field].split()[0]) / 1024, 1)


def print_log_tails(directory):
    for log in sorted(Path(directory).glob("*.log")):
        print(f"--- {log.name}", *log.read_text().splitlines()[-12:], sep="\n", file=sys.stderr)
