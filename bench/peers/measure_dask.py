"""Starts and measures Dask, for dask_bench.sh."""

import os
import subprocess
import sys
import time

import distributed
import loopback_dask
from reporting import memory_mib, print_log_tails, report, report_times

COUNT, WORKERS, THREADS = map(int, sys.argv[1:4])
LIMIT = float(sys.argv[4])
SCHEDULER = "tcp://127.0.0.1:8786"
now = time.perf_counter


def timed(function):
    started = now()
    function()
    return (now() - started) * 1e3


def spawn(i):
    return subprocess.run(["/bin/true"], stdin=subprocess.DEVNULL).returncode


def noop(i):
    return 0


def start(name, *args):
    return subprocess.Popen(
        [
            sys.executable,
            loopback_dask.__file__,
            *args,
            "--host",
            "127.0.0.1",
            "--no-dashboard",
            "--dashboard-address",
            "127.0.0.1:0",
        ],
        stdin=subprocess.DEVNULL,
        stdout=open(f"{name}.log", "w"),
        stderr=subprocess.STDOUT,
    )


def memory(what):
    rss = [memory_mib(process) for process in processes]
    report(what=what, scheduler_rss_mib=rss[0], worker_rss_mib=rss[1:])


report(
    version=f"distributed {distributed.__version__}",
    python=sys.version.split()[0],
    workers=WORKERS,
    slots=WORKERS * THREADS,
    nproc=os.cpu_count(),
    loadavg=os.getloadavg(),
)
report_times("baseline fork+exec /bin/true", [timed(lambda: spawn(0)) for _ in range(100)])
started = now()
processes = [start("scheduler", "scheduler", "--port", "8786")]
processes += [
    start(f"worker{i}", "worker", SCHEDULER, "--no-nanny", "--nthreads", str(THREADS), "--memory-limit", "0")
    for i in range(WORKERS)
]
try:
    with distributed.Client(SCHEDULER, timeout=120) as client:
        client.wait_for_workers(WORKERS, timeout=120)
        report(what=f"start to ready (scheduler, {WORKERS} workers)", s=round(now() - started, 2))
        time.sleep(3)
        memory("memory, idle, 3 s after ready")
        client.run(spawn, 0)

        def finish(futures):
            distributed.wait(futures, timeout=LIMIT)
            assert client.gather(futures) == [0] * len(futures)

        def settle():  # the scheduler forgets one measurement's tasks before the next begins
            started = now()
            while client.run_on_scheduler(lambda dask_scheduler: len(dask_scheduler.tasks)):
                assert now() - started < LIMIT
                time.sleep(0.1)

        # pure=False throughout: else equal calls are run once
        for name, function in (("spawning true", spawn), ("no-op Python", noop)):
            finish(client.map(function, range(WORKERS * THREADS), pure=False))
            settle()
            report_times(
                f"one task {name}, submit to result",
                [
                    timed(lambda function=function: client.submit(function, 0, pure=False).result(LIMIT))
                    for _ in range(min(COUNT, 50))
                ],
            )
            for how, submit in (
                ("one map", lambda function=function: client.map(function, range(COUNT), pure=False)),
                (
                    "separate submits",
                    lambda function=function: [client.submit(function, i, pure=False) for i in range(COUNT)],
                ),
            ):
                settle()
                started = now()
                futures = submit()
                submit_s = now() - started
                finish(futures)
                total_s = now() - started
                del futures
                report(
                    what=f"{COUNT} tasks {name}, {how}, to all results",
                    submit_s=round(submit_s, 3),
                    total_s=round(total_s, 3),
                    tasks_per_s=round(COUNT / total_s, 1),
                )
        memory("memory, after all tasks")
        report(what="end", loadavg=os.getloadavg())
except BaseException:
    print_log_tails(".")
    raise
finally:
    for process in processes:
        process.kill()
        process.wait()
