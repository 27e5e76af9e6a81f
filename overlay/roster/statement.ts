import { shape, type Crypto, type PeerId, type Plain, type Shape, type ShapeOf } from '../env/index.ts'
import { rebuildShape } from '../replica/index.ts'
import {
  exactBytes,
  isMemberName,
  isVoName,
  nodeNameShape as nodeName,
  pinnedNamesShape,
  POLICY_CHARS_MAX,
  TICKET_DEPUTIES_MAX,
  toBase64url,
  quotaLimitsShape,
  queueSettingsShape,
} from '../vo/index.ts'
import { loginActs } from './logins.ts'

/**
 * The permanent format of the roster: the signed statements that say who is in a grid. The envelope never changes. A
 * later version adds kinds, or optional fields that are safe to ignore. See docs/design/trust.md.
 */

export const ROSTER_CONTEXT = 'roost/roster/1'
/** The longest body, which holds a policy with its escapes. */
export const BODY_CHARS_MAX = 2 * POLICY_CHARS_MAX + 4_096
/** The most predecessors of a statement. A log has several heads only if its key signs on several machines at once. */
export const AFTER_COUNT_MAX = 64
/** The most keys or statement ids in one field of a body. */
export const LIST_COUNT_MAX = 1_024
export const TICKET_USES_MAX = 10_000

function matching(isValid: (text: string) => boolean, expected: string): Shape<string> {
  return (value, path) => {
    if (typeof value !== 'string' || !isValid(value)) throw shape.malformed(path, expected)
    return value
  }
}

const id = matching((text) => /^[\w-]{43}$/.test(text), 'a statement id')
const ids = shape.list(id, LIST_COUNT_MAX)
const name = matching(isMemberName, 'a member name')
/** A Unix time that `Date` can represent. */
const time = shape.integer(0, 8e15)
/** The SHA-256 of a ticket's secret, in base64url. */
const ticket = id
/** Labels for the machines that join with a ticket, each as `name=value`. */
export const ticketLabelsShape = shape.list(shape.text(256), 16)

export const rosterStatementShape = shape.record({
  kind: shape.text(32),
  signer: shape.peerId,
  /** The appointment under which an admin signs, or the ticket of a deputy. Absent if the signer acts as a member. */
  appointment: shape.optional(shape.text(64)),
  /** The latest statements in the same log, which makes each log a hash chain. */
  after: shape.list(id, AFTER_COUNT_MAX),
  /** The time by the signer's clock. It never decides whether a statement is valid. */
  atMs: time,
  /** JSON text, so that a node can store, measure and forward a body that it does not understand. */
  body: shape.text(BODY_CHARS_MAX),
  signature: exactBytes(64),
})
export type RosterStatement = ShapeOf<typeof rosterStatementShape>

/** The two appointments that the `found` statement makes. Any other is named by the id of the statement that made it. */
export const RECOVERY = 'recovery'
export const FOUNDER = 'founder'

