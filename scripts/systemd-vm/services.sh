# Crashes, hangs, an upgrade and a reboot. The account `desk` has a user service, and `server` a system service.

pid() { cat "/home/$user/.local/share/roost/daemon.pid"; }
has_restarted() { [ "$(pid)" != "$1" ] && as "$ctl is-active roost"; }
has_started() { [ "$(wc -l <"/home/$user/starts")" = "$1" ]; }

# Prints the first block of commands after a heading in the installed manual.
documented() { sed -n "/^#* $2/,/^\`\`\`$/p" "/usr/share/doc/roost/docs/$1" | sed '1,/^```sh/d; $d'; }

# Checks that the job's first process still runs, under its memory limit.
check_job() {
  has_started 1
  group=$(cut -d: -f3 "/proc/$(cat "/home/$user/starts")/cgroup")
  [[ $group = */roost-jobs.service/* ]]
  [ "$(cat "/sys/fs/cgroup$group/memory.max")" = $((64 << 20)) ]
}

# Runs a command after which the daemon must come back, with its job.
survive() {
  local old=$(pid) from=$SECONDS
  "$@"
  wait_for has_restarted "$old"
  echo "$user: back $((SECONDS - from)) s after: $*"
  [ $((SECONDS - from)) -lt 60 ]
  check_job
}

submit() {
  echo "{run: 'echo \$\$ >>/home/$user/starts; exec sleep 1h', limits: {memory: 64MiB}}" >job.yaml
  as roost submit /srv/test/job.yaml
  wait_for has_started 1
  check_job
}

first_boot() {
  mkdir /etc/roost
  echo '{software: [], plugins: {xfs: false, monitor: false}}' >/etc/roost/config.yaml
  for user in desk server; do useradd --create-home --shell /bin/bash "$user"; done
  echo 'server ALL=NOPASSWD: ALL' >/etc/sudoers.d/server

  user=server ctl='sudo systemctl'
  as 'roost up --detach --name server --port 7002; sudo roost service install'
  submit
  survive kill -STOP "$(pid)"
  systemctl set-property roost.slice MemoryMax=1G
  # This runs the package's scripts as an upgrade does.
  survive dpkg-reconfigure roost
  as "echo 'labels: {Site: lyon}' >.config/roost/config.yaml; $ctl reload roost"
  wait_for grep reloaded /home/server/.local/share/roost/daemon.log
  as "roost find 'Memory == 1GiB && Site == \"lyon\"' | grep server; roost doctor"

  user=desk ctl='systemctl --user'
  as "roost up --detach --name desk --port 7001; $(documented install.md 'Run as a service')"
  submit
  survive kill -KILL "$(pid)"
  survive as 'roost down; roost up --detach'
  user=server check_job
}

second_boot() {
  for user in server desk; do
    # Logging in would start a user service even without lingering.
    wait_for has_started 2
    echo "$user: the job was retried after the reboot"
  done
  as roost service uninstall
  dpkg --purge roost
  [ -z "$(find /etc/systemd /home/*/.config/systemd -name 'roost*.service'; pgrep -f 'roost.js|sleep 1h' || true)" ]
  ls /home/{desk,server}/.local/share/roost/node.key
}
