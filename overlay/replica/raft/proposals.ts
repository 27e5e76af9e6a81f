import type { CommandContent, Entry } from '../model/index.ts'
import type { Outcome } from '../state/index.ts'

/** The limit on proposals waiting to be applied. Further ones get `busy`. */
const PROPOSAL_COUNT_MAX = 4_096

/** Receives a command's outcome, or undefined if leadership was lost first. */
export type Settle = (outcome: Outcome | undefined) => void

interface Proposal {
  readonly weight: number
  readonly key: string | undefined
  readonly settles: Settle[]
}

/** The log entries for which clients are waiting at the leader. */
export class Proposals {
  readonly #byIndex = new Map<number, Proposal>()
  readonly #indexByKey = new Map<string, number>()
  #weight = 0

  get weight(): number {
    return this.#weight
  }
  get isFull(): boolean {
    return this.#byIndex.size >= PROPOSAL_COUNT_MAX
  }

  /** Attaches a retried command to its pending entry. Returns false if there is none. */
  join(content: CommandContent, settle: Settle): boolean {
    const index = this.#indexByKey.get(keyOf(content))
    if (index === undefined) return false
    this.#byIndex.get(index)!.settles.push(settle)
    return true
  }

  add(entry: Entry, weight: number, settle: Settle): void {
    const key = entry.type === 'command' ? keyOf(entry) : undefined
    this.#byIndex.set(entry.index, { weight, key, settles: [settle] })
    if (key !== undefined) this.#indexByKey.set(key, entry.index)
    this.#weight += weight
  }

  /** Reports an entry's outcome to the waiting clients. */
  settle(index: number, outcome: Outcome | undefined): void {
    const proposal = this.#byIndex.get(index)
    if (proposal === undefined) return
    this.#byIndex.delete(index)
    if (proposal.key !== undefined) this.#indexByKey.delete(proposal.key)
    this.#weight -= proposal.weight
    for (const settle of proposal.settles) settle(outcome)
  }

  /** Releases all waiting clients after leadership is lost. They learn the outcome from the next leader. */
  abandon(): void {
    for (const index of [...this.#byIndex.keys()]) this.settle(index, undefined)
  }
}

function keyOf({ session, sequence, peer }: CommandContent): string {
  return `${session}:${sequence}:${peer}`
}
