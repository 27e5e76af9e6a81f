"""Starts Ray on all nodes of a roost job, and runs a command on the first. See docs/guides/python.md."""

import os
import socket
import subprocess
import sys
import tempfile
import time
import zlib
from importlib.metadata import version
from pathlib import Path

START_S = 300

if not os.environ.get("RAY_AUTH_TOKEN") or [int(part) for part in version("ray").split(".")[:2]] < [2, 52]:
    sys.exit("use Ray 2.52 or later and --secret RAY_AUTH_TOKEN; otherwise anyone on the network could run code as you")

hosts = [line.split()[2] for line in Path(os.environ["ROOST_PEERS"]).read_text().splitlines()]
if "-" in hosts:
    sys.exit("Ray needs nodes that reach each other directly; choose them with --where")
index = int(os.environ["ROOST_INDEX"])
port = 20_000 + zlib.crc32(os.environ["ROOST_JOB"].encode()) % 10_000
address = f"{hosts[0]}:{port}"
os.environ.update(RAY_AUTH_MODE="token", RAY_USAGE_STATS_ENABLED="0")


def start(*flags):
    command = [sys.executable, "-m", "ray.scripts.scripts", "start", f"--node-ip-address={hosts[index]}"]
    # Any free ports will do, so that several jobs can share a node.
    ports = ["--min-worker-port=0", "--max-worker-port=0", "--dashboard-agent-listen-port=0"]
    subprocess.run([*command, f"--num-cpus={os.environ['ROOST_CORES']}", *ports, *flags], check=True, stdout=sys.stderr)


def is_head_up():
    try:
        socket.create_connection((hosts[0], port), timeout=60).close()
    except OSError:
        return False
    return True


def wait_for_head():
    deadline = time.monotonic() + START_S
    while not is_head_up():
        if time.monotonic() > deadline:
            sys.exit(f"Ray's head did not start within {START_S} s")
        time.sleep(0.5)


# With `--background kill`, roost stops Ray's processes when this script exits.
if index == 0:
    # Without this file, Ray asks cloud metadata servers where it runs, even if usage statistics are off.
    Path.home().joinpath("ray_bootstrap_config.yaml").touch()
    # Ray's sockets need a shorter path than the job's TMPDIR.
    with tempfile.TemporaryDirectory(prefix="ray-", dir="/tmp", ignore_cleanup_errors=True) as directory:
        start("--head", f"--port={port}", "--include-dashboard=false", f"--temp-dir={directory}")
        os.environ["RAY_ADDRESS"] = address
        wait = f"import ray, time\nray.init()\nwhile len(ray.nodes()) < {len(hosts)}: time.sleep(0.5)"
        subprocess.run([sys.executable, "-c", wait], check=True, timeout=START_S)
        sys.exit(subprocess.call(sys.argv[1:]))
else:
    wait_for_head()
    start(f"--address={address}")
    while is_head_up():
        time.sleep(1)
