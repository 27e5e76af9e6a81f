#!/bin/bash
# Prepares a network boot that makes PCs join your grid without touching their disks. It starts no server.
# Run it as a member who may invite, on Debian with the packages mmdebstrap, uidmap, cpio and openssl.
set -euo pipefail
export LC_ALL=C
umask 022
here=$(dirname "$(realpath "$0")")

usage() {
  cat <<'END'
usage: build.sh --interface NAME --subnet ADDRESS --macs FILE [--package FILE] [--include PACKAGES] [--ttl TIME] DIRECTORY

  --interface NAME     the boot server's interface on the PCs' network
  --subnet ADDRESS     that network's address, such as 192.0.2.0; its own DHCP server keeps giving out the addresses
  --macs FILE          one PC on each line: its MAC address and, optionally, its name
  --package FILE       roost's Debian package for amd64; without it, the image of the last run is kept
  --include PACKAGES   further Debian packages for the image, separated by commas
  --ttl TIME           how long the PCs can boot before you must run this again (default and maximum: 30d)
END
}

fail() {
  printf 'build.sh: %s\n' "$1" >&2
  [ $# -lt 2 ] || printf '%s\n' "$2" >&2
  exit 1
}

read_arguments() {
  interface='' subnet='' list='' package='' include='' ttl=30d out=''
  while [ $# -gt 0 ]; do
    case $1 in
      -h | --help) usage && exit ;;
      --interface | --subnet | --macs | --package | --include | --ttl) [ -n "${2-}" ] || fail "$1 needs a value" ;;&
      --interface) interface=$2 ;;
      --subnet) subnet=$2 ;;
      --macs) list=$2 ;;
      --package) package=$2 ;;
      --include) include=$2 ;;
      --ttl) ttl=$2 ;;
      -*) fail "unknown option $1" "$(usage)" ;;
      *)
        [ -z "$out" ] || fail "expected one directory, got $out and $1"
        out=$(realpath -m -- "$1") && shift && continue
        ;;
    esac
    shift 2
  done
  [[ $interface && $subnet && $list && $out ]] || fail 'give --interface, --subnet, --macs and a directory' "$(usage)"
}

check_arguments() {
  local byte='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])' tool
  # These three become part of dnsmasq's configuration, where `*`, `,` and `#` have a meaning.
  [[ $interface =~ ^[[:alnum:]_.-]{1,15}$ ]] || fail "--interface: expected one name such as eth1, got \"$interface\""
  [[ $subnet =~ ^($byte\.){3}$byte$ ]] || fail "--subnet: expected an address such as 192.0.2.0, got \"$subnet\""
  [[ $out =~ ^[[:alnum:]_./+@-]+$ ]] || fail "dnsmasq cannot serve \"$out\"" 'choose a path of letters, digits and _./+@-'
  [[ $include =~ ^[a-z0-9+.,-]*$ ]] || fail "--include: expected names such as python3,gcc, got \"$include\""
  [[ -r $list && ! -d $list ]] || fail "--macs: cannot read $list"
  for tool in roost cpio openssl flock ${package:+mmdebstrap}; do
    command -v "$tool" >/dev/null || fail "$tool is not installed"
  done
  [[ ! -e $out || -e $out/lock || -z $(ls -A "$out") ]] || fail "$out holds other files" 'name a new or empty directory'
  if [ -n "$package" ]; then
    [ "$(dpkg-deb --field "$package" Package Architecture)" = $'Package: roost\nArchitecture: amd64' ] ||
      fail "--package: $package is not roost's Debian package for amd64"
  else
    [ -z "$include" ] || fail '--include needs --package, because it changes the image'
    [ -e "$out/current/tftp/image" ] || fail "$out has no image yet" 'build one with --package FILE'
  fi
}

