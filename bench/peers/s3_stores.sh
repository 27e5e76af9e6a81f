#!/bin/bash
# Garage and SeaweedFS, each as 3 nodes with 3 copies, on 127.0.0.1 only, telemetry off.
#   s3_stores.sh start|stop|check garage|seaweed        s3_stores.sh clean garage|seaweed (after stop: removes the data)
# `start` writes $DIR/NAME/rclone.conf (remote NAME:, bucket lab) and $DIR/NAME/env (for aws and boto3). The keys are made here, for this cluster alone.
set -euo pipefail
ENV=${PEER_PREFIX:-${TMPDIR:-/tmp}/roost-peer-env}/s3
BIN=${PEERS_BIN:-$ENV/bin}
DIR=${PEERS_DIR:-${TMPDIR:-/tmp}/roost-peer-s3}
BASE=${PEERS_PORT:-21000}
verb=${1:?start|stop|check|clean}
name=${2:?garage|seaweed}
work=$DIR/$name
case $name in garage | seaweed) ;; *)
  echo "garage or seaweed" >&2
  exit 2
  ;;
esac
[ -x "$BIN/garage" ] || micromamba create -y -q -p "$ENV" --override-channels -c conda-forge garage seaweedfs rclone >&2
hex() { od -An -N"$1" -tx1 /dev/urandom | tr -d ' \n'; }
start_time() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | awk '$1 != "Z" { print $20 }'; } # start time: a pid that was used again is not ours
run() {
  local n=$1
  shift
  (cd "$work/$n" && exec setsid "$@" >log 2>&1 </dev/null) &
  echo "$! $(start_time $!)" >>"$work/pids"
}
wait_for() {
  for _ in $(seq 120); do
    "$@" >/dev/null 2>&1 && return
    sleep 1
  done
  echo "gave up: $*" >&2
  return 1
}
run_rclone() { "$BIN/rclone" --config "$work/rclone.conf" --retries 1 "$@"; }
client() {
  printf '[%s]\ntype = s3\nprovider = Other\nregion = us-east-1\nendpoint = http://127.0.0.1:%s\naccess_key_id = %s\nsecret_access_key = %s\n' "$name" "$1" "$KEY" "$SECRET" >"$work/rclone.conf"
  printf 'export AWS_ENDPOINT_URL=http://127.0.0.1:%s AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s AWS_DEFAULT_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true AWS_CONFIG_FILE=/dev/null AWS_SHARED_CREDENTIALS_FILE=/dev/null\n' "$1" "$KEY" "$SECRET" >"$work/env"
}
garage_at() {
  local n=$1
  shift
  RUST_LOG=warn "$BIN/garage" -c "$work/$n/garage.toml" "$@"
}
start_garage() {
  local rpc
  rpc=$(hex 32)
  # Garage does not fsync by default, and roost does: GARAGE_FSYNC=false gives Garage's own default. No [admin], so no traces; no discovery.
  for n in 1 2 3; do
    cat >"$work/$n/garage.toml" <<TOML
metadata_dir = "$work/$n/meta"
data_dir = "$work/$n/data"
db_engine = "lmdb"
metadata_fsync = ${GARAGE_FSYNC:-true}
data_fsync = ${GARAGE_FSYNC:-true}
replication_factor = 3
rpc_bind_addr = "127.0.0.1:$((BASE + 10 + n))"
rpc_public_addr = "127.0.0.1:$((BASE + 10 + n))"
rpc_secret = "$rpc"
[s3_api]
s3_region = "us-east-1"
api_bind_addr = "127.0.0.1:$((BASE + n))"
TOML
    run $n "$BIN/garage" -c "$work/$n/garage.toml" server
  done
  for n in 1 2 3; do wait_for garage_at $n status; done
  for n in 2 3; do garage_at 1 node connect "$(garage_at $n node id -q)"; done
  for n in 1 2 3; do wait_for garage_at 1 layout assign -z "z$n" -c 10G "$(garage_at $n node id -q | cut -c1-16)"; done
  garage_at 1 layout apply --version 1
  wait_for garage_at 1 key import --yes -n lab "$KEY" "$SECRET"
  garage_at 1 key allow --create-bucket lab
  garage_at 1 bucket create lab
  garage_at 1 bucket allow --read --write --owner lab --key lab
  client $((BASE + 1))
}
three_volume_servers() { [ "$(curl -sm 3 "http://127.0.0.1:$((BASE + 101))/dir/status" | grep -o '"Url"' | wc -l)" = 3 ]; }
start_seaweed() {
  # Its defaults: the machine's outer address, sockets in /tmp, an Iceberg port, 30 GB volumes. gRPC is at each port + 10000.
  # 3 masters (Raft) and 3 volume servers; ONE filer and S3 gateway, in node 1: names have one copy, bytes three. It does not fsync by default.
  printf '{"identities":[{"name":"lab","credentials":[{"accessKey":"%s","secretKey":"%s"}],"actions":["Admin","Read","Write","List","Tagging"]}]}' "$KEY" "$SECRET" >"$work/s3.json"
  local peers=127.0.0.1:$((BASE + 101)),127.0.0.1:$((BASE + 102)),127.0.0.1:$((BASE + 103)) more
  for n in 1 2 3; do
    more=()
    [ $n = 1 ] && more=(-filer -filer.port=$((BASE + 121)) -filer.localSocket="$work/filer.sock" -s3 -s3.port=$((BASE + 131)) -s3.port.iceberg=0 -s3.localSocket="$work/s3.sock" -s3.config="$work/s3.json")
    run $n env HOME="$work/$n" TMPDIR="$work/$n" "$BIN/weed" server -ip=127.0.0.1 -ip.bind=127.0.0.1 -dir="$work/$n" -master.telemetry=false -master.telemetry.url= \
      -master.port=$((BASE + 100 + n)) -master.peers="$peers" -master.defaultReplication=002 -master.volumeSizeLimitMB=1024 \
      -volume.port=$((BASE + 110 + n)) -volume.max=30 -rack=r "${more[@]}"
  done
  client $((BASE + 131))
  wait_for three_volume_servers
  wait_for run_rclone --low-level-retries 1 mkdir seaweed:lab
}
stop() {
  [ -f "$work/pids" ] || return 0
  while read -r pid at; do if [ "$(start_time "$pid")" = "$at" ]; then kill "$pid"; fi; done <"$work/pids"
  while read -r pid at; do
    for _ in $(seq 30); do
      [ "$(start_time "$pid")" = "$at" ] || continue 2
      sleep 0.5
    done
    kill -9 "$pid" || true
  done <"$work/pids"
  rm "$work/pids"
  # It makes its gRPC sockets in /tmp whatever it is told, and leaves these two.
  if [ "$name" = seaweed ]; then rm -f "/tmp/seaweedfs-filer-grpc-$((BASE + 10121)).sock" "/tmp/seaweedfs-s3-grpc-$((BASE + 10131)).sock"; fi
}
case $verb in
  start)
    [ ! -e "$work" ] || {
      echo "$work is there: stop and clean first" >&2
      exit 1
    }
    umask 077
    mkdir -p "$work"/{1,2,3}
    KEY=GK$(hex 12)
    SECRET=$(hex 32)
    trap stop EXIT
    "start_$name" >"$work/start.log"
    trap - EXIT
    echo "rclone --config $work/rclone.conf ls $name:lab"
    ;;
  stop) stop ;;
  clean)
    [ ! -f "$work/pids" ] || {
      echo "stop it first" >&2
      exit 1
    }
    rm -rf "$work"
    ;;
  check)
    mkdir -p "$work/in"
    head -c 5M /dev/urandom >"$work/in/five"
    echo small >"$work/in/small"
    run_rclone copy "$work/in" "$name:lab/check"
    run_rclone check --download "$work/in" "$name:lab/check"
    sleep 2
    du -sm "$work"/{1,2,3}
    ss -ltunp | grep -E "pid=($(cut -d' ' -f1 "$work/pids" | paste -sd'|'))," | awk '{ print $5 }' | sort | paste -s
    ;;
  *) exit 2 ;;
esac
