# shellcheck shell=bash
# Confines a benchmark to network and process namespaces of its own: it reaches only loopback, and nothing outlives it.

# Runs the calling script again with these arguments, as process 1 in a temporary directory. KEEP=1 keeps that directory.
enter_namespace() {
  if [ $$ = 1 ] && [ -n "${PEER_WORK:-}" ]; then
    ip link set lo up
    cd "$PEER_WORK" || exit
    return
  fi
  PEER_WORK=$(mktemp -d -t roost-peer-XXXXXX)
  export PEER_WORK
  unshare --net --pid --fork --mount-proc --kill-child bash "$0" "$@" &
  trap leave_namespace EXIT
  trap 'exit 130' INT TERM
  wait $!
  exit
}

leave_namespace() {
  jobs -pr | xargs -r kill -KILL
  wait
  if [ -n "${KEEP:-}" ]; then echo "kept $PEER_WORK" >&2; else rm -rf "$PEER_WORK"; fi
}
