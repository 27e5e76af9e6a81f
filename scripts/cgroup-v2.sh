#!/bin/bash
# Runs the resource limit tests with all cgroup v2 controllers, for hosts whose kernel does not provide them. Boots
# a Debian kernel in QEMU with read-only access to the files of the host.
# Requires the packages qemu-system-x86, busybox-static and cpio.
#
# Usage: scripts/cgroup-v2.sh [VITEST ARGUMENTS]
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# -gt 0 ] || set -- test/aem/execution/cgroup test/aem/execution/limits.system.test.ts --testNamePattern v2

# Kernel modules, in dependency order.
MODULES='virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci netfs fscache 9pnet 9pnet_virtio 9p overlay'

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
(
  cd "$dir"
  apt-get download -qq "$(apt-cache depends linux-image-amd64 | awk '/Depends/ { print $2; exit }')" 2>/dev/null
  dpkg --extract ./*.deb kernel
)
mkdir -p "$dir"/first/{bin,lower,upper,root}
cp "$(command -v busybox)" "$dir/first"
for module in $MODULES; do find "$dir/kernel" -name "$module.ko*" -exec cp {} "$dir/first/$module" \;; done

cat >"$dir/first/init" <<END
#!/busybox sh
/busybox --install -s /bin
for module in $MODULES; do [ ! -e /\$module ] || insmod /\$module; done
mount -t 9p -o trans=virtio,ro,cache=loose,msize=512000 host /lower
mount -t tmpfs none /upper
mkdir /upper/files /upper/work
mount -t overlay -o lowerdir=/lower,upperdir=/upper/files,workdir=/upper/work none /root
cp /busybox /tests /root
exec switch_root /root /bin/bash /tests
END
cat >"$dir/first/tests" <<END
mount -t proc none /proc
mount -t sysfs none /sys
mount -t devtmpfs none /dev
mount -t tmpfs none /tmp
mount -t cgroup2 none /sys/fs/cgroup
ln -s /proc/self/fd /dev/fd
/busybox ip link set lo up
cd $(printf %q "$PWD")
export PATH=\$PWD/node_modules/.bin:/usr/sbin:/usr/bin NO_COLOR=1 CI=1
vitest run $(printf '%q ' "$@")
echo "exit status \$?"
/busybox poweroff -f
END
chmod +x "$dir/first/init"
(cd "$dir/first" && find . | cpio --quiet --create --format newc) >"$dir/initrd"

qemu-system-x86_64 -accel tcg -cpu max -m 2G -nographic -no-reboot -nic none -kernel "$dir"/kernel/boot/vmlinuz-* -initrd "$dir/initrd" \
  -append 'console=ttyS0 quiet panic=-1 mitigations=off' \
  -virtfs local,path=/,mount_tag=host,readonly=on,security_model=none,multidevs=remap </dev/null | tee "$dir/output"
grep -q '^exit status 0' "$dir/output"
