import { existsSync } from 'node:fs'
import { imageTreeOf } from './image-tree.ts'
import type { HostMount, IsolatedView, Isolator, UnitUser } from './isolator.ts'
import { CONTAINER_ROOT, enterCommand } from './enter-command.ts'
import { firstPidInside } from './process-ids.ts'
import { asCommand, asUser, systemEntries, type Tools } from './tools.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** The path at which scripts/isolate.sh mounts the image. */
const IMAGE_PATH = '/image'

/** Isolates units with util-linux's unshare(1), pivot_root(8) and setpriv(1), if bubblewrap is unavailable. */
export class Unshare implements Isolator {
  readonly name = 'unshare'
  readonly #tools: Tools
  readonly #hidden: readonly string[]

  /** `hidden` lists private directories inside the system's, which units see as empty. */
  constructor(tools: Tools, hidden: readonly string[] = []) {
    this.#hidden = hidden
    this.#tools = tools
  }

  wrap(view: IsolatedView): readonly string[] {
    const { unshare, setpriv, env, perl } = this.#tools
    const { user, imageRoot, prefix = [] } = view
    const { directories, links } = systemEntries(view)
    return [
      unshare!,
      ...['--mount', '--pid', '--ipc', '--uts', '--fork', '--kill-child'],
      ...(view.hasNetwork && !view.isRelayed ? [] : ['--net']),
      ...(user ? [] : ['--user', '--map-root-user']),
      ...firstPidInside(view.pidPlace),
      ...['/bin/sh', '-c', SCRIPTS['isolate.sh'], 'roost-isolate'],
      ...[view.root, view.work, view.tmp, view.socketDirectory ?? '', view.peersDirectory ?? '', imageRoot ?? ''],
      view.environmentDirectory ?? '',
      directories.join('\n'),
      links.map(({ path, target }) => `${path} ${target}`).join('\n'),
      ...hostSteps(view, this.#hidden.filter(existsSync)),
      ...(imageRoot === undefined
        ? ['--', ...prefix, ...withoutPrivileges(setpriv!, user), ...asCommand(env, view.cwd)]
        : [
            ...containerSteps(imageRoot, view),
            '--',
            ...prefix,
            ...enterCommand(perl!, { ...view, isContainer: true }),
          ]),
    ]
  }
}

/** Returns the steps that mount or hide host files in the view, in the order in which the script takes them. */
function hostSteps({ hostMounts = [], shares = [], imageRoot }: IsolatedView, hidden: readonly string[]): string[] {
  return [
    ...hostMounts.flatMap(({ source, path, isDevice }) =>
      isDevice ? [] : ['host', source, imageRoot === undefined ? path : stagedPath({ source, path })],
    ),
    ...hidden.flatMap((path) => ['hide', '', path]),
    ...hostMounts.flatMap(({ source, path, isDevice }) => (isDevice ? ['device', source, path] : [])),
    ...shares.flatMap(({ source, path, isWritable }) => [isWritable ? 'write' : 'read', source, path]),
  ]
}

/**
 * Returns the steps that build a container's root, each as `link` or `bind`, source and destination. Read-only mounts
 * stay read-only.
 */
function containerSteps(imageRoot: string, view: IsolatedView): string[] {
  const { entries, links, hostPaths } = imageTreeOf(imageRoot, view)
  const own = [view.work, view.peersDirectory, view.socketDirectory, view.environmentDirectory]
  return [
    ...entries.map((path) => ['bind', `${IMAGE_PATH}${path}`, path]),
    ...links.map(({ path, target }) => ['link', target, path]),
    ...[...hostPaths, '/proc', '/dev', '/tmp', '/var/tmp'].map((path) => ['bind', path, path]),
    ...(view.binds ?? []).map(({ source, path }) => ['bind', source, path]),
    ...own.filter((path) => path !== undefined).map((path) => ['bind', path, path]),
    ...(view.hostMounts ?? [])
      .filter(({ isDevice }) => !isDevice)
      .map((mount) => ['bind', stagedPath(mount), mount.path]),
    ...(view.shares ?? []).map(({ path }) => ['bind', path, path]),
  ].flatMap(([kind, source, path]) => [kind!, source!, `${CONTAINER_ROOT}${path}`])
}

/** Returns where a container's file waits in the outer view. A new mount point in /etc or /usr would be the host's. */
function stagedPath({ source, path }: HostMount): string {
  return source === path ? path : `/staged${path}`
}

function withoutPrivileges(setpriv: string, user: UnitUser | undefined): string[] {
  return user ? [...asUser(setpriv, user), '--bounding-set=-all'] : [setpriv, ...DROP_CAPABILITIES]
}

/** setpriv options that remove all capabilities from the root of a user namespace. */
const DROP_CAPABILITIES = [
  '--no-new-privs',
  '--inh-caps=-all',
  '--bounding-set=-all',
  '--securebits=+noroot,+noroot_locked',
]
