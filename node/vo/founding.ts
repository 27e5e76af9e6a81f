import { CERTIFICATE_MS, shape, toBase64url, type Roster, type RosterSigner } from '../../overlay/index.ts'
import { decode } from '../codec/index.ts'
import type { DataDirectory } from '../data/index.ts'
import type { Authority } from './authority.ts'
import { CredentialFiles } from './credential-files.ts'

/** The table in which the first release stored tickets, under the hexadecimal hash of their secret. */
export const RELEASED_TICKETS = 'tickets'

const releasedTicket = shape.record({ expiresAtMs: shape.integer(), usedBy: shape.optional(shape.record({})) })

/**
 * Starts the roster on the first machine, with its user as the admin. For a grid that the first release created, this
 * is the migration, and it takes over the unexpired tickets.
 */
export async function foundRoster(
  roster: Roster,
  {
    data,
    authority,
    founder,
    name,
    node,
    nodeName,
    isNew,
    wallMs,
  }: {
    readonly data: DataDirectory
    readonly authority: Authority
    readonly founder: RosterSigner
    readonly name: string
    readonly node: string
    readonly nodeName: string | undefined
    /** False for a migration. */
    readonly isNew: boolean
    readonly wallMs: number
  },
): Promise<void> {
  const recovery = (await new CredentialFiles(data).createRecoveryKey()).id
  const origin = isNew ? { isInvitingRestricted: true } : { unlistedUntilMs: Math.floor(wallMs) + CERTIFICATE_MS }
  roster.append(
    { type: 'found', member: founder.id, name, node, ...(nodeName && { nodeName }), recovery, ...origin },
    authority.signer,
    wallMs,
  )
  for await (const [hash, bytes] of data.store(RELEASED_TICKETS).iterator()) {
    const { expiresAtMs, usedBy } = releasedTicket(decode(bytes, { bytesMax: 1_024 }), 'stored ticket')
    if (expiresAtMs <= wallMs) continue
    const ticket = toBase64url(Buffer.from(hash, 'hex'))
    roster.append(
      { type: 'ticket', ticket, node, role: 'member', uses: usedBy ? 0 : 1, expiresAtMs, labels: [] },
      founder,
      wallMs,
    )
  }
}
