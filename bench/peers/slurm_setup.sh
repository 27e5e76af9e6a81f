#!/usr/bin/env bash
# Single-node Slurm (Debian 12: 22.05.8) without systemd, without cgroups.
# Re-runnable as root on a fresh machine. State under $work. Stop with: slurm_setup.sh stop
set -u
work=${SLURM_BENCH_DIR:-${TMPDIR:-/tmp}/roost-peer-slurm}
export PATH=$PATH:/usr/sbin:/sbin
stop() {
  for f in "$work"/slurmd.pid "$work"/slurmctld.pid "$work"/munged.pid; do
    [ -s "$f" ] && kill "$(cat "$f")" 2>/dev/null
  done
  for _ in $(seq 50); do
    alive=0
    for f in "$work"/slurmd.pid "$work"/slurmctld.pid "$work"/munged.pid; do
      [ -s "$f" ] && kill -0 "$(cat "$f")" 2>/dev/null && alive=1
    done
    [ $alive = 0 ] && break
    sleep 0.1
  done
}
if [ "${1:-}" = stop ]; then
  stop
  exit 0
fi
if ! command -v slurmctld >/dev/null || ! command -v munged >/dev/null; then
  echo 'Slurm is missing; install slurm-wlm and munge' >&2
  exit 1
fi
stop
rm -rf "$work/state" "$work/spool" "$work"/*.pid "$work"/*.log
mkdir -p "$work"/{state,spool,munge,out}
chown root:root "$work" "$work"/*
chmod 755 "$work" "$work"/spool
# munge gets its own socket and key. --force lets it run as root in a temporary directory.
if [ ! -s "$work/munge/key" ]; then
  head -c 1024 /dev/urandom >"$work/munge/key"
  chmod 400 "$work/munge/key"
fi
chmod 755 "$work/munge"
munged --force --key-file="$work/munge/key" --socket="$work/munge/sock" --pid-file="$work/munged.pid" \
  --log-file="$work/munge/log" --seed-file="$work/munge/seed" --num-threads=2
host=$(hostname -s)
memory_mib=$(awk '/MemTotal/{print int($2/1024)-1024}' /proc/meminfo)
cores=$(nproc)
slots=${SLURM_BENCH_SLOTS:-$cores} # advertised CPUs
cat >"$work/slurm.conf" <<END
ClusterName=bench
SlurmctldHost=$host(127.0.0.1)
SlurmUser=root
SlurmdUser=root
SlurmctldPort=16817
SlurmdPort=16818
AuthType=auth/munge
AuthInfo=socket=$work/munge/sock
CryptoType=crypto/munge
StateSaveLocation=$work/state
SlurmdSpoolDir=$work/spool
SlurmctldPidFile=$work/slurmctld.pid
SlurmdPidFile=$work/slurmd.pid
SlurmctldLogFile=$work/slurmctld.log
SlurmdLogFile=$work/slurmd.log
ProctrackType=${SLURM_BENCH_PROCTRACK:-proctrack/linuxproc}
TaskPlugin=task/none
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
JobCompType=jobcomp/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core
SchedulerType=sched/backfill
SchedulerParameters=${SLURM_BENCH_SCHEDPARAMS:-defer=no}
PropagateResourceLimits=NONE
MpiDefault=none
ReturnToService=2
SwitchType=switch/none
MaxJobCount=20000
MinJobAge=300
SlurmdTimeout=60
SlurmdParameters=config_overrides
NodeName=$host NodeAddr=127.0.0.1 Port=16818 CPUs=$slots RealMemory=$memory_mib State=UNKNOWN
PartitionName=main Nodes=$host Default=YES MaxTime=INFINITE State=UP OverSubscribe=NO
END
[ "${SLURM_BENCH_SCHEDPARAMS:-}" ] || sed -i '/^SchedulerParameters=/d' "$work/slurm.conf"
export SLURM_CONF=$work/slurm.conf
slurmctld -i -f "$work/slurm.conf"
slurmd -N "$host" -f "$work/slurm.conf" || slurmd -f "$work/slurm.conf"
for _ in $(seq 100); do
  sinfo -h -o %T 2>/dev/null | grep -q idle && break
  sleep 0.2
done
echo "export SLURM_CONF=$work/slurm.conf"
sinfo
