import type { Crypto, PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { fromBase64url, possession, POSSESSION_CONTEXT } from '../vo/index.ts'
import { isProvenCredential, isProvenLogin } from './logins.ts'
import { isProvenConsent } from './consent.ts'
import { deputyLogsOf, hasTicketProofs } from './deputies.ts'
import { headsOf, Logs } from './logs.ts'
import {
  AFTER_COUNT_MAX,
  BODY_CHARS_MAX,
  bytesOf,
  contentOf,
  FOUNDER,
  hashText,
  logOf,
  readAct,
  RECOVERY,
  ROSTER_CONTEXT,
  type Act,
  type RosterEntry,
  type RosterSigner,
  type RosterStatement,
} from './statement.ts'
import { RosterView } from './view.ts'
import { AS_NODE, nodeLogsOf, fitsNodeLog, NODE_LOG_BYTES_MAX } from './node-log.ts'

export interface RosterLimits {
  /** The size at which one log accepts no more statements. */
  readonly logBytesMax: number
  /** The size at which the roster accepts only the statements of active admins, so that they can still revoke. */
  readonly bytesMax: number
  /** The size at which invalid statements are discarded. Until then they are kept, as a conflict may validate them. */
  readonly invalidBytesMax: number
}

const MIB = 1024 * 1024
/** A ticket or an admission counts as about 800 bytes, so one member can admit 20,000 machines. */
const LIMITS: RosterLimits = { logBytesMax: 16 * MIB, bytesMax: 64 * MIB, invalidBytesMax: 4 * MIB }

export interface RosterOptions {
  /** The authority's key in peer id form. */
  readonly authority: PeerId
  readonly fingerprint: string
  readonly crypto: Pick<Crypto, 'hash' | 'verify'>
  readonly limits?: RosterLimits
}

export interface MergeResult {
  readonly added: readonly RosterStatement[]
  /** Whether a statement was skipped because one that it depends on is missing. */
  readonly hasGaps: boolean
  /** Whether the merge stopped at a bad signature. */
  readonly isForged: boolean
}

/**
 * A node's copy of the grid's membership statements: a grow-only set, whose merge is the union. Storing a statement
 * does not make it valid; `view` decides that from the whole set.
 */
export class Roster {
  readonly #options: RosterOptions
  readonly #limits: RosterLimits
  readonly #listeners = new Set<(added: readonly RosterStatement[]) => void>()
  /** The size of each log that a stored statement has opened. No other log is accepted, which keeps outsiders out. */
  readonly #logBytes = new Map<string, number>()
  #bytes = 0
  #logs = new Logs()
  #summary: Summary
  #view: RosterView | undefined

  /** `stored` holds the statements of an earlier run in their original order. Their signatures are not checked again. */
  constructor(options: RosterOptions, stored: readonly RosterStatement[] = []) {
    this.#options = options
    this.#limits = options.limits ?? LIMITS
    this.#summary = new Summary(options.crypto)
    this.#load(stored)
  }

  get authority(): PeerId {
    return this.#options.authority
  }

  get view(): RosterView {
    return (this.#view ??= new RosterView(this.#logs, this.authority))
  }

  /** All entries in order of arrival, in which each follows those that it depends on. */
  get entries(): readonly RosterEntry[] {
    return this.#logs.all
  }

  get summary(): Summary {
    return this.#summary
  }

  /** Returns how full the roster and a member's own log are, as shares of their limits. */
  usageOf(member: PeerId = ''): { readonly totalShare: number; readonly memberShare: number } {
    const { bytesMax, logBytesMax } = this.#limits
    return { totalShare: this.#bytes / bytesMax, memberShare: (this.#logBytes.get(member) ?? 0) / logBytesMax }
  }

  has(id: string): boolean {
    return this.#logs.get(id) !== undefined
  }

  /** Calls `listener` after each merge that adds statements. Returns a function that unsubscribes. */
  watch(listener: (added: readonly RosterStatement[]) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /**
   * Adds the statements that are authentic and whose dependencies are stored. A peer that is not admitted cannot add to
   * a log that has ended, so a removed key needs an accomplice inside the grid to be heard at all.
   */
  merge(statements: readonly RosterStatement[], source: 'admitted' | 'unadmitted' = 'admitted'): MergeResult {
    const before = this.view
    const added: RosterStatement[] = []
    let [hasGaps, isForged] = [false, false]
    for (const statement of statements) {
      const id = this.#idOf(statement)
      if (this.#logs.get(id)) continue
      const entry = this.#link(id, statement)
      hasGaps ||= !entry
      if (!entry || !this.#hasRoom(entry, before)) continue
      if (source === 'unadmitted' && before.hasEnded(entry.log)) continue
      const opener = this.#logs.get(statement.appointment ?? '')
      isForged = !this.#isAuthentic(entry) || !hasTicketProofs(entry, opener, this.#options.crypto)
      if (isForged) break
      this.#add(entry)
      added.push(statement)
    }
    const kept = added.length > 0 && this.#discardInvalid() ? added.filter((one) => this.#has(one)) : added
    if (kept.length > 0) for (const listener of this.#listeners) listener(kept)
    return { added: kept, hasGaps, isForged }
  }

  /** Signs the next statement of the signer's log without adding it. Throws `USAGE` if the act exceeds a limit. */
  sign({ type: kind, ...fields }: Act, { id, appointment, crypto }: RosterSigner, wallMs: number): RosterStatement {
    const body = JSON.stringify(fields)
    if (body.length > BODY_CHARS_MAX || !readAct({ kind, body }))
      throw new RoostError('USAGE', `the ${kind} statement is invalid or too large`)
    const after = headsOf(this.#logs.read('under' in fields ? fields.under : logOf(id, appointment))).slice(
      0,
      AFTER_COUNT_MAX,
    )
    const content = { kind, signer: id, ...(appointment && { appointment }), after, atMs: Math.floor(wallMs), body }
    return { ...content, signature: crypto.sign(ROSTER_CONTEXT, contentOf(this.authority, content)) }
  }

  /** Signs and adds a statement, and returns its id. Throws `CONFLICT` if the roster does not accept it. */
  append(act: Act, signer: RosterSigner, wallMs: number): string {
    const statement = this.sign(act, signer, wallMs)
    if (this.merge([statement]).added.length > 0) return this.#idOf(statement)
    throw new RoostError('CONFLICT', "the grid's roster accepts no more statements from this key", {
      hint: 'ask another member or an admin to run the command',
    })
  }

  /** Returns an independent copy, on which a change can be tried. */
  copy(): Roster {
    return new Roster(
      this.#options,
      this.entries.map(({ statement }) => statement),
    )
  }

  #load(statements: readonly RosterStatement[]): void {
    this.#logBytes.set(this.authority, 0)
    for (const statement of statements) {
      const entry = this.#link(this.#idOf(statement), statement)
      if (entry) this.#add(entry)
    }
  }

  #idOf(statement: RosterStatement): string {
    return hashText(contentOf(this.authority, statement), this.#options.crypto)
  }

  #has(statement: RosterStatement): boolean {
    return this.#logs.get(this.#idOf(statement)) !== undefined
  }

  /** Returns the entry for a statement, or undefined if its log or a predecessor is unknown. */
  #link(id: string, statement: RosterStatement): RosterEntry | undefined {
    const act = readAct(statement)
    const log = act?.type === 'login' ? act.under : logOf(statement.signer, statement.appointment)
    if (!this.#logBytes.has(log)) return undefined
    let depth = 0
    for (const before of statement.after) {
      const predecessor = this.#logs.get(before)
      if (predecessor?.log !== log) return undefined
      depth = Math.max(depth, predecessor.depth + 1)
    }
    return { id, statement, act, log, depth }
  }

  #hasRoom(entry: RosterEntry, { appointments }: RosterView): boolean {
    const { log, statement } = entry
    const bytes = bytesOf(statement)
    const logBytes = (this.#logBytes.get(log) ?? 0) + bytes
    if (statement.appointment === AS_NODE && (!fitsNodeLog(entry) || logBytes > NODE_LOG_BYTES_MAX)) return false
    if (logBytes > this.#limits.logBytesMax) return false
    const isAdmin = appointments.some(({ id, key, isActive }) => isActive && logOf(key, id) === log)
    return this.#bytes + bytes <= (isAdmin ? 2 : 1) * this.#limits.bytesMax
  }

  #isAuthentic({ statement, act }: RosterEntry): boolean {
    const { authority, fingerprint, crypto } = this.#options
    if (!crypto.verify(statement.signer, ROSTER_CONTEXT, contentOf(authority, statement), statement.signature))
      return false
    if (act?.type === 'credential') return isProvenCredential(act, this.#options)
    if (act?.type === 'login') {
      const credential = this.#logs.get(act.under)?.act
      return credential?.type === 'credential' && isProvenLogin(act, credential, statement.signer, this.#options)
    }
    if (act?.type !== 'admit') return true
    if (act.consent !== undefined && !isProvenConsent(act, this.#options)) return false
    if (!act.user) return true
    // Without the user's own signature, an inviter could rename a member or attribute machines to them.
    const ticket = act.ticket === undefined ? undefined : fromBase64url(act.ticket)
    const stated = possession({ fingerprint, node: act.node, name: act.user.name, ...(ticket && { ticket }) })
    return crypto.verify(act.user.id, POSSESSION_CONTEXT, stated, fromBase64url(act.user.proof) ?? new Uint8Array())
  }

  #add(entry: RosterEntry): void {
    const bytes = bytesOf(entry.statement)
    this.#logs.add(entry)
    this.#summary.add(entry.id)
    this.#bytes += bytes
    this.#logBytes.set(entry.log, (this.#logBytes.get(entry.log) ?? 0) + bytes)
    for (const log of [
      ...logsOpenedBy(entry),
      ...nodeLogsOf(entry),
      ...deputyLogsOf(entry).map((opened) => opened.log),
    ])
      if (!this.#logBytes.has(log)) this.#logBytes.set(log, 0)
    this.#view = undefined
  }

  /** Discards the invalid statements if they exceed their limit, and returns whether it did. */
  #discardInvalid(): boolean {
    if (this.#bytes <= this.#limits.invalidBytesMax) return false
    const { valid } = this.view
    const invalidBytes = this.entries.reduce((sum, entry) => sum + (valid.has(entry) ? 0 : bytesOf(entry.statement)), 0)
    if (invalidBytes <= this.#limits.invalidBytesMax) return false
    this.#logs = new Logs()
    this.#summary = new Summary(this.#options.crypto)
    this.#logBytes.clear()
    this.#bytes = 0
    // The view lists valid statements in an order in which each depends only on earlier ones.
    this.#load([...valid].map(({ statement }) => statement))
    return true
  }
}

function logsOpenedBy({ id, act }: RosterEntry): string[] {
  if (act?.type === 'found') return [act.member, logOf(act.member, FOUNDER), logOf(act.recovery, RECOVERY)]
  if (act?.type === 'appoint') return [act.member, logOf(act.key, id)]
  if (act?.type === 'credential') return [id]
  if (act?.type === 'login') return [act.key]
  if (act?.type === 'rotate') return [logOf(act.key, id)]
  return act?.type === 'admit' && act.user ? [act.user.id] : []
}

/** A two-level hash tree over statement ids, with which two nodes find the parts of their rosters that differ. */
class Summary {
  readonly #crypto: Pick<Crypto, 'hash'>
  readonly #buckets = new Map<string, { readonly ids: string[]; hash?: string }>()
  #digest: string | undefined

  constructor(crypto: Pick<Crypto, 'hash'>) {
    this.#crypto = crypto
  }

  add(id: string): void {
    const ids = this.#buckets.get(id.charAt(0))?.ids ?? []
    ids.push(id)
    this.#buckets.set(id.charAt(0), { ids })
    this.#digest = undefined
  }

  /** The hash of the whole set. */
  get digest(): string {
    return (this.#digest ??= hashText(this.buckets, this.#crypto))
  }

  /** For each first character of an id, that character followed by the hash of all such ids. */
  get buckets(): string[] {
    return [...this.#buckets]
      .map(([letter, bucket]) => letter + (bucket.hash ??= hashText(bucket.ids.toSorted(), this.#crypto)))
      .sort()
  }

  /** Returns a test for whether a node with these buckets may lack a statement. */
  mayLack(theirs: readonly string[]): (id: string) => boolean {
    const letters = new Set(this.buckets.filter((bucket) => !theirs.includes(bucket)).map(([letter]) => letter))
    return (id) => letters.has(id.charAt(0))
  }
}
