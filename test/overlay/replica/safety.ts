import type { PeerId, Plain } from '../../../overlay/index.ts'
import { canonical } from '../../../overlay/replica/model/plain.ts'
import type { Entry } from '../../../overlay/replica/index.ts'
import type { Replica } from '../../../overlay/replica/raft/replica.ts'

/**
 * Checks Raft's safety properties (figure 3 of the paper) across all replicas of a group, including restarts. Each
 * check is incremental and runs right after any event that could violate it.
 */
export class Safety {
  /** Description of the first violation, if any. */
  broken: string | undefined
  readonly #leaders = new Map<number, PeerId>()
  /** Maps an index and term to the entry's content and the preceding entry's term. */
  readonly #entries = new Map<string, string>()
  /** Committed entries by index. */
  readonly #committed: { readonly term: number; readonly content: string; readonly inTerm: number }[] = []
  readonly #commitIndexes = new WeakMap<Replica, number>()
  readonly #applied: string[] = []
  #commitsCount = 0

  get commitsCount(): number {
    return this.#commitsCount
  }
  get leadersCount(): number {
    return this.#leaders.size
  }

  /** Checks election safety and leader completeness when a replica becomes leader. */
  led(peer: PeerId, replica: Replica): void {
    const { term, log } = replica.core
    const other = this.#leaders.get(term)
    if (other !== undefined && other !== peer)
      this.#recordViolation(`election safety: ${peer} and ${other} lead term ${term}`)
    this.#leaders.set(term, peer)
    for (const [index, committed] of this.#committed.entries()) {
      if (committed === undefined || committed.inTerm >= term || index < log.baseIndex) continue
      if (log.termAt(index) !== committed.term)
        this.#recordViolation(
          `leader completeness: ${peer} leads term ${term} without entry ${index} of term ${committed.term}`,
        )
    }
  }

  /**
   * Checks log matching by induction. If an index and term always identify the same entry and the same preceding term,
   * then two logs that share an entry also share all earlier ones.
   */
  wrote(entries: readonly Entry[], termBefore: number | undefined): void {
    let previous = termBefore
    for (const entry of entries) {
      const place = `${entry.index}@${entry.term}`
      const content = `${serialise(entry)} after ${previous}`
      const known = this.#entries.get(place)
      if (known === undefined) {
        if (previous !== undefined) this.#entries.set(place, content)
      } else if (previous !== undefined && known !== content)
        this.#recordViolation(`log matching: entry ${place} is ${content} and ${known}`)
      previous = entry.term
    }
  }

  /** Checks state machine safety: no two replicas commit different entries at the same index. */
  checkCommits(peer: PeerId, replica: Replica): void {
    const { core } = replica
    const seen = this.#commitIndexes.get(replica) ?? 0
    if (core.commitIndex <= seen) return
    this.#commitIndexes.set(replica, core.commitIndex)
    for (let index = Math.max(seen, core.log.baseIndex) + 1; index <= core.commitIndex; index++) {
      const entry = core.log.at(index)!
      const content = serialise(entry)
      const known = this.#committed[index]
      if (known === undefined) {
        this.#committed[index] = { term: entry.term, content, inTerm: core.term }
        this.#commitsCount++
      } else if (known.content !== content)
        this.#recordViolation(
          `state machine safety: at ${index} ${peer} has committed ${content}, another ${known.content}`,
        )
    }
  }

  /** Checks that no two services apply different commands at the same index. */
  applied(peer: PeerId, index: number, command: unknown): void {
    const content = serialise(command)
    const known = this.#applied[index]
    if (known !== undefined && known !== content)
      this.#recordViolation(`state machine safety: at ${index} ${peer} applies ${content}, another ${known}`)
    this.#applied[index] = content
  }

  #recordViolation(reason: string): void {
    this.broken ??= reason
  }
}

/** Serialises a value canonically, because parsing and decoding produce different key orders. */
function serialise(value: unknown): string {
  return JSON.stringify(canonical(value as Plain))
}
