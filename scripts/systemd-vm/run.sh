#!/bin/bash
# Tests the Debian package and its services under a real systemd, in a QEMU guest without a network.
# Run `npm run package` first. Needs root, on Debian, with the packages qemu-system-x86 and mmdebstrap.
#
# Usage: [SCENARIO=services|workstation|stock-linux|desktop] [PACKAGES=DIR] [FILES=DIR] scripts/systemd-vm/run.sh [DIRECTORY]
# The guest's base system is kept in DIRECTORY for later runs (default: .cache/systemd-vm).
# PACKAGES holds the package (default: dist/packages). The scenario sees FILES as `files`.
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=${1:-.cache/systemd-vm}
root=$dir/root
extras=linux-image-cloud-amd64
machine=(-nic none)
ending=poweroff
if [ "${SCENARIO-}" = desktop ]; then
  root=$dir/root-desktop
  extras=linux-image-amd64,network-manager,needrestart,iproute2
  # NetworkManager disconnects only hardware before a suspend. This card's hub leads nowhere.
  machine=(-netdev 'hubport,id=cable,hubid=0' -device 'e1000,netdev=cable,romfile=' -vga none -initrd "$root/boot/test-initrd")
  machine+=(-monitor "pipe:$dir/monitor")
  ending=reboot
fi

if [ ! -d "$root" ]; then
  rm -rf "$root.new"
  mkdir -p "$dir"
  mmdebstrap --variant=apt --include=systemd-sysv,udev,libpam-systemd,dbus-user-session,polkitd,sudo,procps,perl,bubblewrap,fuse3 \
    --include="$extras,tiny-initramfs" bookworm "$root.new"
  mv "$root.new" "$root"
fi

rm -rf "$root/srv/test"
mkdir -p "$root/srv/test"
[ -z "${FILES:-}" ] || cp -rH "$FILES" "$root/srv/test/files"
cp scripts/systemd-vm/guest.sh "$root/srv/test"
cp "scripts/systemd-vm/${SCENARIO:-services}.sh" "$root/srv/test/scenario.sh"
dpkg --root "$root" --install "${PACKAGES:-dist/packages}"/*.deb
echo localhost >"$root/etc/hostname"
echo '127.0.0.1 localhost' >"$root/etc/hosts"
cat >"$root/etc/systemd/system/test.service" <<END
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=$ending
FailureAction=poweroff
[Service]
User=root
ExecStart=/bin/bash /srv/test/guest.sh
StandardOutput=tty
END

trap 'jobs -p | xargs -r kill; rm -f "$dir/disk" "$dir"/monitor.{in,out}' EXIT
if [ "${SCENARIO-}" = desktop ]; then
  # The ordinary kernel has its drivers in modules.
  chroot "$root" mktirfs -o /boot/test-initrd -m no -M no --include-modules=nvme,crc32c_generic,ext4 "$(ls "$root/lib/modules")"
  # Wakes the guest within 20 s of a suspend. At other times, the command has no effect.
  rm -f "$dir"/monitor.{in,out}
  mkfifo "$dir/monitor.in"
  : >"$dir/monitor.out"
  while sleep 20; do echo system_wakeup; done 1<>"$dir/monitor.in" 2>&- &
fi
mke2fs -q -F -t ext4 -d "$root" "$dir/disk" 6G
# With -icount, the guest's clock follows its instructions, so slow emulation trips neither the watchdog nor a lease.
for boot in first second; do
  grep -q "^${boot}_boot()" "$root/srv/test/scenario.sh" || continue
  qemu-system-x86_64 -accel tcg -icount shift=0,sleep=off -cpu Nehalem -m 3G -nographic -no-reboot "${machine[@]}" -kernel "$root"/boot/vmlinuz-* \
    -drive "file=$dir/disk,format=raw,if=none,id=disk,cache=unsafe" -device nvme,drive=disk,serial=1 \
    -append "root=/dev/nvme0n1 rw rootwait console=ttyS0 quiet mitigations=off panic=-1 systemd.unit=test.service systemd.mask=getty.target systemd.setenv=BOOT=$boot" \
    </dev/null | tee "$dir/output"
  grep -q "^passed the $boot boot" "$dir/output"
done
