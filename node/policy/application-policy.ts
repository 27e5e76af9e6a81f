import type { ApplicationDirectory, Caller } from '../../overlay/contract/index.ts'
import { policyDenied, type PeerId, type PolicyRequest } from '../../overlay/index.ts'
import type { GridPolicy } from './grid-policy.ts'
import type { PolicyDecisions } from './policy-decisions.ts'

interface Published {
  readonly name: string
  readonly publisher: PeerId
  readonly member?: PeerId | undefined
}

/** Applies policies to the applications of members and jobs. Plugins' own publications are exempt. */
export class ApplicationPolicy {
  readonly #self: PeerId
  readonly #grid: Pick<GridPolicy, 'denial'>
  readonly #decisions: PolicyDecisions

  constructor(self: PeerId, grid: Pick<GridPolicy, 'denial'>, decisions: PolicyDecisions) {
    this.#self = self
    this.#grid = grid
    this.#decisions = decisions
  }

  /** Wraps a caller's directory so that it refuses forbidden publications, and hides those made elsewhere. */
  guard(directory: ApplicationDirectory, caller: Caller): ApplicationDirectory {
    const isVisible = (application: Published): boolean => this.isVisible(application)
    return {
      ...directory,
      publish: async (publication) => {
        const member = caller.job?.owner ?? caller.member?.id ?? publication.statement?.signer
        await this.#require(
          member === undefined ? this.#usersOf(this.#self) : [member],
          'app.publish',
          publication.name,
        )
        return directory.publish(publication)
      },
      resolve: async (name, options) => (await directory.resolve(name, options)).filter(isVisible),
      find: async (where, options) => {
        const found = await directory.find(where, options)
        return { ...found, applications: found.applications.filter(isVisible) }
      },
    }
  }

  /** Returns false if a member has signed a record that the grid policy forbids. */
  isVisible({ name, publisher: id, member }: Published): boolean {
    if (member === undefined) return true
    return this.#grid.denial(requestOf(member, 'app.publish', name), this.#decisions.profileOf({ id })) === undefined
  }

  /** Throws `DENIED` if this node or its guest may not connect to an application, wherever it is published. */
  requireForward(name: string, guest?: PeerId): void {
    for (const member of this.#usersOf(this.#self).concat(guest ?? [])) {
      const denial = this.#grid.denial(requestOf(member, 'app.connect', name))
      if (denial !== undefined) throw policyDenied(denial)
    }
  }

  /** Rejects with `DENIED` unless a peer may connect to an application on this node. */
  requireConnect(peer: PeerId, name: string): Promise<void> {
    return this.#require(this.#usersOf(peer), 'app.connect', name)
  }

  /** Checks a connection by another Unix user of this machine. The publisher applies policies only to the node. */
  async requireGuestConnect(guest: PeerId, name: string, publisher: PeerId): Promise<void> {
    const request = requestOf(guest, 'app.connect', name)
    const node = this.#decisions.profileOf({ id: publisher })
    const denial =
      this.#grid.denial(request, node) ?? (await this.#decisions.askNode(request, { ...node, id: publisher }))
    if (denial !== undefined) throw policyDenied(denial)
  }

  /** Returns the principals that a node acts as: its owners or, if it has none, itself. */
  #usersOf(id: PeerId): readonly PeerId[] {
    const { owners } = this.#decisions.profileOf({ id })
    return owners.length > 0 ? owners : [id]
  }

  async #require(members: readonly PeerId[], action: string, name: string): Promise<void> {
    for (const member of members) {
      const denial = await this.#decisions.denialOn(requestOf(member, action, name), { id: this.#self })
      if (denial !== undefined) throw policyDenied(denial)
    }
  }
}

function requestOf(member: PeerId, action: string, name: string): PolicyRequest {
  return { member, action, resource: { type: 'Application', id: name, attributes: { name } } }
}