# Fills `macs` and `names`. Accepts what editors and spreadsheets save, and reports every line that it cannot use.
read_list() {
  local text line mac name rest problem number=0 problems=() pair='[0-9a-f]{2}'
  local -A line_of=()
  macs=() names=()
  case $(head -c 2 -- "$list" | od -An -tx1) in
    ' ff fe' | ' fe ff') text=$(iconv -f UTF-16 -t UTF-8 <"$list") ;;
    *) text=$(cat -- "$list") ;;
  esac
  text=${text//$'\xef\xbb\xbf'/} && text=${text//$'\r\n'/$'\n'}
  while IFS= read -r line; do
    number=$((number + 1)) problem=''
    line=${line%%#*}
    read -r mac name rest <<<"${line//[,;\"]/ }"
    [ -n "$mac" ] || continue
    mac=${mac,,}
    if [[ $mac =~ ^($pair([:-]$pair){5}|($pair$pair\.){2}$pair$pair|($pair){6})$ ]]; then
      mac=${mac//[:.-]/} && name=${name:-pc-$mac}
      if ((16#${mac:0:2} & 1 || 16#$mac == 0)); then problem='no network card has this address'
      elif [[ $rest || ${name,,} =~ ^$pair(-$pair){5}$ || ! $name =~ ^[[:alnum:]]([[:alnum:]-]{0,61}[[:alnum:]])?$ ]]; then
        problem='expected one name of letters, digits and dashes after the address'
      elif [ -n "${line_of[mac $mac]-}" ]; then problem="line ${line_of[mac $mac]} has the same address"
      elif [ -n "${line_of[name ${name,,}]-}" ]; then problem="line ${line_of[name ${name,,}]} has the same name"
      else line_of[mac $mac]=$number line_of[name ${name,,}]=$number
      fi
    else
      problem='expected a MAC address such as 52:54:00:12:34:56'
    fi
    [ -z "$problem" ] || problems+=("$list:$number: $problem: ${line//[^[:print:]]/?}")
    macs+=("${mac:0:2}-${mac:2:2}-${mac:4:2}-${mac:6:2}-${mac:8:2}-${mac:10:2}") names+=("$name")
  done <<<"${text//$'\r'/$'\n'}"
  [ ${#problems[@]} = 0 ] || fail 'correct these lines, or put a # before them' "$(printf '%s\n' "${problems[@]}")"
  [ ${#macs[@]} -gt 0 ] || fail "$list lists no MAC address"
}

# Deletes all builds but the current one, and the directory too if this run made it in vain.
clean_up() {
  local build
  for build in "$out"/build-*; do
    [ "$build" -ef "$out/current" ] || rm -rf --one-file-system "$build"
  done
  [ -e "$out/current" ] || rm -f "$out/lock"
  [[ -e $out/current || -z $is_new ]] || rmdir "$out"
}

build_image() {
  local packages=linux-image-amd64,tiny-initramfs,ipxe,cpio,zstd,kmod,udev,dbus,sudo,procps,ca-certificates
  packages+=,systemd-sysv,systemd-resolved,systemd-timesyncd,bubblewrap,fuse3,iproute2,perl
  mkdir "$new/input"
  cp -- "$package" "$new/input/roost.deb"
  cp "$here/image.sh" "$here/join.sh" "$new/input"
  # shellcheck disable=SC2016 # mmdebstrap sets $1
  mmdebstrap --variant=apt --format=null --components=main,non-free-firmware --include="$packages${include:+,$include}" \
    --customize-hook="copy-in $new/input/roost.deb $new/input/image.sh $new/input/join.sh /tmp" \
    --customize-hook='chroot "$1" sh /tmp/image.sh' --customize-hook="sync-out /tmp/out $new/tftp" \
    bookworm /dev/null </dev/null >&2 || fail 'the image could not be built, so nothing has changed' 'the messages above say why'
  rm -r "$new/input"
}

# Gives each PC a small archive that the kernel unpacks with the image. A PC that leaves the list keeps its key for later.
write_machines() {
  local index mac own=$new/private/netboot
  mkdir -m 700 "$new/private" "$own" "$new/keys"
  [ ! -e "$out/current" ] || cp -a "$out/current/keys/." "$new/keys"
  roost invite --role node --uses ${#macs[@]} --ttl "$ttl" --label NetworkBoot=true --json >"$new/private/reply" ||
    fail 'no ticket was issued, so nothing has changed' \
      'give --ttl a time of at most 30d, such as 7d, and run this as a member of the grid, with the daemon running'
  grep -o 'roost1-[[:alnum:]_-]*' "$new/private/reply" | sed -n 1p >"$own/ticket"
  sed -n 's/.*"id": *"\([0-9a-f]*\)".*/\1/p' "$new/private/reply" >"$new/ticket-id"
  for index in "${!macs[@]}"; do
    mac=${macs[index]}
    [ -e "$new/keys/$mac" ] || openssl genpkey -algorithm ed25519 -out "$new/keys/$mac"
    cp "$new/keys/$mac" "$own/node.key"
    echo "${names[index]}" >"$own/name"
    (cd "$new/private" && find netboot | cpio --quiet --create --format=newc --owner=0:0) >"$new/tftp/$mac"
  done
  rm -r "$new/private"
}

write_configuration() {
  # The PC's archive comes first, because an uncompressed one must start at a multiple of 4 bytes.
  cat >"$new/tftp/boot.ipxe" <<'END'
#!ipxe
kernel vmlinuz initrd=machine initrd=image console=ttyS0 console=tty0 quiet panic=30 || exit
initrd --name machine ${netX/mac:hexhyp} || exit
initrd image || exit
boot || exit
END
  cat >"$new/dnsmasq.conf" <<END
# Written by roost's build.sh. It serves no DNS and gives out no addresses.
port=0
interface=$interface
except-interface=lo
bind-interfaces
leasefile-ro
dhcp-range=$subnet,proxy
dhcp-ignore=tag:!listed
enable-tftp
tftp-root=$out/current/tftp
tftp-max=$((${#macs[@]} + 50))
# The firmware loads iPXE, which asks again and gets the script.
dhcp-userclass=set:ipxe,iPXE
pxe-prompt=roost,0
pxe-service=tag:!ipxe,x86PC,roost,undionly.kpxe
pxe-service=tag:!ipxe,X86-64_EFI,roost,snponly.efi
pxe-service=tag:!ipxe,BC_EFI,roost,snponly.efi
pxe-service=tag:ipxe,x86PC,roost,boot.ipxe
pxe-service=tag:ipxe,X86-64_EFI,roost,boot.ipxe
pxe-service=tag:ipxe,BC_EFI,roost,boot.ipxe
$(printf 'dhcp-mac=set:listed,%s\n' "${macs[@]//-/:}")
END
}

read_arguments "$@"
check_arguments
read_list

is_new=''
[ -e "$out" ] || is_new=yes
mkdir -p "$out"
exec 9>>"$out/lock"
flock --nonblock 9 || fail "another run is writing to $out" 'wait for it to end'
trap clean_up EXIT
new=$(mktemp -d "$out/build-XXXXXX")
mkdir "$new/tftp"
if [ -n "$package" ]; then build_image; else ln "$out"/current/tftp/{vmlinuz,image,undionly.kpxe,snponly.efi} "$new/tftp"; fi
write_machines
write_configuration
chmod -R a+rX "$new/tftp"
chmod 755 "$new"

# One rename replaces everything.
old_ticket=$(cat "$out/current/ticket-id" 2>/dev/null || true)
ln -s "${new##*/}" "$new/current"
sync --file-system "$new"
mv -T "$new/current" "$out/current"
cat <<END
${#macs[@]} listed; they can boot for $ttl. Anyone who reaches the server through $interface can read their ticket and keys.
Start the server, or restart it if the list has changed:
  sudo dnsmasq --conf-file=$out/current/dnsmasq.conf
END
[ -z "$old_ticket" ] || roost vo tickets cancel "$old_ticket" >&2 ||
  fail 'the new files are in place, but the previous ticket was not cancelled' "run \`roost vo tickets cancel $old_ticket\`"
