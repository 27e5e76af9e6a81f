import { availabilityOf, compareAvailability } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import type { FindAnswer } from '../ports/index.ts'
import { UNLIMITED_MS } from '../scheduling/index.ts'

/** A job with a shorter time limit loses little if its machine goes away, so it does not compete for the servers. */
const LONG_JOB_MS = 3_600_000

type Candidates = FindAnswer['candidates']
type Candidate = Candidates[number]
type Terms = Pick<JobDescription, 'limits' | 'children' | 'retries'>

/** Returns whether losing its machine costs a job much: it is long, would repeat its children's work, or may not start again. */
export function prefersSteady({ limits, children, retries }: Terms): boolean {
  return (limits.timeMs ?? UNLIMITED_MS) >= LONG_JOB_MS || children !== undefined || retries.nodeLoss === 0
}

/**
 * Orders free nodes by how likely a job is to finish on them: first by their lending hours and then, if it `prefersSteady`, by
 * their availability. It excludes no node, so it never leaves one idle.
 */
export class LookAhead {
  readonly #runMs: number
  readonly #hasLimit: boolean
  readonly #prefersSteady: boolean

  /** Without a description, all nodes are equal. */
  constructor(description: Terms | undefined) {
    this.#runMs = description ? (description.limits.timeMs ?? UNLIMITED_MS) : 0
    this.#hasLimit = description?.limits.timeMs !== undefined
    this.#prefersSteady = description !== undefined && prefersSteady(description)
  }

  /** Returns whether `count` of these nodes are good enough that a wider search is not worth its cost. */
  suffices(nodes: Candidates, count: number): boolean {
    const mayLeave = (node: Candidate): boolean => this.#prefersSteady && availabilityOf(node)?.kind === 'sometimes'
    return nodes.filter((node) => this.#lackingMs(node) === 0 && !mayLeave(node)).length >= count
  }

  /** Orders the nodes of equal rank. */
  breakTies(nodes: Candidates): Candidates {
    return nodes.toSorted((one, other) => other.rank - one.rank || this.#compare(one, other))
  }

  /** Moves the nodes whose hours end before the job's time limit to the back. */
  closingLast(nodes: Candidates): Candidates {
    const isClosing = (node: Candidate): boolean => this.#hasLimit && this.#lackingMs(node) > 0
    return nodes.toSorted((one, other) => Number(isClosing(one)) - Number(isClosing(other)))
  }

  /** Returns the nodes that no other one is preferred to. */
  best(nodes: Candidates): Candidates {
    const [first] = this.breakTies(nodes)
    return nodes.filter((node) => first && this.#compare(node, first) === 0)
  }

  #compare(one: Candidate, other: Candidate): number {
    // Whole hours, so that machines with the same schedule are equal.
    const lackingHours = (node: Candidate): number => Math.ceil(this.#lackingMs(node) / 3_600_000)
    const byHours = lackingHours(one) - lackingHours(other)
    if (byHours !== 0 || !this.#prefersSteady) return byHours
    return compareAvailability(availabilityOf(one), availabilityOf(other))
  }

  /** Returns by how much the job could outlast a node's lending hours. */
  #lackingMs({ attributes: { LentTime: seconds } }: Candidate): number {
    return typeof seconds === 'number' ? Math.max(0, this.#runMs - 1_000 * Math.max(0, seconds)) : 0
  }
}
