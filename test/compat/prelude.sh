# shellcheck shell=bash
# The functions that scripts in a sandbox can use. Each machine is a home directory.
set -eEo pipefail
trap 'echo "failed on ${HOME##*/}: $BASH_COMMAND" >&2' ERR
umask 022
TOP=/var/opt

# Runs the following commands on a machine.
on() {
  export HOME=$TOP/$1 DATA=$TOP/$1/.local/share/roost
  mkdir -p "$HOME"
  cd "$HOME"
}

# Sets a variable for all later scripts, including those of the test.
remember() {
  test -n "$2"
  printf '%s=%q\n' "$1" "$2" >>$TOP/variables
  printf -v "$1" %s "$2"
}

# Prints the first string field of this name in the JSON on stdin.
field() { grep -oE "\"$1\": ?\"[^\"]*" | sed -n '1s/.*"//p'; }

# submit VARIABLE YAML [FLAGS]: submits a job, and remembers its id.
submit() {
  local id
  echo "$2" >"$1.yaml"
  id=$(roost --json submit "${@:3}" "$1.yaml" | field id)
  remember "$1" "$id"
}

# Repeats a command line until it succeeds, for up to two minutes, and prints the output of the last attempt.
eventually() {
  local end=$((SECONDS + 120)) output
  until output=$(eval "$1" 2>&1); do
    ((SECONDS < end)) || { echo "timed out: $1: $output" >&2 && return 1; }
    sleep 0.5
  done
  [ -z "$output" ] || echo "$output"
}

# Prints the error code of a command that must fail.
refusal() { { roost --json "$@" 2>&1 || true; } | field code; }

# Prints a text, repeated up to a number of bytes.
repeat() { head -c "$2" < <(yes "$1" || true); }

# Downloads a directory of a volume, and prints the type, mode, size, time, link target and hash of everything in it.
inventory() (
  cd "$(mktemp -d)"
  roost fs get -r "$1" copy >/dev/null
  cd copy
  find . -mindepth 1 \( -type f -printf '%p %M %s %Ts\n' -o -printf '%p %M %l\n' \) | sort
  find . -type f -print0 | sort -z | xargs -0 sha256sum | cut -c1-16,65-
)

# Starts the daemons of some machines.
start() {
  local machine pids=()
  for machine; do
    (on "$machine" && roost up --detach >/dev/null) &
    pids+=($!)
  done
  for machine in "${pids[@]}"; do wait "$machine"; done
}

# Waits until each of some machines finds the stores of all of them.
settle() {
  local machine
  for machine; do (on "$machine" && eventually "roost find 'FreeStore > 0' -n $#" >/dev/null); done
}

# Calls the TES API through a server of its own.
tes() (
  mkdir -p tes && cd tes
  roost --json tes serve --port 7800 >../tes.json &
  trap 'kill $!; wait; rm ../tes.json' EXIT
  token=$(eventually 'field tokenFile <../tes.json')
  curl -fsS -H "authorization: Bearer $(cat "$token")" "http://127.0.0.1:7800/ga4gh/tes/v1/$1" "${@:2}"
)

# shellcheck source=/dev/null
[ ! -e $TOP/variables ] || . $TOP/variables
on n1
