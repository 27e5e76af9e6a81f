"""Measures the Slurm that SLURM_CONF names, for slurm_bench.sh."""

import os
import subprocess
import sys
import time

from reporting import report, report_times

COUNT = int(sys.argv[1])
DIRECTORY = sys.argv[2]
out = f"{DIRECTORY}/out"
os.makedirs(out, exist_ok=True)
os.chdir(out)


def run(*args):
    started = time.perf_counter()
    result = subprocess.run(args, capture_output=True, text=True)
    return (time.perf_counter() - started) * 1e3, result


def count_queued():
    result = subprocess.run(["squeue", "-h", "-o", "%i", "-r"], stdout=subprocess.PIPE, text=True).stdout.split()
    return len(result)


def drain(limit=900):
    started = time.perf_counter()
    while count_queued() and time.perf_counter() - started < limit:
        time.sleep(0.1)


NO_OUTPUT = ["-o", "/dev/null", "-e", "/dev/null"]
cpus = subprocess.run(["sinfo", "-h", "-o", "%c"], stdout=subprocess.PIPE, text=True).stdout.strip()
version = subprocess.run(["sinfo", "--version"], stdout=subprocess.PIPE, text=True).stdout.strip()
report(version=version, advertised_cpus=cpus, nproc=os.cpu_count(), loadavg=os.getloadavg())
drain()
# baseline fork+exec
report_times("baseline fork+exec /bin/true", [run("/bin/true")[0] for _ in range(200)])
# 1. sbatch submit latency
times_ms = []
for _ in range(50):
    ms, result = run("sbatch", *NO_OUTPUT, "--wrap=true")
    assert result.returncode == 0, result.stderr
    times_ms.append(ms)
    drain()
report_times("sbatch submit latency (idle queue)", times_ms)
# 1b. sbatch --wait: submit-to-completion-known latency
times_ms = []
for _ in range(10):
    ms, result = run("sbatch", "--wait", *NO_OUTPUT, "--wrap=true")
    assert result.returncode == 0, result.stderr
    times_ms.append(ms)
report_times("sbatch --wait (submit to completion reported)", times_ms)
drain()
# 2. srun latency
times_ms = []
for _ in range(50):
    ms, result = run("srun", "-n1", "true")
    assert result.returncode == 0, result.stderr
    times_ms.append(ms)
report_times("srun -n1 true", times_ms)
drain()
# 3. squeue latency with COUNT pending jobs
started = time.perf_counter()
times_ms = []
for _ in range(COUNT):
    ms, result = run("sbatch", "--hold", *NO_OUTPUT, "--wrap=true")
    assert result.returncode == 0, result.stderr
    times_ms.append(ms)
report_times(
    f"sbatch --hold latency, queue growing to {COUNT}", times_ms, total_s=round(time.perf_counter() - started, 2)
)
n = count_queued()
report_times(f"squeue (text, all) with {n} jobs", [run("squeue")[0] for _ in range(50)])
report_times(f"squeue --json with {n} jobs", [run("squeue", "--json")[0] for _ in range(5)])
job_id = subprocess.run(["squeue", "-h", "-o", "%i"], stdout=subprocess.PIPE, text=True).stdout.split()[0]
report_times(f"squeue -j ID with {n} jobs", [run("squeue", "-h", "-j", job_id)[0] for _ in range(50)])
report_times(f"scontrol show job ID with {n} jobs", [run("scontrol", "show", "job", job_id)[0] for _ in range(50)])
started = time.perf_counter()
subprocess.run(["scancel", "-u", "root"])
while count_queued():
    time.sleep(0.05)
report(what=f"scancel -u root of {n} held jobs until queue empty", s=round(time.perf_counter() - started, 2))
# 4. throughput: COUNT separate sbatch
started = time.perf_counter()
for _ in range(COUNT):
    result = subprocess.run(["sbatch", *NO_OUTPUT, "--wrap=true"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    assert result.returncode == 0, result.stderr
submit_s = time.perf_counter() - started
drain()
total_s = time.perf_counter() - started
report(
    what=f"{COUNT} x sbatch --wrap=true, sequential submit, to queue empty",
    submit_s=round(submit_s, 2),
    total_s=round(total_s, 2),
    jobs_per_s=round(COUNT / total_s, 2),
)
# 5. throughput: one array of COUNT (1001 max)
started = time.perf_counter()
result = subprocess.run(
    ["sbatch", *NO_OUTPUT, f"--array=1-{min(COUNT, 1000)}", "--wrap=true"],
    capture_output=True,
    text=True,
)
assert result.returncode == 0, result.stderr
drain()
total_s = time.perf_counter() - started
report(
    what=f"sbatch --array=1-{min(COUNT, 1000)} true, to queue empty",
    total_s=round(total_s, 2),
    jobs_per_s=round(min(COUNT, 1000) / total_s, 2),
)
# 6. srun steps inside one allocation (timed inside the job)
f = f"{out}/steps.txt"
result = subprocess.run(
    [
        "sbatch",
        "--wait",
        *NO_OUTPUT,
        f"--wrap=a=$(date +%s.%N); for i in $(seq 100); do srun -n1 true; done; echo $a $(date +%s.%N) > {f}",
    ],
    capture_output=True,
    text=True,
)
a, b = map(float, open(f).read().split())
total_s = b - a
report(
    what="100 srun steps in one allocation",
    rc=result.returncode,
    total_s=round(total_s, 2),
    steps_per_s=round(100 / total_s, 2),
    loadavg=os.getloadavg(),
)
