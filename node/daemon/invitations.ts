import { setTimeout as sleep } from 'node:timers/promises'
import { RoostError, TICKET_DEPUTIES_MAX, type Discovery, type TicketContact } from '../../overlay/index.ts'
import type { Network } from '../net/index.ts'
import type { Invitation, TicketTerms, Vo } from '../vo/index.ts'
import type { RosterLink } from './roster-link.ts'

/** Each deputy adds about 110 characters, so a ticket that a person pastes has fewer than one for an image. */
const SINGLE_USE_DEPUTIES_COUNT = 2
/** How long to wait for connections if too few possible deputies are connected. */
const CONNECT_MS = 3_000

export interface InvitationDependencies {
  readonly vo: Vo
  readonly network: Pick<Network, 'self' | 'addresses' | 'connect'>
  readonly discovery: Pick<Discovery, 'list'>
  readonly link: Pick<RosterLink, 'neighbours' | 'copies'>
}

/**
 * Issues a ticket that other nodes redeem while this one is unreachable, and waits until they have stored it. Throws
 * `ADDRESS_UNAVAILABLE` if no node could redeem it, and the errors of `Vo.issueTicket`.
 */
export async function issueWithDeputies(
  parts: InvitationDependencies,
  terms: Omit<TicketTerms, 'addresses' | 'deputies'>,
): Promise<Invitation> {
  const { vo, network, link } = parts
  const deputies = await chooseDeputies(parts, (terms.uses ?? 1) > 1 ? TICKET_DEPUTIES_MAX : SINGLE_USE_DEPUTIES_COUNT)
  const addresses = network.addresses()
  if (addresses.length + deputies.length > 0) {
    const { statementId, ...invitation } = await vo.issueTicket({ ...terms, addresses, deputies })
    const storedCount = await link.copies.confirm(
      deputies.map(({ peer }) => peer),
      statementId,
    )
    if (addresses.length + storedCount > 0) return invitation
  }
  throw new RoostError(
    'ADDRESS_UNAVAILABLE',
    'cannot create a ticket: this node has no address, and reaches no node that has',
    {
      hint: 'see `roost nodes`; or set `listen` or `announce`, then run `roost net check`',
    },
  )
}

/** Prefers nodes that need no relay, and then those that have been in the grid longest. */
async function chooseDeputies(
  { vo, network, discovery, link }: InvitationDependencies,
  count: number,
): Promise<TicketContact[]> {
  const { view } = vo.roster
  const alive = new Map(
    discovery.list().flatMap(({ id, state, addresses }) => (state === 'alive' ? [[id, addresses]] : [])),
  )
  const isRelayed = ({ addresses }: TicketContact): number => Number(addresses[0]?.includes('/p2p-circuit'))
  const candidates = [...view.nodes.keys()]
    .map((peer) => ({ peer, addresses: alive.get(peer) ?? [] }))
    .filter(
      ({ peer, addresses }) =>
        peer !== network.self && addresses.length > 0 && view.standingOf('node', peer) === 'active',
    )
    .sort((one, other) => isRelayed(one) - isRelayed(other))
  // Only a connection shows whether a peer keeps a roster.
  const connected = (): TicketContact[] => {
    const neighbours = new Set(link.neighbours())
    return candidates.filter(({ peer }) => neighbours.has(peer)).slice(0, count)
  }
  if (connected().length < Math.min(count, candidates.length)) {
    const dials = candidates.slice(0, 2 * count).map(({ peer }) => network.connect(peer))
    await Promise.race([Promise.allSettled(dials), sleep(CONNECT_MS, null, { ref: false })])
  }
  return connected()
}
