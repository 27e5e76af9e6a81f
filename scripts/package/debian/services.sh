# Prints the names of the system services that `roost service install` has created for this package.
services() {
  for file in /etc/systemd/system/roost*.service; do
    if grep -qs '^# roost-service/' "$file" && grep -qE '^ExecStart=(/bin/sh )?"/usr/lib/roost/roost"' "$file"; then
      basename "$file" .service
    fi
  done
}

# Prints the paths of the AppArmor profiles for this package's Node.js.
profiles() {
  grep -ls '^profile roost[-0-9a-f]* "/usr/lib/roost/' /etc/apparmor.d/roost* || true
}
