import { RoostError, type ApplyContext, type PeerId } from '../../../../overlay/index.ts'
import { volumeNameOf } from '../../objects.ts'
import type { CatalogState, CommandOf } from '../handlers/index.ts'
import type { CatalogCommand, CatalogQuery, CatalogReply, Place } from '../messages.ts'
import type { MountChange } from '../mount-messages.ts'
import type { OpenGrant } from '../grant-rows.ts'
import { needsOf, needsOfChange, type Need } from './needs.ts'
import { isWritable, Scope, type Access } from './scope.ts'

/**
 * Keeps a request that names a job's grant within that grant. Every command, query and change of a mount passes here
 * before its handler, which then checks the member's own permissions as for any other request.
 */

type Sender = Pick<ApplyContext, 'peer' | 'atMs'>

/** Runs a command or query. Throws `SIGNATURE_REQUIRED` until the sender has presented the grant that it names. */
export function confine(
  state: CatalogState,
  request: CatalogCommand | CatalogQuery,
  sender: Sender,
  run: () => CatalogReply,
): CatalogReply {
  // A query without a member needs no authority.
  if (request.grantId === undefined || !('by' in request)) return run()
  const confinement = new Confinement(state, request.by, request.grantId, sender)
  for (const need of needsOf(request)) confinement.require(need)
  const reply = run()
  if (reply.type !== 'archive-list') return reply
  // This is the only listing that follows links.
  return { ...reply, entries: reply.entries.filter(({ path }) => confinement.allows('read', { path }, false)) }
}

/** Runs one change of a mount's batch. */
export function confineChange(
  state: CatalogState,
  change: MountChange,
  { batch: { by, grantId }, ...sender }: Sender & { readonly batch: CommandOf<'mount-batch'> },
  run: () => number,
): number {
  if (grantId === undefined) return run()
  const confinement = new Confinement(state, by, grantId, sender)
  for (const need of needsOfChange(change)) confinement.require(need)
  return run()
}

class Confinement {
  readonly #state: CatalogState
  readonly #grant: OpenGrant & { readonly id: string }
  /** How the keys of the sender's mounts start. */
  readonly #mounts: string
  /** By the prefix of their trees. */
  readonly #scopes = new Map<string, Scope>()

  constructor(state: CatalogState, member: PeerId, id: string, { peer, atMs }: Sender) {
    state.requireVolume()
    state.authorizations.require(peer, member, atMs)
    this.#state = state
    // A node's authorisation is dropped with its grant.
    this.#grant = { ...state.grants.openGrant(member, id)!, id }
    this.#mounts = `${peer}/${member}/`
  }

  require(need: Need): void {
    if (this.#meets(need)) return
    const volume = volumeNameOf(this.#state.requireVolume().id)
    if (need === 'member')
      throw new RoostError('EPERM', `a job cannot do this in volume ${volume}`, {
        hint: 'do it yourself with `roost fs`',
      })
    const what = typeof need === 'string' ? `volume ${volume}` : need.place.path || 'the file'
    throw new RoostError('EACCES', `${what}: the job was not submitted with this access`, {
      hint: `name the path in \`mounts\` or \`stage\`, or open all of it with \`volumes: [${volume}]\``,
    })
  }

  allows(access: Access, given: Place, isLink: boolean, treePath?: string): boolean {
    if (this.#isWhole) return true
    const state = this.#state
    const { tree, place } =
      treePath === undefined ? state.selectTree(given) : { ...state.selectTree({ path: treePath }), place: given }
    const scope = this.#scopes.get(tree.prefix) ?? new Scope(state, tree, this.#grant, (inode) => this.#isOrphan(inode))
    this.#scopes.set(tree.prefix, scope)
    return scope.allows(access, place, isLink)
  }

  #meets(need: Need): boolean {
    const { paths } = this.#grant
    switch (need) {
      case 'member':
        return false
      case 'volume':
        return this.#isWhole
      case 'writer':
        return paths.some(isWritable)
      case 'copier':
        return paths.some((one) => isWritable(one) || (one.use === 'input' && this.#state.volume?.spareCount))
      default:
        return this.allows(need.access, need.place, need.isLink, need.tree)
    }
  }

  get #isWhole(): boolean {
    return this.#grant.paths.some(({ path, use }) => path === '/' && use === 'write')
  }

  #isOrphan(inode: number): boolean {
    for (const [key, orphan] of this.#state.rows.mounts.orphans.entriesFrom(this.#mounts)) {
      if (!key.startsWith(this.#mounts)) break
      if (orphan === inode) return true
    }
    return false
  }
}
