import type { ErrorRecord } from '../../error/index.ts'
import type { PeerId } from '../../env/index.ts'
import { weigh, type CommandContent, type DefinedValue } from '../model/index.ts'

/** The result of an applied command. */
export type Result =
  | { readonly type: 'done'; readonly result: DefinedValue }
  | { readonly type: 'failed'; readonly error: ErrorRecord }

/** The reason why a command was not applied and never will be. */
export type Refusal =
  /** The session is unknown. An earlier attempt at this command may have been applied. */
  | { readonly type: 'expired' }
  /** The client has reported that it no longer waits for this command. */
  | { readonly type: 'settled' }

export type Outcome =
  | Result
  | Refusal
  | { readonly type: 'opened'; readonly session: number }
  | { readonly type: 'busy' }

interface Session {
  readonly peer: PeerId
  usedMs: number
  settled: number
  readonly results: Map<number, Result>
  weight: number
}

/** A session in a snapshot, without its results. */
export interface SessionRow {
  readonly session: number
  readonly peer: PeerId
  readonly usedMs: number
  readonly settled: number
}

/** A cached result in a snapshot. */
export interface ResultRow {
  readonly session: number
  readonly sequence: number
  readonly result: Result
}

/**
 * The maximum number of sessions. The session limits are part of the protocol version: replicas that use different
 * values diverge.
 */
export const SESSION_COUNT_MAX = 1_024
/** The maximum number of sessions per peer. Its least recently used session is evicted. */
export const SESSION_PER_PEER_MAX = 64
/** The number of results cached per session, and thus the limit on a client's commands in flight. */
export const SESSION_WINDOW = 256
/**
 * The maximum weight of all cached results. Beyond it, the least recently used session is evicted. Error texts count
 * towards the weight, so releases that word an error differently can disagree about an eviction at this limit.
 */
const RESULT_WEIGHT_MAX = 33_554_432
/** A session expires after being idle for this long, in group time. */
export const SESSION_MS = 3_600_000
/** A full table evicts a session that has been idle for this long. If there is none, new clients must wait. */
export const SESSION_IDLE_MS = 60_000

/**
 * Deduplicates retried commands (dissertation 6.3). Each session caches the results that its client may still be
 * waiting for. Sessions are replicated state: only log entries change them, and snapshots include them. A session's id
 * is the index of the entry that opened it, so a delayed duplicate cannot revive an expired session.
 *
 * A client may have several commands in flight, which can enter the log in any order. Results are therefore kept by
 * sequence number, starting at the lowest outstanding one.
 */
export class Sessions {
  /** The sessions by id, least recently used first. */
  readonly #sessions = new Map<number, Session>()
  #weight = 0

  open(session: number, peer: PeerId, atMs: number): Outcome {
    this.#expire(atMs)
    const own = [...this.#sessions].filter(([, other]) => other.peer === peer)
    if (own.length >= SESSION_PER_PEER_MAX) this.#end(own[0]![0])
    if (this.#sessions.size >= SESSION_COUNT_MAX && !this.#evictIdle(atMs)) return { type: 'busy' }
    this.#sessions.set(session, { peer, usedMs: atMs, settled: 1, results: new Map(), weight: 0 })
    return { type: 'opened', session }
  }

  /** Applies a command, unless it is a duplicate or falls outside its session's window. */
  run(entry: CommandContent, atMs: number, apply: () => Result): Outcome {
    const session = this.#use(entry, atMs)
    if (session === undefined) return { type: 'expired' }
    this.#settle(session, entry.settled)
    if (entry.sequence < session.settled) return { type: 'settled' }
    const known = this.recall(session.results, entry.sequence)
    if (known) return known
    if (entry.sequence >= session.settled + SESSION_WINDOW) return { type: 'busy' }
    const result = apply()
    this.#keep(session, entry.sequence, result)
    return result
  }

  hasRun({ session, sequence }: CommandContent): boolean {
    return this.#sessions.get(session)?.results.has(sequence) === true
  }

  /** The result of a command that was applied before. */
  recall(results: ReadonlyMap<number, Result>, sequence: number): Result | undefined {
    return results.get(sequence)
  }

  /** Copies the state for a snapshot: at most `SESSION_COUNT_MAX` sessions with `SESSION_WINDOW` results each. */
  copy(): { readonly rows: SessionRow[]; readonly results: ResultRow[] } {
    const rows: SessionRow[] = []
    const results: ResultRow[] = []
    for (const [session, { peer, usedMs, settled, results: kept }] of this.#sessions) {
      rows.push({ session, peer, usedMs, settled })
      for (const [sequence, result] of kept) results.push({ session, sequence, result })
    }
    return { rows, results }
  }

  clear(): void {
    this.#sessions.clear()
    this.#weight = 0
  }

  /** Restores a session. Rows must be passed in the order that `copy` returned. */
  restore({ session, peer, usedMs, settled }: SessionRow): void {
    this.#sessions.set(session, { peer, usedMs, settled, results: new Map(), weight: 0 })
  }

  restoreResult({ session: id, sequence, result }: ResultRow): void {
    const session = this.#sessions.get(id)
    if (session) this.#keep(session, sequence, result)
  }

  #use({ session: id, peer }: CommandContent, atMs: number): Session | undefined {
    this.#expire(atMs)
    const session = this.#sessions.get(id)
    if (session === undefined || session.peer !== peer) return undefined
    session.usedMs = atMs
    this.#sessions.delete(id)
    this.#sessions.set(id, session)
    return session
  }

  #settle(session: Session, settled: number): void {
    if (settled <= session.settled) return
    session.settled = settled
    for (const [sequence, result] of session.results) if (sequence < settled) this.#drop(session, sequence, result)
  }

  #keep(session: Session, sequence: number, result: Result): void {
    const weight = weigh(result, Infinity)
    session.results.set(sequence, result)
    session.weight += weight
    this.#weight += weight
    while (this.#weight > RESULT_WEIGHT_MAX && this.#sessions.size > 1) this.#end(this.#oldest()!)
  }

  #drop(session: Session, sequence: number, result: Result): void {
    const weight = weigh(result, Infinity)
    session.results.delete(sequence)
    session.weight -= weight
    this.#weight -= weight
  }

  #expire(atMs: number): void {
    for (let oldest = this.#oldest(); oldest !== undefined; oldest = this.#oldest()) {
      if (this.#sessions.get(oldest)!.usedMs + SESSION_MS > atMs) return
      this.#end(oldest)
    }
  }

  #evictIdle(atMs: number): boolean {
    const oldest = this.#oldest()!
    if (this.#sessions.get(oldest)!.usedMs + SESSION_IDLE_MS > atMs) return false
    this.#end(oldest)
    return true
  }

  #oldest(): number | undefined {
    return this.#sessions.keys().next().value
  }

  #end(id: number): void {
    this.#weight -= this.#sessions.get(id)!.weight
    this.#sessions.delete(id)
  }
}
