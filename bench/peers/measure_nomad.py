"""Starts and measures three Nomad agents, for nomad_bench.sh."""

import datetime
import http.client
import json
import os
import pwd
import subprocess
import sys
import time

from reporting import memory_mib, print_log_tails, report, report_times

COUNT = int(sys.argv[1])
DIRECTORY, NOMAD = sys.argv[2:4]
SLOTS = int(sys.argv[4])
LOGS = sys.argv[5] != "0"
LIMIT = float(sys.argv[6])
FEW = min(COUNT, 30)
ENV = {
    "PATH": "/usr/bin:/bin:/usr/sbin:/sbin",
    "HOME": DIRECTORY,
    "TMPDIR": DIRECTORY,
    "CHECKPOINT_DISABLE": "1",
    "NOMAD_ADDR": "http://127.0.0.1:4616",
    "NOMAD_CLI_SHOW_HINTS": "false",
}
now = time.perf_counter
conn = http.client.HTTPConnection("127.0.0.1", 4616, timeout=60)


def run(*args):
    started = now()
    result = subprocess.run(args, env=ENV, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    return (now() - started) * 1e3, result.stdout


def api(path, body=None):
    conn.request("POST" if body else "GET", "/v1/" + path, body and json.dumps(body))
    result = conn.getresponse()
    reply = result.read()
    assert result.status == 200, reply
    return json.loads(reply), result.getheader("X-Nomad-Index")


def job(name, count=1):
    task = {
        "Name": "t",
        "Driver": "raw_exec",
        "Config": {"command": "/bin/true"},
        "Resources": {"CPU": 100, "MemoryMB": 10},
        "LogConfig": {"MaxFiles": 1, "MaxFileSizeMB": 1, "Disabled": not LOGS},
    }
    group = {
        "Name": "g",
        "Count": count,
        "Tasks": [task],
        "EphemeralDisk": {"SizeMB": 10},
        "RestartPolicy": {"Attempts": 0, "Mode": "fail"},
        "ReschedulePolicy": {"Attempts": 0, "Unlimited": False},
    }
    return {"Job": {"ID": name, "Name": name, "Type": "batch", "TaskGroups": [group]}}


def wait(name, since, count=1):  # by blocking queries: no polling interval is in the figures
    index = 0
    while True:
        s, index = api(f"job/{name}/summary?index={index}&wait=5s")
        g = s["Summary"]["g"]
        assert not g["Failed"] and not g["Lost"], (name, g)
        if g["Complete"] >= count:
            return
        assert now() - since < LIMIT, ("out of time", name, g)


def memory(what):
    report(
        what=what,
        rss_mib=[memory_mib(agent) for agent in agents],
        anon_mib=[memory_mib(agent, "RssAnon") for agent in agents],
    )


def has_leader():
    return api("status/leader")[0] and len(api("status/peers")[0]) == 3


def ready():
    return (
        sum(
            n["Status"] == "ready" and bool((n["Drivers"] or {}).get("raw_exec", {}).get("Healthy"))
            for n in api("nodes")[0]
        )
        == 3
    )


def until(holds):
    while True:
        try:
            if holds():
                return round(now() - started, 2)
        except (OSError, AssertionError, http.client.HTTPException):
            conn.close()
        assert all(agent.poll() is None for agent in agents), "an agent has ended"
        assert now() - started < 180, "not ready"
        time.sleep(0.05)


report(
    version=run(NOMAD, "version")[1].splitlines()[0],
    agents=3,
    slots=3 * SLOTS,
    logs=LOGS,
    nproc=os.cpu_count(),
    loadavg=os.getloadavg(),
)
report_times("baseline fork+exec /bin/true", [run("/bin/true")[0] for _ in range(100)])
nobody = pwd.getpwnam("nobody")
started = now()
agents = [
    subprocess.Popen(
        [NOMAD, "agent", "-config", f"{DIRECTORY}/{i}.hcl"],
        env=ENV,
        cwd=DIRECTORY,
        user=nobody.pw_uid,
        group=nobody.pw_gid,
        extra_groups=[],
        stdin=subprocess.DEVNULL,
        stdout=open(f"{DIRECTORY}/{i}.log", "w"),
        stderr=subprocess.STDOUT,
    )
    for i in (1, 2, 3)
]
try:
    report(what="start to a leader and 3 Raft peers", s=until(has_leader))
    # a client that registers before the leader has made its keyring is refused, and tries again only after a long pause
    ready_s = until(ready)
    early = sum("keyring has not been initialized" in open(f"{DIRECTORY}/{i}.log").read() for i in (1, 2, 3))
    report(what="start to ready (3 clients with raw_exec)", s=ready_s, agents_that_met_no_keyring=early)
    time.sleep(10)
    memory("agent memory, idle, 10 s after ready")
    started = now()
    api("jobs", job("warm", 3))
    wait("warm", started, 3)
    # 1. one job at a time
    taken, exited, known = [], [], []
    for i in range(FEW):
        time.sleep(0.2 * i / FEW)  # clients report in rounds of 200 ms: begin at all phases of the round
        wall = time.time()
        started = now()
        api("jobs", job(f"one-{i}"))
        taken.append((now() - started) * 1e3)
        wait(f"one-{i}", started)
        known.append((now() - started) * 1e3)
        at = api(f"job/one-{i}/allocations")[0][0]["TaskStates"]["t"]["FinishedAt"]
        whole, _, part = at.rstrip("Z").partition(".")
        exited.append(
            (datetime.datetime.fromisoformat(whole + "+00:00").timestamp() + float("0." + (part or "0")) - wall) * 1e3
        )
    report_times("HTTP submit, to accepted", taken)
    report_times("HTTP submit, to the task's end on its client (FinishedAt)", exited)
    report_times("HTTP submit, to completion reported", known)
    taken, known = [], []
    for i in range(min(COUNT, 10)):
        with open(f"{DIRECTORY}/job.json", "w") as f:
            json.dump(job(f"cli-{i}"), f)
        started = now()
        taken.append(run(NOMAD, "job", "run", "-detach", "-json", f"{DIRECTORY}/job.json")[0])
        wait(f"cli-{i}", started)
        known.append((now() - started) * 1e3)
    report_times("nomad job run -detach, process time", taken)
    report_times("nomad job run -detach, to completion reported", known)
    # 2. throughput
    started = now()
    for i in range(COUNT):
        api("jobs", job(f"many-{i}"))
    submit_s = now() - started
    for i in range(COUNT):
        wait(f"many-{i}", started)
    total_s = now() - started
    report(
        what=f"{COUNT} jobs true, sequential HTTP submit, to all complete",
        submit_s=round(submit_s, 2),
        total_s=round(total_s, 2),
        jobs_per_s=round(COUNT / total_s, 2),
    )
    started = now()
    api("jobs", job("count", COUNT))
    wait("count", started, COUNT)
    total_s = now() - started
    report(
        what=f"one job true with count {COUNT}, to all complete",
        total_s=round(total_s, 2),
        jobs_per_s=round(COUNT / total_s, 2),
    )
    # 3. asking
    n = len(api("jobs")[0])
    report_times(f"nomad job status (all) with {n} jobs", [run(NOMAD, "job", "status")[0] for _ in range(FEW)])
    report_times(f"nomad job status ID with {n} jobs", [run(NOMAD, "job", "status", "cli-0")[0] for _ in range(FEW)])
    memory("agent memory, after all jobs")
    report(what="end", loadavg=os.getloadavg())
except BaseException:
    print_log_tails(DIRECTORY)
    raise
finally:
    for agent in agents:
        agent.kill()
        agent.wait()
