/**
 * Release 0.1 had no roster. It kept tickets and the policy in the database, from where the machine with the authority's
 * key copies them into the first statements. The originals stay, so an interrupted attempt simply starts again.
 */
import { decode } from '../../node/codec/index.ts'
import type { DataDirectory } from '../../node/data/index.ts'
import { createCrypto, type Key } from '../../node/keys/index.ts'
import { foundRoster, type Vo, type VoDependencies } from '../../node/vo/index.ts'
import { CERTIFICATE_MS, FOUNDER, POLICY_CHARS_MAX, shape, toBase64url, type ActOf } from '../../overlay/index.ts'

const ticketShape = shape.record({ expiresAtMs: shape.integer(), usedBy: shape.optional(shape.record({})) })
const TICKET_BYTES_MAX = 1_024

const policyShape = shape.record({
  edition: shape.integer(1),
  policy: shape.text(POLICY_CHARS_MAX),
  signature: shape.bytes(64),
})
const POLICY_BYTES_MAX = 4 * POLICY_CHARS_MAX
const POLICY_CONTEXT = 'roost/charter/1'

/** Founds the roster of a grid of release 0.1. This node's user becomes the admin, under `name` if it is given. */
export async function foundFromDatabase(
  vo: Vo,
  parts: VoDependencies,
  authorityKey: Key,
  name?: string,
): Promise<void> {
  const wallMs = Math.floor((parts.wallMs ?? Date.now)())
  const policy = await readPolicy(vo, parts)
  const tickets = await readTickets(parts.data, parts.nodeKey.id)
  await foundRoster(vo, parts, {
    authorityKey,
    name,
    terms: { unlistedUntilMs: wallMs + CERTIFICATE_MS },
    extend: (draft, founder) => {
      // The policy comes first, so that no node can have its own admission without it.
      if (policy)
        draft.append(
          { type: 'policy', ...policy, replaces: [] },
          { id: founder.id, crypto: founder.crypto, appointment: FOUNDER },
          wallMs,
        )
      for (const ticket of tickets) if (ticket.expiresAtMs > wallMs) draft.append(ticket, founder, wallMs)
    },
  })
}

/** Copies the policy, if a release from 0.2 to 0.4 was killed between founding the roster and that second step. */
export async function completeFounding(vo: Vo, parts: VoDependencies): Promise<void> {
  const { policy: current, trustsAuthority, admins } = vo.roster.view
  const isFounderInCharge = trustsAuthority && admins.some(({ id }) => id === FOUNDER)
  if (current || !isFounderInCharge || !vo.admin.canSign) return
  const policy = await readPolicy(vo, parts)
  if (policy) await vo.admin.setPolicy(policy)
}

/** Returns the stored policy, unless it is from a grid that this node has left. Without `names`, it covers only files. */
async function readPolicy(
  { authorityId }: Vo,
  { data, nodeKey }: VoDependencies,
): Promise<Pick<ActOf<'policy'>, 'edition' | 'text'> | undefined> {
  const bytes = await data.store('node').get('charter')
  if (bytes === undefined) return undefined
  const { edition, policy, signature } = policyShape(decode(bytes, { bytesMax: POLICY_BYTES_MAX }), 'stored policy')
  const isOurs = createCrypto(nodeKey).verify(authorityId, POLICY_CONTEXT, { edition, policy }, signature)
  return isOurs ? { edition, text: policy } : undefined
}

/** Returns the stored tickets, whose keys are the hexadecimal hashes of their secrets. */
async function readTickets(data: DataDirectory, node: string): Promise<ActOf<'ticket'>[]> {
  const tickets: ActOf<'ticket'>[] = []
  for await (const [hash, bytes] of data.store('tickets').iterator()) {
    const { expiresAtMs, usedBy } = ticketShape(decode(bytes, { bytesMax: TICKET_BYTES_MAX }), 'stored ticket')
    const ticket = toBase64url(Buffer.from(hash, 'hex'))
    tickets.push({ type: 'ticket', ticket, node, role: 'member', uses: usedBy ? 0 : 1, expiresAtMs, labels: [] })
  }
  return tickets
}
