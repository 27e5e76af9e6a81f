# An ordinary user mounts a volume and runs jobs in it. A rollout then installs a package and a unit, and reboots.
user=desk

check_mounts() {
  as 'roost fs mk home; mkdir grid; roost fs mount home ~/grid; cp -a /etc/skel grid; diff -r /etc/skel grid/skel'
  as 'cd grid; roost run "pwd >where"; grep -x /home/desk/grid where'
  as 'roost fs unmount ~/grid; roost run --isolate --mount home:/=/data "cat /data/where" | grep -x /home/desk/grid'
}

write_profile() {
  mkdir -p greeter/{DEBIAN,usr/lib/systemd/system} profiles
  printf 'Package: greeter\nVersion: 1.0\nArchitecture: all\nMaintainer: test\nDescription: test\n' >greeter/DEBIAN/control
  printf '[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n' >greeter/usr/lib/systemd/system/greeter.service
  dpkg-deb --build greeter
  cat >profiles/grid.yaml <<END
packages:
  greeter: { from: home:/greeter.deb, sha256: $(sha256sum greeter.deb | cut -c-64) }
files:
  /etc/greeter.conf: { content: hello, mode: 0600 }
services:
  greeter: { enabled: true, watch: [/etc/greeter.conf] }
settings: { plugins: { aem: { keep: 7d } } } # Restarts the daemon.
END
}

first_boot() {
  mkdir /etc/roost
  # The guest must report before it goes down, so the reboot is only requested here.
  echo '{software: [], plugins: {monitor: false, fleet: {reboot: touch ~/reboot}}}' >/etc/roost/config.yaml
  useradd --create-home --shell /bin/bash desk
  echo 'desk ALL=NOPASSWD: ALL' >/etc/sudoers.d/desk
  as 'roost up --detach --name desk; sudo roost service install'
  check_mounts

  write_profile
  as 'roost fs put /srv/test/greeter.deb home:/; roost fleet enroll --yes; roost fleet apply /srv/test/profiles; roost fleet rollout'
  systemctl is-active greeter
  [ "$(stat -c %U:%a /etc/greeter.conf)" = root:600 ]
  systemctl stop greeter
  as 'roost fleet verify | grep "greeter: not running"; roost fleet rollout --action reboot --allow-outage --detach'
  wait_for test -e /home/desk/reboot
}

second_boot() {
  wait_for systemctl is-active roost
  as 'roost fleet rollout status --watch; roost fleet verify; roost run --where "member(\"greeter/1.0\", Software)" -- true'
}
