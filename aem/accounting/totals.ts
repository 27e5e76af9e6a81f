import { cpuMsOf, exitCodeOf, parseUnitId, submittedIdOf, type UsageRecord } from '../protocol/index.ts'

/** The keys by which usage can be grouped. Days and months are in UTC. */
export const GROUPINGS = ['user', 'job', 'node', 'day', 'month'] as const
export type Grouping = (typeof GROUPINGS)[number]

/** The combined usage of a group of units. */
export interface UsageTotal {
  /** The group's key: a user, job or node id, or a date such as `2026-11-22`. */
  readonly key: string
  /** The job's name, if the totals are grouped by job. */
  readonly name?: string
  readonly jobsCount: number
  readonly unitsCount: number
  /** Units that did not exit with 0. */
  readonly failedCount: number
  /** The total CPU time. */
  readonly cpuMs: number
  /** Allocated cores multiplied by the time for which they were allocated, whether or not they were busy. */
  readonly coreMs: number
  /** Allocated GPUs multiplied by the time for which they were allocated. Absent if there were none. */
  readonly gpuMs?: number
  /** The highest peak memory of any one unit. */
  readonly memoryBytes: number
  readonly readBytes: number
  readonly writtenBytes: number
}

/** Sums usage records incrementally. The caller must remove duplicates. */
export class Totals {
  readonly #grouping: Grouping
  readonly #groups = new Map<string, { total: UsageTotal; readonly jobs: Set<string> }>()

  constructor(grouping: Grouping) {
    this.#grouping = grouping
  }

  add(record: UsageRecord): void {
    const jobId = submittedIdOf(parseUnitId(record.unitId)!.jobId)
    const key = keyOf(record, jobId, this.#grouping)
    const group = this.#groups.get(key) ?? { total: { ...ZERO_TOTAL, key }, jobs: new Set() }
    const { usage, cores, milliGpus = 0, exit, name } = record
    const { total, jobs } = group
    jobs.add(jobId)
    const gpuMs = (total.gpuMs ?? 0) + Math.ceil((milliGpus * wallMsOf(record)) / 1_000)
    group.total = {
      key,
      ...(this.#grouping === 'job' && { name }),
      jobsCount: jobs.size,
      unitsCount: total.unitsCount + 1,
      failedCount: total.failedCount + (exitCodeOf({ state: 'exited', exit }) === 0 ? 0 : 1),
      cpuMs: total.cpuMs + (cpuMsOf(usage) ?? 0),
      coreMs: total.coreMs + cores * wallMsOf(record),
      ...(gpuMs > 0 && { gpuMs }),
      memoryBytes: Math.max(total.memoryBytes, usage.memoryBytes ?? 0),
      readBytes: total.readBytes + (usage.readBytes ?? 0),
      writtenBytes: total.writtenBytes + (usage.writtenBytes ?? 0),
    }
    this.#groups.set(key, group)
  }

  /** Returns the totals, largest core time first. Days and months are in chronological order. */
  list(): UsageTotal[] {
    const totals = [...this.#groups.values()].map(({ total }) => total)
    const isTime = this.#grouping === 'day' || this.#grouping === 'month'
    return totals.toSorted((one, other) => (isTime ? compare(one.key, other.key) : other.coreMs - one.coreMs))
  }
}

const ZERO_TOTAL = {
  jobsCount: 0,
  unitsCount: 0,
  failedCount: 0,
  cpuMs: 0,
  coreMs: 0,
  memoryBytes: 0,
  readBytes: 0,
  writtenBytes: 0,
}

/** Returns a unit's measured run time, or the difference between its start and end times if none was measured. */
export function wallMsOf({ usage, startedAtMs, endedAtMs }: UsageRecord): number {
  return usage.wallMs ?? Math.max(0, endedAtMs - startedAtMs)
}

function keyOf({ owner, node, endedAtMs }: UsageRecord, jobId: string, grouping: Grouping): string {
  switch (grouping) {
    case 'user':
      return owner
    case 'job':
      return jobId
    case 'node':
      return node
    case 'day':
      return new Date(endedAtMs).toISOString().slice(0, 10)
    case 'month':
      return new Date(endedAtMs).toISOString().slice(0, 7)
  }
}

function compare(one: string, other: string): number {
  return one < other ? -1 : 1
}
