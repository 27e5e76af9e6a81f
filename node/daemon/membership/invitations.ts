import { setTimeout as sleep } from 'node:timers/promises'
import {
  errorFromRecord,
  EXIT,
  isForNetworkBoot,
  mayStoreOn,
  NETWORK_BOOT_LABEL,
  RoostError,
  TICKET_DEPUTIES_MAX,
  type Discovery,
  type TicketContact,
} from '../../../overlay/index.ts'
import type { Network } from '../../net/index.ts'
import type { Invitation, TicketTerms, Vo } from '../../vo/index.ts'
import type { RosterLink } from './roster-link.ts'
import type { Caller } from '../../../overlay/contract/index.ts'

/** Each deputy adds about 110 characters, so a ticket that a person pastes has fewer than one for an image. */
const SINGLE_USE_DEPUTIES_COUNT = 2
/** How long to wait for connections if too few possible deputies are connected. */
const CONNECT_MS = 3_000
/** How long another node may take to issue a ticket, and how many are asked. */
const FORWARD_MS = 15_000
const ISSUERS_COUNT_MAX = 4
/** The number of tickets for other members at which a node stops serving peers, so that they cannot fill its user's log. */
export const TICKETS_FOR_OTHERS_MAX = 1_000

export interface InvitationDependencies {
  readonly vo: Vo
  readonly network: Pick<Network, 'self' | 'addresses' | 'connect' | 'connected' | 'peerFetch'>
  readonly discovery: Pick<Discovery, 'get' | 'list' | 'isNetworkBooted'>
  readonly link: Pick<RosterLink, 'copies'>
}

/** Returns whether this node issues a caller's ticket. */
export function issuesFor(vo: Vo, caller: Caller | undefined): boolean {
  if (!vo.roster.view.mayInvite(vo.trust.user ?? '')) return false
  return caller?.via !== 'peer' || countTicketsForOthers(vo) < TICKETS_FOR_OTHERS_MAX
}

/** Counts the tickets that this node's user has ever issued at other members' request. */
export function countTicketsForOthers({
  roster: { view },
  trust: { user = '' },
}: Pick<Vo, 'roster' | 'trust'>): number {
  const forOthers = view.tickets.filter(
    ({ issuer, requester = user }) => view.memberOf(issuer) === user && requester !== user,
  )
  return forOthers.length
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
  if (terms.role !== 'node' && isForNetworkBoot(terms.labels ?? []))
    throw new RoostError(
      'USAGE',
      `a ticket with the label ${NETWORK_BOOT_LABEL} is public, so it cannot admit a member`,
      {
        hint: 'add `--role node`',
      },
    )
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
      hint: 'see `roost nodes`; or set `listen` or `announce`, then run `roost node net check`',
    },
  )
}

/**
 * Passes a signed `vo.invite` request from a machine that cannot issue tickets to members' machines, live ones
 * first. A request from a peer is not passed on, so that it cannot circulate.
 */
export async function forwardInvite(
  { vo, network, discovery }: InvitationDependencies,
  signed: Uint8Array,
  caller: Caller | undefined,
): Promise<Invitation> {
  const { view } = vo.roster
  const alive = new Set(discovery.list().flatMap(({ id, state }) => (state === 'alive' ? id : [])))
  const issuers = [...(caller?.via === 'peer' ? [] : view.nodes.values())]
    .filter(({ id, isClient }) => id !== network.self && !isClient && view.standingOf('node', id) === 'active')
    .filter(({ owners }) => [...owners].some((owner) => owner && view.mayInvite(owner)))
    .map(({ id }) => id)
    .sort((one, other) => Number(alive.has(other)) - Number(alive.has(one)))
  let cause: unknown
  for (const peer of issuers.slice(0, ISSUERS_COUNT_MAX)) {
    try {
      const init = { method: 'POST', body: signed.slice(), signal: AbortSignal.timeout(FORWARD_MS) }
      const body = (await (await network.peerFetch(peer)('http://peer/invites', init)).json()) as
        | Invitation
        | { error: unknown }
      if ('error' in body) throw errorFromRecord(body.error)
      return body
    } catch (thrown) {
      if (thrown instanceof RoostError && thrown.exitCode !== EXIT.unreachable && thrown.exitCode !== EXIT.timeout)
        throw thrown
      cause = thrown
    }
  }
  throw new RoostError('AUTHORITY_UNREACHABLE', 'this machine cannot issue the ticket, and reaches none that can', {
    cause,
    hint: "run `roost invite` on a member's own machine",
  })
}

/** Prefers nodes that need no relay, and then those that have been in the grid longest. */
async function chooseDeputies(
  { vo, network, discovery }: InvitationDependencies,
  count: number,
): Promise<TicketContact[]> {
  const { view } = vo.roster
  const alive = new Map(
    discovery
      .list()
      .flatMap((node) => (node.state === 'alive' && mayStoreOn(discovery, node) ? [[node.id, node.addresses]] : [])),
  )
  const isRelayed = ({ addresses }: TicketContact): number => Number(addresses[0]?.includes('/p2p-circuit'))
  const candidates = [...view.nodes.keys()]
    .map((peer) => ({ peer, addresses: alive.get(peer) ?? [] }))
    .filter(
      ({ peer, addresses }) =>
        peer !== network.self && addresses.length > 0 && view.standingOf('node', peer) === 'active',
    )
    .sort((one, other) => isRelayed(one) - isRelayed(other))
  const connected = (): TicketContact[] => {
    const neighbours = new Set(network.connected())
    return candidates.filter(({ peer }) => neighbours.has(peer)).slice(0, count)
  }
  if (connected().length < Math.min(count, candidates.length)) {
    const dials = candidates.slice(0, 2 * count).map(({ peer }) => network.connect(peer))
    await Promise.race([Promise.allSettled(dials), sleep(CONNECT_MS, null, { ref: false })])
  }
  return connected()
}