const actShape = shape.union({
  found: shape.record({
    member: shape.peerId,
    name,
    node: shape.peerId,
    nodeName,
    recovery: shape.peerId,
    /** For a migrated grid, when the last certificate from before the roster expires. */
    unlistedUntilMs: shape.optional(time),
    /** Whether only admins invite at first. If it is absent, everyone does. See `inviter`. */
    isInvitingRestricted: shape.optional(shape.boolean),
  }),
  ticket: shape.record({
    ticket,
    /** The node that issued the ticket, and is the first to be asked to redeem it. */
    node: shape.peerId,
    role: shape.oneOf('member', 'node'),
    uses: shape.integer(0, TICKET_USES_MAX),
    expiresAtMs: time,
    labels: ticketLabelsShape,
    /** The member who asked for the ticket, if that is not the signer. */
    requester: shape.optional(shape.peerId),
    /** The requester's session, if that is not the signer. Its logout cancels the ticket. */
    session: shape.optional(shape.peerId),
    /** The key that the secret derives, and its signature over `ticketEndorsement` in base64url. */
    key: shape.optional(shape.peerId),
    endorsement: shape.optional(shape.text(86)),
    /** The other nodes that may redeem the ticket. */
    deputies: shape.optional(
      shape.list(
        shape.record({ node: shape.peerId, owners: shape.list(shape.peerId, LIST_COUNT_MAX) }),
        TICKET_DEPUTIES_MAX,
      ),
    ),
  }),
  cancel: shape.record({ ticket }),
  admit: shape.record({
    node: shape.peerId,
    nodeName,
    /** Absent for a node that was admitted on a certificate from the authority. */
    ticket: shape.optional(ticket),
    /** The signature of the ticket's key over `ticketClaim`, in base64url. Required from a deputy. */
    claim: shape.optional(shape.text(86)),
    /** The node's signature from `signConsent`. Absent for a guest, and for a node that joined while it ran release 0.1. */
    consent: shape.optional(shape.text(86)),
    /** The user whom the claim and the consent name, if the ticket admits only the machine. */
    claimant: shape.optional(shape.peerId),
    /** Whether the user only shares the node's daemon. The statement then says nothing about the node. */
    isGuest: shape.optional(shape.boolean),
    /** The node's owner, with their signature over `possession` in base64url. */
    user: shape.optional(shape.record({ id: shape.peerId, name, proof: shape.text(86) })),
  }),
  appoint: shape.record({ member: shape.peerId, name, key: shape.peerId }),
  ...loginActs,
  rename: shape.record({ member: shape.peerId, name, replaces: ids }),
  rotate: shape.record({ key: shape.peerId }),
  /** Declares that the signing key is in a recovery file. */
  backup: shape.record({}),
  role: shape.record({
    member: shape.peerId,
    role: shape.oneOf('member', 'node'),
    /** The appointments that end. */
    ends: shape.list(shape.text(64), LIST_COUNT_MAX),
    keep: ids,
    replaces: ids,
  }),
  revoke: shape.record({
    keys: shape.list(shape.peerId, LIST_COUNT_MAX),
    /** The heads of the revoked keys' logs. Only they and their predecessors stay valid. */
    keep: ids,
    drainUntilMs: shape.optional(time),
    /** The admin declares that these machines run nothing any more. */
    isDead: shape.optional(shape.boolean),
  }),
  group: shape.record({
    group: matching(isVoName, 'a group name'),
    member: shape.peerId,
    isIn: shape.boolean,
    replaces: ids,
  }),
  /** Gives or takes back the right to invite, for a member or a group or, with neither, for everyone. */
  inviter: shape.record({
    member: shape.optional(shape.peerId),
    group: shape.optional(matching(isVoName, 'a group name')),
    isIn: shape.boolean,
    replaces: ids,
  }),
  policy: shape.record({
    edition: shape.integer(1),
    text: shape.text(POLICY_CHARS_MAX),
    /** Absent in a policy that release 0.1 stored, which covers only files. */
    names: shape.optional(pinnedNamesShape),
    replaces: ids,
  }),
  /** Sets the quota of a member or a group or, with neither, the default for members. Empty limits remove it. */
  quota: shape.record({
    member: shape.optional(shape.peerId),
    group: shape.optional(matching(isVoName, 'a group name')),
    limits: quotaLimitsShape,
    replaces: ids,
  }),
  /** Names the replica group that is the quota ledger, and the node that creates it. */
  ledger: shape.record({
    name: matching((text) => /^[0-9a-f]{16}$/.test(text), 'a ledger name'),
    node: shape.peerId,
    createdAtMs: time,
    replaces: ids,
  }),
  rebuild: rebuildShape,
  /** Starts or cancels moving everything off a node, before it is revoked. */
  retire: shape.record({ machine: shape.peerId, isRetiring: shape.boolean, replaces: ids }),
  /** Stops placements on a node or, without a reason, allows them again. */
  cordon: shape.record({ machine: shape.peerId, reason: shape.optional(shape.text(120)), replaces: ids }),
  /** Defines a named queue for jobs or, without settings, removes it. */
  queue: shape.record({
    queue: matching(isVoName, 'a queue name'),
    settings: shape.optional(queueSettingsShape),
    replaces: ids,
  }),
  dissolve: shape.record({}),
  /** See `Handover`. */
  handover: shape.record({
    member: shape.peerId,
    heir: shape.peerId,
    jobs: shape.list(shape.text(32), LIST_COUNT_MAX),
    volumes: shape.list(shape.text(64), LIST_COUNT_MAX),
    untilMs: time,
    /** The heads of the member's logs, as in `revoke`. */
    keep: ids,
    replaces: ids,
  }),
  mode: shape.record({ isClient: shape.boolean }),
  /** Starts moving everything off the signing node, before it gives up these admissions. An empty list cancels that. */
  leaving: shape.record({ admissions: ids }),
  /** Gives up these admissions of the signing node. */
  leave: shape.record({ admissions: ids }),
})

/** The meaning of a statement: its kind, as `type`, and its parsed body. */
export type Act = ShapeOf<typeof actShape>
export type ActOf<Type extends Act['type']> = Extract<Act, { readonly type: Type }>

/** A stored statement. */
export interface RosterEntry {
  readonly id: string
  readonly statement: RosterStatement
  /** Undefined if this version does not understand the statement. It is then passed on, but not obeyed. */
  readonly act: Act | undefined
  /** The name of its log; see `logOf`. */
  readonly log: string
  /** The length of the longest chain of predecessors. */
  readonly depth: number
}

export interface RosterSigner {
  readonly id: PeerId
  readonly crypto: Pick<Crypto, 'sign'>
  readonly appointment?: string | undefined
}

/** Names a log. A key has one log as a member, and one for each of its appointments. */
export function logOf(signer: PeerId, appointment?: string): string {
  return appointment === undefined ? signer : `${signer} ${appointment}`
}

/** Returns the value that is signed and hashed. It includes the authority's key, so it is valid in one grid only. */
export function contentOf(authority: PeerId, statement: Omit<RosterStatement, 'signature'>): Plain {
  const { kind, signer, appointment = null, after, atMs, body } = statement
  return [authority, kind, signer, appointment, after, atMs, body]
}

export function hashText(value: Plain, crypto: Pick<Crypto, 'hash'>): string {
  return toBase64url(crypto.hash(value))
}

export function readAct({ kind, body }: Pick<RosterStatement, 'kind' | 'body'>): Act | undefined {
  try {
    return actShape({ ...JSON.parse(body), type: kind }, 'body')
  } catch {
    return undefined
  }
}

/** Returns an upper bound on a statement's encoded size. */
export function bytesOf({ body, after }: RosterStatement): number {
  return 512 + 45 * after.length + (/^[ -~]*$/.test(body) ? 1 : 3) * body.length
}
