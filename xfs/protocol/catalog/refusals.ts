import { memberNames, RoostError, shellWord, type PeerId } from '../../../overlay/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { CatalogState } from './handlers/index.ts'
import { locate, maySee } from './history/index.ts'
import { namesOf } from './path.ts'
import { ClosedEntry, ROOT } from './tree.ts'
import { leadsToSnapshots } from './snapshots.ts'

/**
 * Tells a refused member whom to ask, and for which command. The command names the entry that has stopped the request
 * and changes no other, so it neither reveals nor opens what is private below it. The volume's owner can always run it.
 */

/** Runs a member's request, and adds that advice to an `EACCES`. It names members by id, like all replicated state. */
export function withAdvice<Result>(state: CatalogState, member: PeerId | undefined, run: () => Result): Result {
  try {
    return run()
  } catch (thrown) {
    if (!(thrown instanceof ClosedEntry) || member === undefined) throw thrown
    throw new RoostError(thrown.code, thrown.message, { hint: adviceFor(state, thrown as ClosedEntry, member) })
  }
}

/** Replaces the ids in an `EACCES` with names. The refused member keeps theirs if a command could not take the name. */
export function withMemberNames(
  error: RoostError,
  member: PeerId,
  roster: Parameters<typeof memberNames>[0],
): RoostError {
  const { short, inText } = memberNames(roster)
  const isPlain = roster.some(({ id }) => id === member) && /^\w[\w.-]*$/.test(short(member))
  const hint = error.hint
    .split(member)
    .map(inText)
    .join(isPlain ? short(member) : member)
  return new RoostError(error.code, error.message, { cause: error, hint })
}

function adviceFor(state: CatalogState, closed: ClosedEntry, member: PeerId): string {
  const { tree, inode, right } = closed
  const by = state.peers.find(member) ?? -1
  const { id, owner } = state.policyResource()
  const path = visiblePathOf(closed, by)
  if (path === undefined) return `ask ${owner}, who owns the volume, to give you access with \`roost fs acl\``
  const target = shellWord(`${volumeNameOf(id)}:${path}`)
  const isInSnapshot = tree !== state.tree || leadsToSnapshots({ path: closed.path })
  if (tree.owns(inode, by) && !isInSnapshot) return `you own it; run \`roost fs chmod u+rwX ${target}\``
  const command = (rights: string): string => {
    if (tree.inode(inode).type === 'directory') return `\`roost fs acl ${target} user:${member}:${rights}\``
    const directory = shellWord(`${volumeNameOf(id)}:${path.slice(0, path.lastIndexOf('/')) || '/'}`)
    const hasDefaults = tree.namesOf(inode).some((name) => tree.inode(name.directory).defaults)
    const entries = ['', ...(hasDefaults ? ['default:'] : [])].map((kind) => `${kind}user:${member}:${rights}`)
    const opening = `\`roost fs chmod g+${rights.slice(0, -1)} ${target}\``
    if (tree.grants(right, { ...tree.inode(inode), mode: 0o070 }, by)) return opening
    return `\`roost fs acl ${directory} ${entries.join(' ')}\` and ${opening}`
  }
  if (isInSnapshot)
    return `ask ${owner} to run ${command('rX')} and to take a new snapshot, because a snapshot keeps its permissions`
  if (right === 'write') return `ask ${owner} to run ${command('rwX')}`
  return `ask ${owner} to run ${command('rX')}${right === 'enter' ? `, or ${command('rwX')} if you need to write` : ''}`
}

/** Returns a path of the closed entry that the member has typed, or could find by listing directories. */
function visiblePathOf({ tree, inode, path }: ClosedEntry, by: number): string | undefined {
  if (inode === ROOT) return '/'
  const typed = namesOf(path).slice(namesOf(tree.prefix).length)
  for (const name of tree.namesOf(inode)) {
    const { location, isCut } = locate(tree, name)
    const firstUnknown = namesOf(location.path).findIndex((step, depth) => step !== typed[depth])
    if (!isCut && maySee(tree, location, by, firstUnknown === -1 ? Infinity : firstUnknown)) return location.path
  }
  return undefined
}
