import type { Host, PolicyRequest } from '../../../overlay/contract/index.ts'
import { asRoostError, isPolicyDenial, policyDenied, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  DEFAULT_SPACE,
  OLD_DEFAULT_SPACE,
  PERSONAL_GROUP,
  type SpaceCommand,
  type SpaceQuery,
  type SpaceState,
} from '../protocol/index.ts'

type Use = Omit<PolicyRequest, 'member'>

/**
 * Decides requests on a space's leader. A job has no key, so the leader takes the sending node's word for the member.
 * A modified daemon could name anyone. The grid policy must therefore also allow the member who answers for that node.
 */
export class Permissions {
  readonly #host: Pick<Host, 'trust' | 'policy'>

  constructor(host: Pick<Host, 'trust' | 'policy'>) {
    this.#host = host
  }

  /** Throws `DENIED` unless the space's settings and the grid policy allow a request. */
  authorize(request: SpaceCommand | SpaceQuery, peer: PeerId, state: SpaceState): void {
    if (request.type === 'info' || request.type === 'tick') return
    const { name, address } = state
    const { by } = request
    // To a policy, every member's default space is `default`, and so is the old one.
    const policyName = address.group === PERSONAL_GROUP ? DEFAULT_SPACE : address.group
    if (request.type === 'create') {
      if (address.member !== undefined && (by !== address.member || this.#host.trust.members?.get(by) === undefined))
        throw new RoostError('DENIED', 'only a member can create their default space')
      if (request.isOwned === (address.group === DEFAULT_SPACE))
        throw new RoostError('DENIED', `every space except ${OLD_DEFAULT_SPACE} must have an owner`)
      if (!request.isOwned && request.others !== 'write') this.requireAdmin(by, peer, `restrict space ${name}`)
      return this.authorizeCreation(address.group, by, peer)
    }
    const { owner, others } = state.requireSettings()
    const isOwner = by === owner || by === this.heirOf(owner)
    if (request.type === 'configure' || request.type === 'remove') {
      if (isOwner) return this.#requirePolicy(useOfSpace('object.write', policyName), by, peer)
      if (this.#isAdmin(by)) return this.requireAdmin(by, peer, `change or remove space ${name}`)
      throw new RoostError('DENIED', `space ${name} is not yours`, { hint: 'ask its owner or an admin' })
    }
    const isWrite = request.type === 'publish' || changesObjects(request)
    if (!isOwner && others !== 'write' && (isWrite || others === 'none'))
      throw new RoostError('DENIED', `space ${name} is ${others === 'none' ? 'private' : 'read-only for you'}`, {
        hint: `its owner or an admin can run \`roost space set ${name} --others ${isWrite ? 'write' : 'read'}\``,
      })
    this.#requirePolicy(useOf(request, policyName), by, peer)
  }

  authorizeCreation(group: string, by: PeerId, peer: PeerId): void {
    if (group !== DEFAULT_SPACE && group !== PERSONAL_GROUP)
      this.#requirePolicy(useOfSpace('space.create', group), by, peer)
  }

  /** Throws unless an admin makes the request on a machine for which an admin answers. */
  requireAdmin(by: PeerId, peer: PeerId, purpose: string): void {
    if (!this.#isAdmin(by) || !this.#isAdmin(this.#sponsorOf(peer)))
      throw new RoostError('DENIED', `it takes an admin on an admin's machine to ${purpose}`, {
        hint: 'ask an admin to run the command on their own machine',
      })
  }

  /** Reports whether a member can use or manage a personal space. The others would only clutter their list. */
  concerns(by: PeerId, { member, others }: { readonly member: PeerId; readonly others: string }): boolean {
    return by === member || by === this.heirOf(member) || others !== 'none' || this.#isAdmin(by)
  }

  /** Returns the current owner of what a member has created. */
  heirOf(member: PeerId | undefined): PeerId | undefined {
    return member && (this.#host.trust.handovers?.().get(member)?.heir ?? member)
  }

  #requirePolicy(use: Use, by: PeerId, peer: PeerId): void {
    const { policy } = this.#host
    policy.authorize({ ...use, member: by })
    const sponsor = this.#sponsorOf(peer)
    if (sponsor === undefined || sponsor === by || this.#isAdmin(sponsor)) return
    try {
      policy.authorize({ ...use, member: sponsor })
    } catch (thrown) {
      // A machine can outlast the membership of its inviter.
      if (isPolicyDenial(thrown)) throw policyDenied(`for the owner of this machine, ${asRoostError(thrown).message}`)
    }
  }

  #sponsorOf(peer: PeerId): PeerId | undefined {
    return this.#host.trust.members?.sponsorOf(peer)
  }

  #isAdmin(member: PeerId | undefined): boolean {
    return member !== undefined && this.#host.trust.members?.get(member)?.role === 'admin'
  }
}

function useOf(request: SpaceCommand | SpaceQuery, space: string): Use {
  const ofTopic = (action: string, name: string): Use => ({
    action,
    resource: { type: 'Topic', id: name, attributes: { name, space } },
  })
  if (request.type === 'publish') return ofTopic('topic.publish', request.topic)
  if (request.type === 'history' && request.filter.type === 'topic')
    return ofTopic('topic.subscribe', request.filter.name)
  return useOfSpace(changesObjects(request) ? 'object.write' : 'object.read', space)
}

/** A transaction without writes only validates a read. */
function changesObjects(request: SpaceCommand | SpaceQuery): boolean {
  return request.type === 'transact' && request.writes.length > 0
}

function useOfSpace(action: string, name: string): Use {
  return { action, resource: { type: 'Space', id: name, attributes: { name } } }
}
