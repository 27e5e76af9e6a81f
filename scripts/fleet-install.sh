#!/bin/bash
# Adds two machines with `roost fleet bootstrap`, and upgrades roost on them with a rollout. One is set up by root from
# the Debian package and uses sudo; the other by an ordinary user from the tarball. Everything happens on a
# copy-on-write view of this machine with its own network and processes.
# Usage, as root on Debian with sudo, curl and python3: scripts/fleet-install.sh [DIRECTORY OF `npm run package`]
set -euo pipefail
packages=$(realpath "${1:-dist/packages}")
if [ $$ != 1 ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME="$work" \
    unshare --mount --net --pid --mount-proc --kill-child "$(realpath "$0")" "$packages"
  exit
fi

cd
umask 022
chmod 755 .
for dir in usr etc var; do
  mkdir -p layers/$dir{,.work}
  mount -t overlay -o "lowerdir=/$dir,upperdir=$PWD/layers/$dir,workdir=$PWD/layers/$dir.work" none /$dir
done
mount -t tmpfs none /run
rm -rf /etc/roost /etc/apt/sources.list* /var/lib/apt/lists/* /var/lib/man-db/auto-update
ip link set lo up
mkdir -m 1777 tmp
export TMPDIR=$PWD/tmp ROOST_PORT=0 ROOST_LISTEN=127.0.0.1 ROOST_SOFTWARE=sh
useradd --create-home --home-dir "$PWD/alice" alice
python3 -m http.server --bind 127.0.0.1 --directory "$packages" 8000 2>/dev/null &

step() { printf '\n== %s\n' "$*"; }
sum() { sha256sum <"$1" | cut -c-64; }
admin() { ~/admin/bin/roost "$@"; }
bootstrap() { admin fleet bootstrap --package "http://127.0.0.1:8000/${1##*/}" --sha256 "$(sum "$1")"; }
verified() { for _ in {1..30}; do admin fleet verify --where "$1" && return; sleep 3; done; return 1; }
trap 'admin fleet actions --all' ERR

step 'create a grid'
mkdir -p admin profiles/machines
tar -xf "$packages"/*.tar.gz -C admin --strip-components=1
admin up --detach --name admin

step 'root bootstraps from the Debian package, twice'
bootstrap "$packages"/*.deb >join.sh
ROOST_NAME=system sh <join.sh
ROOST_NAME=system sh <join.sh
echo 'files: { ~/hello: { content: hello } }' >profiles/grid.yaml
admin fleet apply profiles
admin fleet rollout --allow-outage

step 'an ordinary user bootstraps from the tarball, and catches up'
# Hide the installed package from alice, or the script would use it.
chmod o-x /usr/lib/roost
chgrp roost /usr/lib/roost
bootstrap "$packages"/*.tar.gz | ROOST_NAME=home runuser -u alice sh
verified 'Name == "home"'
grep hello alice/hello

step 'upgrade both from a volume'
dpkg-deb --raw-extract "$packages"/*.deb next
sed -i 's/^Version:.*/Version: 99.0.0/' next/DEBIAN/control
sed -i 's/"version": ".*"/"version": "99.0.0"/' next/usr/lib/roost/package.json
dpkg-deb -Zzstd -z1 --build next next.deb
tar -I 'zstd -1' -cf next.tar.zst -C next usr
admin fs mk apps --copies 1
admin fs put next.deb next.tar.zst apps:/
(umask 077; echo original >/etc/fleet-demo)
echo "packages: { roost: { from: 'apps:/next.tar.zst', sha256: $(sum next.tar.zst) } }" >profiles/machines/home.yaml
echo "packages: { roost: { from: 'apps:/next.deb', sha256: $(sum next.deb) } }
files: { /etc/fleet-demo: { content: managed, owner: alice } }" >profiles/machines/system.yaml
admin fleet apply profiles
admin fleet rollout --allow-outage
verified Enrolled
runuser -u roost -- roost status --json | grep -o '"version": *"99.0.0"'
runuser -u alice -- alice/.local/bin/roost status --json | grep -o '"version": *"99.0.0"'
[ "$(stat -c '%U %a' /etc/fleet-demo) $(cat /etc/fleet-demo)" = 'alice 600 managed' ]
admin run --where 'Name == "home"' -- echo a job runs

step 'roll back a system file'
admin fleet rollback 1
admin fleet rollout --allow-outage
[ "$(stat -c '%U %a' /etc/fleet-demo) $(cat /etc/fleet-demo)" = 'root 600 original' ]

step 'a daemon without sudo says what it needs'
echo 'packages: { fleet-demo: present }' >profiles/machines/home.yaml
admin fleet apply profiles
{ admin fleet rollout --allow-outage --where 'Name == "home"' 2>&1 || true; } | grep 'needs root'
step passed
