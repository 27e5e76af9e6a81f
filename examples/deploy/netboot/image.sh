#!/bin/sh
# Turns a fresh Debian system into the image. build.sh runs this inside that system, with this directory's files and the
# package in /tmp. It leaves what dnsmasq serves in /tmp/out.
set -eu
cd /tmp
dpkg --install roost.deb
useradd --system --create-home --home-dir /var/lib/roost roost
# Fleet profiles need this to install packages and services.
echo 'roost ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/roost
chmod 440 /etc/sudoers.d/roost
mkdir -p /etc/roost
echo 'ephemeral: true' >/etc/roost/config.yaml
install -m 755 join.sh /usr/local/sbin/roost-netboot

cat >/etc/systemd/system/roost-netboot.service <<'END'
[Unit]
Description=Join the grid
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/sbin/roost-netboot
Restart=on-failure
RestartSec=30
# The kernel shows errors on the screen and on the serial port.
StandardOutput=kmsg
SyslogLevel=err
[Install]
WantedBy=multi-user.target
END
cat >/etc/systemd/network/wired.network <<'END'
[Match]
Type=ether
Kind=!*
[Network]
DHCP=yes
[DHCPv4]
ClientIdentifier=mac
SendHostname=no
UseHostname=no
UseDomains=yes
END
mkdir -p /etc/systemd/system/systemd-networkd-wait-online.service.d
printf '[Service]\nExecStart=\nExecStart=/lib/systemd/systemd-networkd-wait-online --any\n' \
  >/etc/systemd/system/systemd-networkd-wait-online.service.d/any.conf
systemctl enable roost-netboot systemd-networkd
systemctl mask apt-daily.timer apt-daily-upgrade.timer
# With LOCAL, Linux never sets the hardware clock, which the installed system may keep in local time.
printf '0.0 0 0.0\n0\nLOCAL\n' >/etc/adjtime

# The kernel unpacks the image into its first mount, on which pivot_root fails, so jobs could not be isolated there.
cat >/init <<'END'
#!/bin/sh
set -e
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
cp /netboot/name /etc/hostname
printf '127.0.0.1 localhost\n127.0.1.1 %s\n' "$(cat /netboot/name)" >/etc/hosts
ln -sf /run/systemd/resolve/resolv.conf /etc/resolv.conf
mount --bind / /mnt
cd /mnt
mount --move . /
exec chroot . /sbin/init
END
chmod 755 /init

# Without these drivers, Linux sees no disk. The second list only saves memory.
cd /lib/modules/*/kernel
(cd drivers && rm -rf ata block md memstick message mmc mtd nvdimm nvme scsi target ufs usb/storage)
rm -rf sound drivers/bluetooth drivers/comedi drivers/gpu drivers/iio drivers/infiniband drivers/media drivers/net/wireless \
  drivers/staging fs/btrfs fs/ocfs2 fs/xfs net/bluetooth net/mac80211 net/wireless
depmod "$(ls /lib/modules)"

mkdir /tmp/out
cp /boot/vmlinuz-* /tmp/out/vmlinuz
cp -L /usr/lib/ipxe/undionly.kpxe /usr/lib/ipxe/snponly.efi /tmp/out
apt-get clean
: >/etc/machine-id
cd /
find . -xdev \( -path './tmp/*' -o -path './boot/*' -o -path './proc/*' -o -path './sys/*' -o -path './var/lib/apt/lists/*' \
  -o -path './usr/share/doc/*' -o -path './usr/share/locale/*' -o -path ./etc/resolv.conf \) -prune -o -print0 >/tmp/files
bash -o pipefail -c 'cpio --quiet --null --create --format=newc </tmp/files | zstd -q -3 -o /tmp/out/image'
