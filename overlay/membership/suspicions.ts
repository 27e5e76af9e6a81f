import type { PeerId } from '../env/index.ts'
import { sizeFactor, type MembershipOptions } from './options.ts'

/** An open suspicion: its accusers in order of arrival, and the deadline for refuting it. */
interface Suspicion {
  readonly sinceMs: number
  readonly from: PeerId[]
  deadlineMs: number
  /** Whether the whole group hears of it by gossip. Otherwise only its accusers and confirmers know. */
  isGossiped: boolean
}

/**
 * Tracks suspects and their deadlines. A lone accuser may be the faulty node, so the timeout starts long and shrinks
 * with each independent confirmation (Lifeguard, section IV-B).
 */
export class Suspicions {
  readonly #options: MembershipOptions
  /** At most one suspicion per member. */
  #suspicions: Map<PeerId, Suspicion> | undefined

  constructor(options: MembershipOptions) {
    this.#options = options
  }

  has(peer: PeerId): boolean {
    return this.#suspicions?.has(peer) ?? false
  }

  /** Returns the node that first suspected the peer. */
  firstAccuser(peer: PeerId): PeerId | undefined {
    return this.#suspicions?.get(peer)?.from[0]
  }

  isGossiped(peer: PeerId): boolean {
    return this.#suspicions?.get(peer)?.isGossiped ?? false
  }

  noteGossiped(peer: PeerId): void {
    const suspicion = this.#suspicions?.get(peer)
    if (suspicion !== undefined) suspicion.isGossiped = true
  }

  /**
   * Records that `from` suspects the peer. `graceMs` extends a new suspicion. Returns the new deadline, or undefined if
   * nothing changed.
   */
  raise(
    { peer, from }: { readonly peer: PeerId; readonly from: PeerId },
    {
      nowMs,
      livingCount,
      graceMs = 0,
    }: { readonly nowMs: number; readonly graceMs?: number; readonly livingCount: number },
  ): { readonly deadlineMs: number } | undefined {
    const wanted = confirmationsWanted(this.#options, livingCount)
    let suspicion = this.#suspicions?.get(peer)
    if (suspicion === undefined) {
      suspicion = { sinceMs: nowMs + graceMs, from: [from], deadlineMs: 0, isGossiped: false }
      ;(this.#suspicions ??= new Map()).set(peer, suspicion)
    } else {
      if (suspicion.from.length > wanted || suspicion.from.includes(from)) return undefined
      suspicion.from.push(from)
    }
    const { suspicionMs, suspicionFactorMax } = this.#options
    const minMs = suspicionMs * sizeFactor(livingCount)
    const limits = { minMs, maxMs: minMs * suspicionFactorMax }
    suspicion.deadlineMs = suspicion.sinceMs + suspicionTimeoutMs(limits, { count: suspicion.from.length - 1, wanted })
    return suspicion
  }

  /** Returns the time left to refute: 0 or less if expired, undefined if the peer is not a suspect. */
  leftMs(peer: PeerId, nowMs: number): number | undefined {
    const suspicion = this.#suspicions?.get(peer)
    return suspicion && suspicion.deadlineMs - nowMs
  }

  /** Extends all deadlines. */
  extend(byMs: number): void {
    for (const suspicion of this.#suspicions?.values() ?? []) suspicion.deadlineMs += byMs
  }

  end(peer: PeerId): void {
    if (this.#suspicions?.delete(peer) && this.#suspicions.size === 0) this.#suspicions = undefined
  }
}

/**
 * Returns the suspicion timeout, which falls logarithmically from `maxMs` to `minMs` with the number of independent
 * confirmations (Lifeguard, section IV-B).
 */
export function suspicionTimeoutMs(
  limits: { readonly minMs: number; readonly maxMs: number },
  confirmations: { readonly count: number; readonly wanted: number },
): number {
  if (confirmations.wanted < 1) return limits.minMs
  const share = Math.log(confirmations.count + 1) / Math.log(confirmations.wanted + 1)
  return Math.max(limits.minMs, limits.maxMs - (limits.maxMs - limits.minMs) * share)
}

/** Returns how many confirmations to expect. Neither the suspect nor the first accuser can confirm. */
function confirmationsWanted({ confirmationCount }: MembershipOptions, livingCount: number): number {
  return Math.max(0, Math.min(confirmationCount, livingCount - 1))
}
