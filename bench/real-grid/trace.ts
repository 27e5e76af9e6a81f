import type { Attributes, CellSettings, PeerId } from '../../overlay/index.ts'

/** What happened to a real grid, in enough detail to repeat it in the simulator. Times count from the start. */
export interface Trace {
  readonly settings: CellSettings
  readonly delayMs: number
  readonly nodes: TracedNode[]
  readonly queries: TracedQuery[]
  /** The period of churn, during which traffic is measured. */
  readonly churn: { fromMs: number; untilMs: number }
}

export interface TracedNode {
  readonly id: PeerId
  readonly name: string
  readonly addresses: readonly string[]
  readonly attributes: Attributes
  readonly joinedMs: number
  diedMs?: number
}

export interface TracedQuery {
  readonly atMs: number
  readonly asker: PeerId
  /** The query matches if each of these attributes is at least `from` and below `until`. */
  readonly ranges: readonly { readonly name: string; readonly from: number; readonly until: number }[]
  readonly count: number
}

/** What was measured in one run of a trace. */
export interface Observations {
  readonly answers: Answer[]
  /** The encoded messages sent during churn, in bytes by protocol name. */
  readonly bytes: Record<string, number>
  /** The tables of the nodes that were up at the end. */
  readonly tables: { homeCount: number; descriptorCount: number; groupingCount: number; epoch: number }[]
}

export interface Answer {
  readonly query: TracedQuery
  readonly found: readonly PeerId[]
  readonly contactCount: number
  readonly elapsedMs: number
}

/** The count of a query that asks for every match. */
export const ALL = 1_000
export const FIND_TIMEOUT_MS = 10_000

export function whereOf({ ranges }: TracedQuery): string {
  return ranges.map(({ name, from, until }) => `${name} >= ${from} && ${name} < ${until}`).join(' && ')
}

export function matches({ ranges }: TracedQuery, { attributes }: TracedNode): boolean {
  return ranges.every(({ name, from, until }) => Number(attributes[name]) >= from && Number(attributes[name]) < until)
}
