import { peerKey } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix } from '../layout/index.ts'
import type { Contact } from '../sampling/index.ts'
import type { SecureSamplingEnv } from './messages.ts'
import type { HomeCell } from './options.ts'
import type { RoutingTable } from './routing-table.ts'

interface SeedReportsDependencies {
  readonly home: HomeCell
  readonly known: RoutingTable
  readonly bootstrapContacts: () => Iterable<Contact>
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
}

/** The number of bootstrap contacts that a node reports. */
const SEED_COUNT_MAX = 3
/** How often each is reported, since a path may lead through an attacker. */
const ROUND_COUNT = 3

/**
 * Tells the cells of a newcomer's bootstrap contacts about them. A node that has joined through attackers cannot tell an
 * honest visitor from their crowd, so it cannot free itself. A newcomer that was given its address can: the cell contacts
 * any node that it does not know.
 */
export class SeedReports {
  readonly #dependencies: SeedReportsDependencies
  #roundsLeft = ROUND_COUNT

  constructor(dependencies: SeedReportsDependencies) {
    this.#dependencies = dependencies
  }

  /** Skips the reports, in a node that starts in a converged grid. */
  settle(): void {
    this.#roundsLeft = 0
  }

  /** Sends the reports that are due. Call it once per cycle while the view is fair. */
  run(env: SecureSamplingEnv): void {
    if (this.#roundsLeft === 0) return
    this.#roundsLeft--
    for (const { peer, addresses } of [...this.#dependencies.bootstrapContacts()].slice(0, SEED_COUNT_MAX))
      this.route({ peer, addresses }, env)
  }

  /** Passes a report to a node that is closer to the contact's cell, or to the host if there is none. */
  route(contact: Contact, env: SecureSamplingEnv): void {
    const { home, known, onAddress } = this.#dependencies
    const key = peerKey(contact.peer)
    const isOut = (peer: PeerId): boolean => peer === env.self || peer === contact.peer
    const next = home.encloses(key) ? undefined : known.nearest(key, isOut, env)
    if (next === undefined || commonPrefix(peerKey(next.peer), key) <= commonPrefix(home.ownKey, key))
      return env.emit({ type: 'seed', contact })
    onAddress(next.peer, next.addresses)
    env.send(next.peer, { type: 'seed', contact })
  }
}
