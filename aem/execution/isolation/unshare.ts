import { imageTreeOf } from './image-tree.ts'
import type { IsolatedView, Isolator, UnitUser } from './isolator.ts'
import { CONTAINER_ROOT, stepIn } from './step-in.ts'
import { asCommand, asUser, systemEntries, type Tools } from './tools.ts'

/** Where in the view an image is, from which a container's root is made. */
const IMAGE_PATH = '/image'

/**
 * Puts the view together, as the first process of new name spaces. Arguments: the directory to do it in, the sandbox, what becomes `/tmp`, the
 * socket's directory or nothing, that of the peers or nothing, the root of an image or nothing, the system's directories and its links (`path target`), a line each; then the
 * steps that make a container's root (`containerSteps`), `--`, and the command. These steps are taken within the view, so that no name in an image leads beyond that.
 *
 * A mount that is bound again can be made read-only only by itself, not with those below it: so each is, in turn. The kernel's list has
 * blanks and backslashes in octal, as `printf` reads them; a slash keeps a last line feed. What fails on the way ends the unit before its command.
 */
const SCRIPT = `
set -e
root=$1 work=$2 tmp=$3 socket=$4 peers=$5 image=$6 directories=$7 links=$8
shift 8
umask 022
mount --make-rprivate /
mount -t tmpfs -o mode=755,size=1m tmpfs "$root"
bind() {
  mkdir -p "$root$2"
  mount --rbind "$1" "$root$2"
}
while read -r directory; do
  bind "$directory" "$directory"
done <<END
$directories
END
[ -z "$image" ] || bind "$image" ${IMAGE_PATH}
while read -r _ _ _ _ point _; do
  case $point in
    *\\\\*)
      format=$(printf '%s/' "$point" | sed 's/%/%%/g')
      point=$(printf "$format")
      ;;
  esac
  case $point in
    "$root"/?*) mount -o remount,bind,ro,nosuid,nodev "$point" ;;
  esac
done </proc/self/mountinfo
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
for link in fd: stdin:/0 stdout:/1 stderr:/2; do
  ln -s "/proc/self/fd\${link#*:}" "$root/dev/\${link%%:*}"
done
mkdir "$root/dev/shm"
mount -t tmpfs -o mode=1777,nosuid,nodev tmpfs "$root/dev/shm"
bind "$tmp" /tmp
ln -s /tmp "$root/var/tmp"
bind "$work" "$work"
for directory in "$socket" "$peers"; do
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
  mkdir -p "\${3%/*}"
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
[ -z "$image" ] || mount -o remount,bind,ro ${CONTAINER_ROOT}/dev
mount -o remount,bind,ro /
cd /
set +e
"$@"
exit $?
`

/** Isolation by name spaces (unshare(1), pivot_root(8), setpriv(1) of util-linux) where there is no bubblewrap. */
export class Unshare implements Isolator {
  readonly name = 'unshare'
  readonly #tools: Tools

  constructor(tools: Tools) {
    this.#tools = tools
  }

  wrap(view: IsolatedView): readonly string[] {
    const { unshare, setpriv, env, perl } = this.#tools
    const { user, imageRoot } = view
    const { directories, links } = systemEntries(view)
    return [
      unshare!,
      ...['--mount', '--pid', '--ipc', '--uts', '--fork', '--kill-child'],
      ...(view.hasNetwork ? [] : ['--net']),
      ...(user ? [] : ['--user', '--map-root-user']),
      ...['/bin/sh', '-c', SCRIPT, 'roost-isolate'],
      ...[view.root, view.work, view.tmp, view.socketDirectory ?? '', view.peersDirectory ?? '', imageRoot ?? ''],
      directories.join('\n'),
      links.map(({ path, target }) => `${path} ${target}`).join('\n'),
      ...(imageRoot === undefined
        ? ['--', ...withoutPrivileges(setpriv!, user), ...asCommand(env, view.cwd)]
        : [...containerSteps(imageRoot, view), '--', ...stepIn(perl!, { ...view, isContainer: true })]),
    ]
  }
}

/** Three words each: `link` or `bind`, what, and where. What is bound again stays read-only where it was. */
function containerSteps(imageRoot: string, view: IsolatedView): string[] {
  const { entries, links, ofMachine } = imageTreeOf(imageRoot, view)
  const own = ['/proc', '/dev', '/tmp', view.work, view.peersDirectory, view.socketDirectory]
  return [
    ...entries.map((path) => ['bind', `${IMAGE_PATH}${path}`, path]),
    ...[...links, { path: '/var/tmp', target: '/tmp' }].map(({ path, target }) => ['link', target, path]),
    ...[...ofMachine, ...own].filter((path) => path !== undefined).map((path) => ['bind', path, path]),
  ].flatMap(([kind, source, path]) => [kind!, source!, `${CONTAINER_ROOT}${path}`])
}

function withoutPrivileges(setpriv: string, user: UnitUser | undefined): string[] {
  return user ? [...asUser(setpriv, user), '--bounding-set=-all'] : [setpriv, ...POWERLESS_ROOT]
}

/** Root of a user name space that can do nothing with it any more. */
const POWERLESS_ROOT = [
  '--no-new-privs',
  '--inh-caps=-all',
  '--bounding-set=-all',
  '--securebits=+noroot,+noroot_locked',
]
