#!/usr/bin/env bash
# Dask distributed (conda-forge): a scheduler and three workers, each a process, over TCP on loopback. Run as root.
# Prints one JSON object per measurement. Usage: dask_bench.sh [tasks=1000]
#   PEER_PREFIX          where environments are installed and kept (this one in dask/)
#   DASK_BENCH_WORKERS   worker processes (3)
#   DASK_BENCH_THREADS   tasks at once in each (4)
#   DASK_BENCH_LIMIT     seconds that one measurement may take (900)
#   KEEP                 keeps the run's directory, with the logs
# It runs in network and process namespaces of its own: nothing but loopback, and nothing outlives it. Dashboards are off.
# Dask writes nothing to disk for a task, keeps no output, and forgets all when its scheduler ends: take it as a ceiling, not as an equal.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
. "$here/namespace.sh"
count=${1:-1000}
[[ $count =~ ^[1-9][0-9]*$ ]] || {
  echo "usage: $0 [COUNT]" >&2
  exit 2
}
prefix=$(realpath -m "${PEER_PREFIX:-${TMPDIR:-/tmp}/roost-peer-env}")/dask
compgen -G "$prefix/conda-meta/distributed-*.json" >/dev/null ||
  micromamba create -y -q -p "$prefix" --override-channels -c conda-forge python=3.12 distributed >&2
enter_namespace "$count"

env -i PATH=/usr/bin:/bin HOME="$PWD" TMPDIR="$PWD" LANG=C.UTF-8 "$prefix/bin/python" "$here/measure_dask.py" \
  "$count" "${DASK_BENCH_WORKERS:-3}" "${DASK_BENCH_THREADS:-4}" "${DASK_BENCH_LIMIT:-900}"
