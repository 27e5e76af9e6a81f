#!/usr/bin/env bash
# Nomad 1.11 (conda-forge): three agents, each a server with Raft on disk and a client with raw_exec. Run as root.
# Prints one JSON object per measurement. Usage: nomad_bench.sh [jobs=1000]
#   PEER_PREFIX         where environments are installed and kept (this one in nomad/); must be readable by "nobody"
#   NOMAD_BENCH_SLOTS   tasks at once on each of the three clients (16)
#   NOMAD_BENCH_LOGS    0 switches log collection off, which spares Nomad one process a task (1)
#   NOMAD_BENCH_LIMIT   seconds that one measurement may take (900)
#   KEEP                keeps the run's directory, with the agents' logs
# It runs in network and process namespaces of its own: nothing but loopback, and nothing outlives it. Update checks, reporting,
# Consul, Vault, all cloud fingerprinters and all other drivers are off. The agents run as "nobody", so they make no cgroups on
# the host; that, and having neither TLS nor ACLs, is in Nomad's favour.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
. "$here/namespace.sh"
count=${1:-1000}
[[ $count =~ ^[1-9][0-9]*$ ]] || {
  echo "usage: $0 [COUNT]" >&2
  exit 2
}
prefix=$(realpath -m "${PEER_PREFIX:-${TMPDIR:-/tmp}/roost-peer-env}")/nomad
[ -x "$prefix/bin/nomad" ] ||
  micromamba create -y -q -p "$prefix" --override-channels -c conda-forge nomad=1.11 >&2
enter_namespace "$count"

chown nobody .
slots=${NOMAD_BENCH_SLOTS:-16}
for i in 1 2 3; do
  cat >"$PWD/$i.hcl" <<END
name = "n$i"
data_dir = "$PWD/$i"
bind_addr = "127.0.0.1"
log_level = "WARN"
disable_update_check = true
disable_anonymous_signature = true
ports { http = 46${i}6  rpc = 46${i}7  serf = 46${i}8 }
advertise { http = "127.0.0.1"  rpc = "127.0.0.1"  serf = "127.0.0.1" }
reporting { license { enabled = false } }
vault { enabled = false }
consul { address = "unix://$PWD/no-consul"  auto_advertise = false  server_auto_join = false  client_auto_join = false }
server {
  enabled = true
  bootstrap_expect = 3
  server_join { retry_join = ["127.0.0.1:4618", "127.0.0.1:4628", "127.0.0.1:4638"]  retry_interval = "200ms" }
}
client {
  enabled = true
  servers = ["127.0.0.1:4617", "127.0.0.1:4627", "127.0.0.1:4637"]
  network_interface = "lo"
  cpu_total_compute = $((slots * 100))
  gc_max_allocs = 1000000  # it would remove ended tasks' directories from the 50th on; roost keeps them, too
  gc_disk_usage_threshold = 99
  gc_inode_usage_threshold = 99
  options = {
    "fingerprint.allowlist" = "arch,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
    "driver.allowlist" = "raw_exec"
  }
}
plugin "raw_exec" { config { enabled = true } }
plugin "docker" { config { endpoint = "unix://$PWD/no-docker" } }
END
done
python3 "$here/measure_nomad.py" "$count" "$PWD" "$prefix/bin/nomad" "$slots" "${NOMAD_BENCH_LOGS:-1}" "${NOMAD_BENCH_LIMIT:-900}"
