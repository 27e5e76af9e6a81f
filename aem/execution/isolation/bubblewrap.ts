import { existsSync } from 'node:fs'
import { imageTreeOf } from './image-tree.ts'
import type { IsolatedView, Isolator, SharedMount } from './isolator.ts'
import { CONTAINER_ROOT, enterCommand } from './enter-command.ts'
import { firstPidAroundBubblewrap } from './process-ids.ts'
import { asCommand, asUser, systemEntries, type Tools } from './tools.ts'

/** Isolates units with bwrap(1), which needs no privileges if the kernel allows unprivileged user namespaces. */
export class Bubblewrap implements Isolator {
  readonly name = 'bubblewrap'
  readonly #tools: Tools
  readonly #hidden: readonly string[]

  /** `hidden` lists private directories inside the system's, which units see as empty. */
  constructor(tools: Tools, hidden: readonly string[] = []) {
    this.#hidden = hidden
    this.#tools = tools
  }

  wrap(view: IsolatedView): readonly string[] {
    const { bwrap, setpriv, env, perl, lacksPermsOption } = this.#tools
    const { user, imageRoot } = view
    const { directories, links } = systemEntries(view)
    const root = imageRoot === undefined ? '' : CONTAINER_ROOT
    const hidden = this.#hidden.filter(existsSync)
    const features = [...(user ? ['CAP_SETUID', 'CAP_SETGID'] : []), ...(root ? ['CAP_SYS_CHROOT'] : [])]
    return [
      ...firstPidAroundBubblewrap(perl, view.pidPlace),
      bwrap!,
      '--die-with-parent',
      '--unshare-ipc',
      '--unshare-pid',
      '--unshare-uts',
      '--unshare-cgroup-try',
      ...(view.hasNetwork && !view.isRelayed ? [] : ['--unshare-net']),
      ...(user ? ['--cap-drop', 'ALL'] : ['--unshare-user']),
      ...features.flatMap((feature) => ['--cap-add', feature]),
      ...directories.flatMap((path) => [...above(path), '--ro-bind', path, path]),
      ...links.flatMap(({ path, target }) => ['--symlink', target, path]),
      ...hidden.flatMap((path) => ['--tmpfs', path]),
      ...(imageRoot === undefined ? [] : imageEntries(imageRoot, view)),
      ...ownEntries(view, root, lacksPermsOption ? [] : ['--perms', '1777']),
      ...hostEntries(view, root),
      ...sharedEntries(view.volumes ?? [], root),
      ...hidden.flatMap((path) => ['--remount-ro', path]),
      ...['--remount-ro', `${root}/dev`, '--remount-ro', '/', '--chdir', '/', '--'],
      ...(lacksPermsOption ? ['/bin/sh', '-c', 'chmod 1777 "$0" && exec "$@"', `${root}/dev/shm`] : []),
      ...(view.prefix ?? []),
      ...(root
        ? enterCommand(perl!, { ...view, isContainer: true })
        : [...(user ? asUser(setpriv!, user) : []), ...asCommand(env, view.cwd)]),
    ]
  }
}

/** Returns the arguments that mount a unit's private paths below `root`. */
function ownEntries(
  { work, tmp, peersDirectory, socketDirectory, environmentDirectory, shares = [], binds = [] }: IsolatedView,
  root: string,
  sharedMode: readonly string[],
): string[] {
  return [
    ...['--proc', `${root}/proc`, '--dev', `${root}/dev`, ...sharedMode, '--tmpfs', `${root}/dev/shm`],
    // A link would not do for /var/tmp, because the data directory may be there.
    ...['--bind', tmp, `${root}/tmp`, '--dir', `${root}/var`, '--bind', tmp, `${root}/var/tmp`],
    ...sharedEntries([...binds.map((bind) => ({ ...bind, isWritable: true })), ...shares], root),
    ...[...above(`${root}${work}`), '--bind', work, `${root}${work}`],
    ...[peersDirectory, socketDirectory, environmentDirectory]
      .filter((path) => path !== undefined)
      .flatMap((path) => [...above(`${root}${path}`), '--ro-bind', path, `${root}${path}`]),
  ]
}

function sharedEntries(mounts: readonly SharedMount[], root: string): string[] {
  return mounts.flatMap(({ source, path, isWritable }) => [
    ...above(`${root}${path}`),
    isWritable ? '--bind' : '--ro-bind',
    source,
    `${root}${path}`,
  ])
}

function hostEntries({ hostMounts = [] }: IsolatedView, root: string): string[] {
  return hostMounts.flatMap(({ source, path, isDevice }) => [
    ...above(`${root}${path}`),
    isDevice ? '--dev-bind' : '--ro-bind',
    source,
    `${root}${path}`,
  ])
}

function imageEntries(imageRoot: string, view: IsolatedView): string[] {
  const { entries, links, hostPaths } = imageTreeOf(imageRoot, view)
  const inside = (kind: string, source: string, path: string): string[] => {
    const location = `${CONTAINER_ROOT}${path}`
    return [...above(location), kind, source, location]
  }
  return [
    // Perl needs /dev/null.
    ...['--dir', '/dev', '--dev-bind', '/dev/null', '/dev/null'],
    ...entries.flatMap((path) => inside('--ro-bind', `${imageRoot}${path}`, path)),
    ...links.flatMap(({ path, target }) => inside('--symlink', target, path)),
    ...hostPaths.flatMap((path) => inside('--ro-bind', path, path)),
  ]
}

/**
 * Returns the arguments that create a path's parents for all users. Those that bubblewrap creates implicitly are
 * private.
 */
function above(path: string): string[] {
  const parts = path.split('/').slice(1, -1)
  return parts.flatMap((_, index) => ['--dir', `/${parts.slice(0, index + 1).join('/')}`])
}
