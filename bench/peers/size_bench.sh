#!/usr/bin/env bash
# Measures roost at a usual size and at ten times that, on three members' machines: size_bench.sh [bytes] [files] [jobs]
# The peer is rsync over ssh, which makes one copy and does not sync. CPU time is that of the whole machine.
# Run it as root, with ROOST_BUILT=1. It needs sshd, rsync, curl and 30 GB of disk. SCALES is "1 10" by default.
set -u
here=$(dirname "$(realpath "$0")")
. "$here/namespace.sh"

if [ -z "${SCALE:-}" ]; then
  [ $# -gt 0 ] || set -- bytes files jobs
  printf 'work\tseconds\tCPU s\tpeer seconds\tpeer CPU s\tpeak daemon MiB\tdisk MiB added on m1,m2,m3\n'
  for part; do
    for scale in ${SCALES:-1 10}; do SCALE=$scale "$0" "$part" || exit; done
  done
  exit
fi
enter_namespace "$1"
work=$PWD
export RSYNC_RSH="ssh -F $work/ssh.conf"

on() {
  local home=$work/m$1
  ROOST_DATA=$home/data ROOST_CONFIG_DIR=$home/config XDG_CACHE_HOME=$work/cache XDG_STATE_HOME=$work/state \
    ROOST_USER_NAME=user$1 ROOST_NAME=m$1 ROOST_LISTEN=127.0.0.1 ROOST_PORT=2300$1 "${ROOST:-$here/../../roost}" "${@:2}"
}

set_up() {
  chmod 755 .
  mkdir -p /run/sshd remote project
  ssh-keygen -qt ed25519 -N '' -f key
  printf '%s\n' 'HostName 127.0.0.1' "IdentityFile $work/key" 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' >ssh.conf
  /usr/sbin/sshd -f /dev/null -h "$work/key" -o PidFile=none -o "AuthorizedKeysFile=$work/key.pub" -o StrictModes=no || return
  on 1 up --detach || return
  for machine in 2 3; do on $machine join "$(on 1 invite | grep -o 'roost1-[^ ]*')" || return; done
  sleep 8
}

quietly() {
  "$@" >"$work/log" 2>&1 </dev/null && return
  echo "failed: $*" >&2
  tail -3 "$work/log" >&2
  exit 1
}

clocks() { echo "$(date +%s.%N) $(awk '$1 == "cpu" { print ($2 + $3 + $4 + $7 + $8) / 100 }' /proc/stat)"; }
disks_mib() { du -smx "$work"/m[123] 2>/dev/null | cut -f1 | xargs; }
peak_mib() {
  sed 's|.*|/proc/&/status|' "$work"/m?/data/daemon.pid | xargs cat | awk '/VmHWM/ { print int($2 / 1024) }' | sort -n | tail -1
}

# Prints the real and CPU seconds that a command line takes.
measure() {
  local before
  sync
  before=$(clocks)
  quietly eval "$1"
  echo "$before $(clocks)" | awk '{ printf "%.2f\t%.2f\t", $3 - $1, $4 - $2 }'
}

# Takes a label, roost's command line and, optionally, the peer's.
row() {
  local before
  before=$(disks_mib)
  printf '%s\t' "$1"
  measure "$2"
  sleep 2
  if [ $# = 3 ]; then measure "$3"; else printf -- '-\t-\t'; fi
  echo "$before $(disks_mib) $(peak_mib)" | awk '{ printf "%d\t%d,%d,%d\n", $7, $4 - $1, $5 - $2, $6 - $3 }'
}

with_roost() { on 1 run --where 'Name == "m2"' --here --yes "$1"; }
by_hand() {
  local copy=$work/remote/project
  rsync -a ./ "peer:$copy" && $RSYNC_RSH peer "cd $copy && $1" && rsync -a "peer:$copy/" .
}

# Takes a label, and a script that fills the current directory.
measure_data() {
  cd project || exit
  quietly sh -c "mkdir data; cd data; $2"
  sleep 3
  quietly on 1 fs create v
  row "$1: folder, first run" 'with_roost true' 'by_hand true'
  row "$1: folder, after an edit" 'date +%N >note; with_roost true' 'date +%N >note; by_hand true'
  row "$1: to a volume" 'on 1 fs sync data/ v:/data' "rsync -a data peer:$work/remote/"
  row "$1: from a volume" 'on 1 fs sync v:/data/ ../back' "rsync -a peer:$work/remote/data/ ../peer-back"
  quietly diff -rq data ../back
  rm -rf data ../back ../peer-back ../remote/*
  row "$1: results back" "with_roost 'mkdir out; cd out; $2' && mv out .." "by_hand 'mkdir out; cd out; $2'"
}

submit() {
  yes 'url = "http://roost/v1/jobs"' | head "-$1" |
    curl -sSf --fail-early -Z --parallel-max 8 -K - --unix-socket "$ROOST_API_SOCKET" --json "{\"job\": {\"run\": \"$2\"}}"
}
unfinished() { on 1 --json ps | python3 -c 'import json, sys; print(*(job["id"] for job in json.load(sys.stdin)["jobs"]))'; }
is_drained() {
  local listed
  listed=$(unfinished) && [ -z "$listed" ]
}
cancel_listed() {
  local ids
  read -ra ids < <(unfinished)
  on 1 cancel "${ids[@]}"
  is_drained
}
eventually() {
  local end=$((SECONDS + 400))
  until "$@"; do
    [ $SECONDS -lt $end ] || return 1
    sleep 1
  done
}

measure_jobs() {
  eval "$(on 1 serve api env)"
  row 'new grid: idle for 20 s' 'sleep 20'
  row "$1 jobs: run them" "submit $1 true && eventually is_drained"
  sleep 10
  row "$1 jobs done: idle for 20 s" 'sleep 20'
  row "$1 jobs done: run one more" 'on 1 run -- true'
  row "$1 jobs: queue them" "submit $1 'sleep 600'"
  sleep 10
  row "$1 jobs queued: wait for 20 s" 'sleep 20'
  row "$1 jobs queued: ps" 'on 1 ps'
  row "$1 jobs queued: restart m1" 'on 1 down && on 1 up --detach && eventually on 1 ps'
  row "$1 jobs queued: cancel all" 'eventually cancel_listed'
}

[[ $1 =~ ^(bytes|files|jobs)$ ]] || {
  echo "usage: $0 [bytes] [files] [jobs]" >&2
  exit 2
}
quietly set_up
case $1 in
  bytes) measure_data "$((200 * SCALE)) MiB" "for i in 1 2; do openssl rand -out \$i $((100 * SCALE << 20)); done" ;;
  files)
    measure_data "$((10000 * SCALE)) files" \
      "for i in \$(seq $((10 * SCALE))); do mkdir \$i; openssl rand 2000000 | split -a3 -b2000 - \$i/; done"
    ;;
  jobs) measure_jobs $((500 * SCALE)) ;;
esac
for machine in 1 2 3; do quietly on $machine down; done
