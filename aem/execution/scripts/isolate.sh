# Builds a unit's file system view, as the first process in new namespaces. Any failure stops the unit before its
# command runs.
#
# Arguments: mount point for the view, sandbox, directory for /tmp, socket directory, peers directory, image root,
# environment (these four may be empty), system directories and links (`path target`), one per line; then the steps from
# `containerSteps`, `--`, and the command. The steps run inside the view, so no name in an image can lead out of it.
#
# A bind mount cannot be made read-only recursively, so each mount is remounted in turn. mountinfo escapes spaces and
# backslashes in octal, which printf decodes; the appended slash protects a trailing newline.

set -e
root=$1 work=$2 tmp=$3 socket=$4 peers=$5 image=$6 environment=$7
shift 7
directories=$1 links=$2
shift 2
umask 022
# An ordinary user's PATH may lack pivot_root.
PATH=$PATH:/usr/sbin:/sbin
mount --make-rprivate /
mount -t tmpfs -o mode=755,size=1m tmpfs "$root"
bind() {
  if [ -d "$1" ]; then
    mkdir -p "$root$2"
  elif [ ! -e "$root$2" ]; then
    mkdir -p "$root${2%/*}"
    true >"$root$2"
  fi
  mount --rbind "$1" "$root$2"
}
while read -r directory; do
  bind "$directory" "$directory"
done <<END
$directories
END
# The steps from `hostSteps` come first. Devices are mounted later, because the loop below would disable them.
while [ "$1" = host ]; do
  bind "$2" "$3"
  shift 3
done
[ -z "$image" ] || bind "$image" /image
# Makes the mounts at and below a path of the view read-only.
protect() {
  while read -r _ _ _ _ point _; do
    case $point in
      *\\*)
        format=$(printf '%s/' "$point" | sed 's/%/%%/g')
        point=$(printf "$format")
        point=${point%/}
        ;;
    esac
    case ${point%/}/ in
      "$root"/) ;;
      "$root$1"/*) mount -o remount,bind,ro,nosuid,nodev "$point" ;;
    esac
  done </proc/self/mountinfo
}
protect ''
while [ "$1" = hide ]; do
  mount -t tmpfs -o mode=755,size=4k,nr_inodes=1k tmpfs "$root$3"
  shift 3
done
while read -r link target; do
  [ -z "$link" ] || ln -s "$target" "$root$link"
done <<END
$links
END
mkdir -p "$root/dev" "$root/proc" "$root/var"
for device in null zero full random urandom tty; do
  true >"$root/dev/$device"
  mount --bind "/dev/$device" "$root/dev/$device"
done
while [ "$1" = device ]; do
  bind "$2" "$3"
  shift 3
done
for link in fd: stdin:/0 stdout:/1 stderr:/2; do
  ln -s "/proc/self/fd${link#*:}" "$root/dev/${link%%:*}"
done
mkdir "$root/dev/shm"
mount -t tmpfs -o mode=1777,nosuid,nodev tmpfs "$root/dev/shm"
bind "$tmp" /tmp
bind "$tmp" /var/tmp
while [ "$1" = read ] || [ "$1" = write ]; do
  bind "$2" "$3"
  [ "$1" = write ] || protect "$3"
  shift 3
done
bind "$work" "$work"
for directory in "$socket" "$peers" "$environment"; do
  [ -z "$directory" ] || {
    bind "$directory" "$directory"
    mount -o remount,bind,ro,nosuid,nodev "$root$directory"
  }
done
mount -t proc -o nosuid,nodev,noexec proc "$root/proc"
for part in sys sysrq-trigger irq bus; do
  [ ! -e "$root/proc/$part" ] || {
    mount --bind "$root/proc/$part" "$root/proc/$part"
    mount -o remount,bind,ro,nosuid,nodev,noexec "$root/proc/$part"
  }
done
! command -v ip >/dev/null || ip link set lo up 2>/dev/null || true
mkdir "$root/.old"
cd "$root"
pivot_root . .old
umount -l /.old
rmdir /.old
while [ "$1" != -- ]; do
  mkdir -p "${3%/*}"
  case $1 in
    link) ln -sT -- "$2" "$3" ;;
    bind)
      [ -e "$3" ] || if [ -d "$2" ]; then mkdir "$3"; else true >"$3"; fi
      mount --rbind "$2" "$3"
      ;;
  esac
  shift 3
done
shift
[ -z "$image" ] || mount -o remount,bind,ro /container/dev
mount -o remount,bind,ro /
cd /
set +e
"$@"
exit $?
