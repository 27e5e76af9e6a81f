# shellcheck shell=bash
# A workstation with NetworkManager, needrestart and a container bridge. The account `owner` lends it through a system
# service. The account `friend` is another member, with a user service, and submits a job that must get through a
# library update, a reboot and a suspend.
libraries=/usr/lib/x86_64-linux-gnu

by() { user=$1 as "$2"; }
job_pid() { pgrep -xf 'sleep 1h'; }
daemon_pid() { cat "/home/$1/.local/share/roost/daemon.pid"; }
is_blocking_suspend() { systemd-inhibit --list --mode=block | grep 'roost .*Running jobs'; }
reach_container() { perl -MIO::Socket::INET -e 'IO::Socket::INET->new("172.17.0.2:5432") or exit 1'; }

# A run is expensive, so it continues after a failed step, and fails at the end of the second boot.
step() {
  local status
  set +e
  (
    set -e
    "$2"
  )
  status=$?
  set -e
  if [ "$status" = 0 ]; then echo "passed: $1 (after $SECONDS s)"; else echo "failed: $1" | tee -a failures; fi
}

connect_cable() {
  nmcli connection add type ethernet con-name cable ipv4.method manual ipv4.addresses 192.0.2.1/24 ipv6.method disabled
  nmcli connection up cable
}

# Imitates a container on Docker's default bridge, with a port that is not published.
start_container() {
  ip link add docker0 type bridge
  ip address add 172.17.0.1/16 dev docker0
  ip netns add database
  ip link add veth0 type veth peer name eth0 netns database
  ip link set veth0 master docker0 up
  ip link set docker0 up
  ip -n database address add 172.17.0.2/16 dev eth0
  ip -n database link set eth0 up
  # shellcheck disable=SC2016
  systemd-run --unit database ip netns exec database \
    perl -MIO::Socket::INET -e 'my $s = IO::Socket::INET->new(LocalPort => 5432, Listen => 5); 1 while $s->accept'
  wait_for reach_container
}

form_grid() {
  by friend 'roost up --boot --name friend --port 7001 && roost invite' | tee invitation
  grep ', and starts at boot;' invitation
  by owner "roost join $(grep -o -m1 'roost1-[^ ]*' invitation) --name owner --port 7002 --availability sometimes" | tee joined
  grep 'no service starts the daemon after a reboot' joined
  by owner 'sudo roost service install'
}

# The job sleeps for another time if it reaches the container.
start_job() {
  cp "$libraries/libz.so.1" "$libraries/libsolver.so"
  cat >/home/friend/job.yaml <<END
where: Name == "owner"
run: |
  if perl -MIO::Socket::INET -e 'IO::Socket::INET->new(PeerAddr => "172.17.0.2:5432", Timeout => 5) or exit 1'
  then exec sleep 2h; fi
  export LD_PRELOAD=$libraries/libsolver.so
  exec sleep 1h
END
  by friend 'roost submit job.yaml'
  wait_for pgrep -xf 'sleep [12]h'
  grep /roost-jobs.service/ "/proc/$(job_pid)/cgroup"
}

# Replaces a library of the job and one of the daemon as dpkg does, and runs needrestart as unattended upgrades do.
update_libraries() {
  local job daemon library
  job=$(job_pid)
  daemon=$(daemon_pid owner)
  for library in "$libraries/libsolver.so" "$(realpath "$libraries/libstdc++.so.6")"; do
    cp "$library" "$library.new"
    mv "$library.new" "$library"
  done
  needrestart -l -r a -u NeedRestart::UI::stdio 2>&1 | tee restarts
  sed -n '/being deferred/,$p' restarts | grep roost-jobs.service
  wait_for systemctl is-active roost
  [ "$(daemon_pid owner)" != "$daemon" ]
  [ "$(job_pid)" = "$job" ]
}

stay_awake() {
  if is_blocking_suspend; then return 1; fi
  by owner 'roost service setup --stay-awake --yes'
  wait_for is_blocking_suspend
}

first_boot() {
  mkdir /etc/roost
  echo '{software: [], plugins: {aem: {cores: 2}, xfs: false, monitor: false, fleet: false, shared: false}}' >/etc/roost/config.yaml
  for name in owner friend; do useradd --create-home --shell /bin/bash "$name"; done
  echo 'owner ALL=NOPASSWD: ALL' >/etc/sudoers.d/owner
  : >failures
  step 'NetworkManager connects a cable' connect_cable
  step 'the owner reaches a container' start_container
  step 'up and join say whether the daemon starts at boot' form_grid
  step "another member's job runs, and does not reach the container" start_job
  step 'the job survives a library update' update_libraries
  step 'the daemon blocks suspend once its owner asks for that' stay_awake
}

# No user has logged in, which would start a user service even without lingering.
lend_again() {
  wait_for systemctl is-active roost
  wait_for job_pid || wait_for job_pid
  wait_for is_blocking_suspend
}

has_woken() { [ "$(cat /sys/power/suspend_stats/success)" = 1 ] && [ "$(nmcli -g GENERAL.STATE connection show cable)" = activated ]; }

# Suspends to RAM, against the lock. run.sh wakes the guest. Two scripts around the hook see whether it has waited.
suspend_machine() {
  local job order
  job=$(job_pid)
  mkdir -p /etc/NetworkManager/dispatcher.d/pre-down.d
  for order in 40 60; do
    printf '#!/bin/sh\ngrep -c @roost-lock- /proc/net/unix >/run/locks-%s\ntrue\n' $order |
      install /dev/stdin "/etc/NetworkManager/dispatcher.d/pre-down.d/$order-probe"
  done
  echo deep >/sys/power/mem_sleep
  systemctl suspend --check-inhibitors=no
  wait_for has_woken
  dmesg | grep 'PM: '
  [ "$(job_pid)" = "$job" ]
  by friend "timeout 300 roost run --where 'Name == \"owner\"' -- echo awake" | grep awake
}

check_hook() {
  echo "daemons that were not ready before the hook: $(cat /run/locks-40), and after it: $(cat /run/locks-60)"
  [ "$(cat /run/locks-40)" -gt 0 ]
  [ "$(cat /run/locks-60)" = 0 ]
}

remove_everything() {
  by friend 'roost uninstall --yes'
  [ ! -e /var/lib/systemd/linger/friend ]
  rm /etc/roost/config.yaml
  dpkg --purge roost
  find /etc /usr/bin /usr/lib/NetworkManager /home/*/.config/systemd -name '*roost*' | tee leftovers
  pgrep -af 'roost.js|sleep 1h' | tee -a leftovers
  [ ! -s leftovers ]
  ls /home/{owner,friend}/.local/share/roost/node.key
}

second_boot() {
  step 'the machine lends again after a reboot' lend_again
  step 'the job survives a suspend, and the machine takes another' suspend_machine
  step 'NetworkManager keeps the network until the daemons are ready' check_hook
  step 'uninstalling leaves only the data' remove_everything
  cat failures
  [ ! -s failures ]
}
