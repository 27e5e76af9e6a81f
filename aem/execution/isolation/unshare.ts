import { imageTreeOf } from './image-tree.ts'
import type { IsolatedView, Isolator, UnitUser } from './isolator.ts'
import { CONTAINER_ROOT, stepIn } from './enter-command.ts'
import { asCommand, asUser, systemEntries, type Tools } from './tools.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** Where in the view an image is, from which a container's root is made. */
const IMAGE_PATH = '/image'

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
      ...['/bin/sh', '-c', SCRIPTS['isolate.sh'], 'roost-isolate'],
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
