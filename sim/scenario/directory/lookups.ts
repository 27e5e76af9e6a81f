import type { Rng } from '../../../overlay/env/index.ts'
import { divide, quantile } from '../../metrics/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Section } from '../scenario.ts'
import type { DirectoryGrid, Member } from './grid.ts'
import type { Services } from './services.ts'
import type { Job } from './testbed.ts'

/** A controller publishes a signed record within 60 s of the submission. */
const RECORD_AGE_MS = 60_000 + 2 * CYCLE_MS

export type LookupKind = 'job' | 'application' | 'record'

/** `stale` is an answer that names a former controller or publisher. */
type Verdict = 'right' | 'stale' | 'missing'

interface Lookup {
  readonly kind: LookupKind
  readonly cycle: number
  readonly startedMs: number
  readonly asker: Member
  /** The controller or publisher that the answer must name. */
  readonly target: Member
  /** `void` if the asker or the target left before the answer came. */
  verdict?: Verdict | 'void'
  tookMs?: number
}

/** Starts lookups at random nodes, and checks each answer against the truth. */
export class Lookups {
  readonly #grid: DirectoryGrid
  readonly #services: Services
  readonly #rng: Rng
  readonly #all: Lookup[] = []
  readonly #requested: LookupKind[] = []

  constructor(grid: DirectoryGrid, services: Services, rng: Rng) {
    this.#grid = grid
    this.#services = services
    this.#rng = rng
  }

  get isDone(): boolean {
    return this.#all.every(({ verdict, asker }) => verdict !== undefined || asker.endedMs < Infinity)
  }

  /** Describes the job and application lookups that have ended, for a progress line. */
  get tally(): string {
    const ended = this.#all.filter(({ kind, verdict = 'void' }) => kind !== 'record' && verdict !== 'void')
    return `${ended.filter(({ verdict }) => verdict !== 'right').length} of ${ended.length} lookups failed`
  }

  /** Starts a lookup of something that exists now. It counts as skipped if there is no such thing. */
  start(kind: LookupKind, cycle: number): void {
    this.#requested.push(kind)
    if (kind === 'application') {
      const { name, publisher: target } =
        this.#pick(this.#services.applications, (one) => one.isPublished && one.publisher?.endedMs === Infinity) ?? {}
      if (name === undefined || target === undefined) return
      return this.#run({ kind, cycle, target }, async ({ node }) => {
        const publishers = await node.findPublishers(name)
        if (publishers.some((id) => id !== target.id)) return 'stale'
        return publishers.length > 0 ? 'right' : 'missing'
      })
    }
    const job = this.#pickJob(kind === 'job' ? CYCLE_MS : RECORD_AGE_MS)
    if (job === undefined) return
    const { epoch, controller } = job.log
    this.#run({ kind, cycle, target: this.#grid.member(controller)! }, async ({ node }) => {
      const isRight =
        kind === 'job' ? (await node.findController(job.id)) === controller : (await node.findEpoch(job.id)) >= epoch
      return isRight ? 'right' : 'stale'
    })
  }

  /** Summarises the lookups of some kinds. One that never ended has failed. */
  summary(...kinds: LookupKind[]): Section {
    const started = this.#all.filter(({ kind }) => kinds.includes(kind))
    const counted = started.filter(isCounted)
    const countOf = (wanted: Verdict): number => counted.filter(({ verdict }) => verdict === wanted).length
    const tookMs = counted.map((lookup) => lookup.tookMs ?? this.#grid.nowMs - lookup.startedMs)
    return {
      count: counted.length,
      interrupted: started.length - counted.length,
      skipped: this.#requested.filter((kind) => kinds.includes(kind)).length - started.length,
      failed: counted.length - countOf('right'),
      successShare: divide(countOf('right'), counted.length),
      staleShare: divide(countOf('stale'), counted.length),
      latencyMs: percentiles(tookMs),
    }
  }

  /** Returns the share of the job and application lookups started in a cycle that succeeded. */
  successShareIn(cycle: number): number | null {
    const counted = this.#all.filter((one) => one.cycle === cycle && one.kind !== 'record' && isCounted(one))
    return divide(counted.filter(({ verdict }) => verdict === 'right').length, counted.length)
  }

  #run(what: Pick<Lookup, 'kind' | 'cycle' | 'target'>, find: (asker: Member) => Promise<Verdict>): void {
    const asker = this.#grid.drawMember(what.target.id)
    if (asker === undefined) return
    const lookup: Lookup = { ...what, asker, startedMs: this.#grid.nowMs }
    this.#all.push(lookup)
    const end = (verdict: Verdict): void => {
      lookup.verdict = Math.min(asker.endedMs, what.target.endedMs) < Infinity ? 'void' : verdict
      lookup.tookMs = this.#grid.nowMs - lookup.startedMs
    }
    find(asker).then(end, () => end('missing'))
  }

  #pickJob(ageMsMin: number): Job | undefined {
    const grid = this.#grid
    return this.#pick(
      [...grid.jobs.values()],
      ({ log, submittedMs }) => grid.member(log.controller) !== undefined && grid.nowMs - submittedMs >= ageMsMin,
    )
  }

  #pick<Item>(items: readonly Item[], isEligible: (item: Item) => boolean): Item | undefined {
    const eligible = items.filter(isEligible)
    return eligible.length === 0 ? undefined : eligible[this.#rng.below(eligible.length)]
  }
}

function isCounted({ verdict, asker }: Lookup): boolean {
  return verdict === undefined ? asker.endedMs === Infinity : verdict !== 'void'
}

export function percentiles(values: readonly number[]): Record<'p50' | 'p99', number | null> {
  return values.length === 0 ? { p50: null, p99: null } : { p50: quantile(values, 0.5), p99: quantile(values, 0.99) }
}
