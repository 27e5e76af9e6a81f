#!/usr/bin/env bash
# Measures a Slurm of one node, and starts it if necessary. Stop it with `slurm_setup.sh stop`.
# Prints one JSON object per measurement. Usage: slurm_bench.sh [jobs=1000]
set -u
work=${SLURM_BENCH_DIR:-${TMPDIR:-/tmp}/roost-peer-slurm}
here=$(cd "$(dirname "$0")" && pwd)
export SLURM_CONF=$work/slurm.conf
sinfo -h >/dev/null 2>&1 || "$here/slurm_setup.sh" >/dev/null
exec python3 "$here/measure_slurm.py" "${1:-1000}" "$work"
