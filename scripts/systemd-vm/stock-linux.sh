# shellcheck shell=bash
# The README's first commands, without a service. Alice works in a desktop terminal, and Bob logs in as ssh would.
# test/docs/stock-linux.system.test.ts looks for the lines that `passed` prints.

passed() { echo "passed: $1 (after $SECONDS s)"; }

# Each call is a login session of its own, which ends with the command.
over_ssh() { user=$1 as "$2"; }
# Like a terminal's, this scope belongs to the user, and the shell stays in it.
in_terminal() { user=$1 as "systemd-run --user --scope --quiet bash -ec $(printf %q "$2; true")"; }

group_of() { echo "/sys/fs/cgroup$(cut -d: -f3 "/proc/$1/cgroup")"; }
daemon_group() { group_of "$(cat "$1/.local/share/roost/daemon.pid")"; }
has_stopped() { ! systemctl is-active "$1"; }

# Runs a job on a node, and expects the kernel to kill it. With only a per-process limit, dd would exit with 1.
exceed_memory() {
  local node=$1 status=0
  shift
  "$@" "roost run --where 'Name == \"$node\"' --memory-limit 32MiB -- dd if=/dev/zero of=/dev/null bs=64M count=1" \
    >output 2>&1 || status=$?
  cat output
  [ "$status" = 137 ]
  grep -q 'out of memory' output
}

connect() {
  local name port=7000
  for name in alice bob; do
    useradd --create-home --shell /bin/bash "$name"
    echo "export ROOST_NAME=$name ROOST_PORT=$((++port))" >>"/home/$name/.profile"
  done
  # Alice's desktop stays open.
  over_ssh alice 'setsid --fork sleep infinity'
  in_terminal alice 'roost up --detach && roost invite' | tee invitation
  over_ssh bob "roost join $(grep -o -m1 'roost1-[^ ]*' invitation) --cores 1"
  # logind stops an unused user manager after 10 s.
  sleep 12
  [[ $(daemon_group /home/bob) = */user@*/roost-*.scope/roost-daemon ]]
  [ ! -e /var/lib/systemd/linger/bob ]
  passed 'a daemon outlives its login'
}

run_example() {
  in_terminal alice "roost find 'Cores >= 1 && Name == \"bob\"'" | grep bob
  in_terminal alice "cp -r /usr/share/doc/roost/examples/regression .; cd regression
    roost run --where 'Name == \"bob\"' --each 'data/*.csv' -- sh fit.sh {}"
  cp -r /usr/share/doc/roost/examples/regression expected
  (cd expected && for file in data/*.csv; do sh fit.sh "$file"; done)
  diff -r expected/results /home/alice/regression/results
  passed "the example runs on another user's machine"
}

restart_under_job() {
  local job before
  echo "{run: exec sleep 1h, where: 'Name == \"bob\"', limits: {memory: 64MiB}}" >/home/alice/job.yaml
  in_terminal alice 'roost submit job.yaml'
  wait_for pgrep -xf 'sleep 1h'
  job=$(pgrep -xf 'sleep 1h')
  before=$(daemon_group /home/bob)
  over_ssh bob 'roost down; roost up --detach'
  [ "$(daemon_group /home/bob)" = "$before" ]
  [ "$(cat "$(group_of "$job")/memory.max")" = $((64 << 20)) ]
  [ "$(cat "$(group_of "$job")/../cpu.max")" = '100000 100000' ]
  kill "$job"
  passed 'a job keeps its limits through a restart'
}

check_root() {
  over_ssh root 'roost up --name root >up.log 2>&1' &
  wait_for test -e /root/.local/share/roost/daemon.pid
  wait_for over_ssh root 'sleep 3; roost status'
  exceed_memory root over_ssh root
  over_ssh root 'roost down'
  wait $!
  passed "memory is limited from root's shell"
}

# An older daemon has left this shell's group in threaded mode. The group has a limit, which the daemon must not escape.
check_threaded_group() (
  group=/sys/fs/cgroup/old.scope
  mkdir -p $group/roost-units
  echo 2G >$group/memory.max
  echo 0 >$group/cgroup.procs
  echo +pids >$group/cgroup.subtree_control
  grep -x 'domain invalid' $group/roost-units/cgroup.type
  roost up --detach
  roost run --memory-limit 200MiB -- cat /proc/self/cgroup | grep /old.scope/roost-units/
  grep 'to keep its limits' /root/.local/share/roost/daemon.log
  roost down
  passed 'a threaded group is repaired'
)

# The daemon starts from a shell whose group it may write to, as in root's login or a desktop terminal.
check_shared_group() (
  mkdir /sys/fs/cgroup/terminal
  echo 0 >/sys/fs/cgroup/terminal/cgroup.procs
  export ROOST_DATA=/tmp/terminal/data ROOST_CONFIG_DIR=/tmp/terminal/config
  roost up --detach
  roost run -- true
  roost run --memory-limit 200MiB -- true
  roost node offer --cores 1
  roost run -- true
  roost down
  passed 'jobs run in a group that is shared with a shell'
)

first_boot() {
  check_root
  check_threaded_group
  check_shared_group

  connect
  run_example
  exceed_memory alice in_terminal alice
  passed 'memory is limited from a terminal'
  restart_under_job
  exceed_memory bob in_terminal alice
  passed 'memory is limited from a login session'
  over_ssh bob 'roost down'
  in_terminal alice 'roost down'
  wait_for has_stopped "user@$(id -u bob)"
  passed 'nothing is left after the daemon has stopped'
}
