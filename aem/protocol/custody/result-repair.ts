import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { differenceOf, hasNoUnits, intersectionOf, partsOf } from '../model/index.ts'
import type { JobView, ResultRecord, UnitSet } from '../model/index.ts'
import { unlessStopping, type ControllerPorts, type JobContext } from '../ports/index.ts'
import { candidatesFor } from './candidates.ts'
import { areSpare, holdingsOf, shortUnitsOf, type Circumstances } from './result-status.ts'

/** The time between rounds. New results also wait this long, in which their worker normally copies them by itself. */
const ROUND_MS = 10_000
/** The longest pause between attempts for results that find no second holder. A node that comes or goes ends it. */
const WAIT_MS_MAX = 10 * 60_000
/** The most jobs in one round, so that an upgrade or a revocation does not flood the holders. */
const JOBS_COUNT_MAX = 200
const JOBS_AT_ONCE = 8
/** How many nodes are searched for copies that are not in the log. */
const SEARCHED_COUNT_MAX = 4

interface Attempts {
  readonly record: ResultRecord
  /** `Infinity` while all results have enough holders. */
  dueMs: number
  waitMs: number
}

interface RepairPorts {
  readonly ports: ControllerPorts
  /** Lists the jobs that this node controls. */
  views(): readonly JobView[]
  now(): Circumstances
  listOverdue(): readonly PeerId[]
}

/** Finds the results that the log shows to have too few holders, and asks a holder to copy them. */
export class ResultRepair {
  readonly #context: JobContext
  readonly #dependencies: RepairPorts
  #jobs = new Map<JobId, Attempts>()
  /** The standing of every node in the last round. */
  #standings = ''

  constructor(context: JobContext, dependencies: RepairPorts) {
    this.#context = context
    this.#dependencies = dependencies
  }

  /** Runs until the daemon stops. */
  async run(): Promise<never> {
    const permits = new Semaphore(JOBS_AT_ONCE)
    for (;;) {
      await this.#context.sleep(ROUND_MS)
      await Promise.all(this.#listDue().map((view) => permits.run(() => this.#repair(view).catch(unlessStopping))))
    }
  }

  #listDue(): JobView[] {
    const [{ nowMs }, now] = [this.#context.runtime, this.#dependencies.now()]
    const views = this.#dependencies.views().filter((view) => view.results?.holdings.length && !areSpare(view, now))
    const nodes = views.length === 0 ? [] : (this.#dependencies.ports.nodes.list?.() ?? [])
    const standings = nodes.map(({ id }) => id + now.standingOf(id)).join() + this.#dependencies.listOverdue()
    const hasGridChanged = standings !== this.#standings
    const before = this.#jobs
    this.#standings = standings
    this.#jobs = new Map()
    const due: JobView[] = []
    for (const view of nodes.length > 1 ? views : []) {
      const record = view.results!
      const last = before.get(view.id)
      const attempts = last?.record === record ? last : { record, dueMs: last?.dueMs ?? Infinity, waitMs: ROUND_MS }
      if (attempts !== last || hasGridChanged) attempts.dueMs = Math.min(attempts.dueMs, nowMs + (last ? 0 : ROUND_MS))
      this.#jobs.set(view.id, attempts)
      if (attempts.dueMs > nowMs || due.length === JOBS_COUNT_MAX) continue
      const isShort = Object.keys(record.wanted).some((worker) => !hasNoUnits(shortUnitsOf(record, worker, now)))
      attempts.dueMs = isShort ? nowMs + attempts.waitMs : Infinity
      attempts.waitMs = Math.min(2 * attempts.waitMs, WAIT_MS_MAX)
      if (isShort) due.push(view)
    }
    return due
  }

  async #repair(view: JobView): Promise<void> {
    const { ports } = this.#dependencies
    const [record, now] = [view.results!, this.#dependencies.now()]
    const isUp = (node: PeerId): boolean => ports.nodes.get(node)?.state === 'alive'
    const candidates = (await candidatesFor(view, { ...ports, runtime: this.#context.runtime })).filter(isUp)
    for (const worker of Object.keys(record.wanted)) {
      let short = shortUnitsOf(record, worker, now)
      for (const { node, units } of holdingsOf(record, worker, now).filter((one) => isUp(one.node))) {
        const hasTarget = candidates.some((other) => other !== node && other !== worker)
        if (hasTarget) await this.#ask(node, view.id, worker, intersectionOf(short, units))
        short = differenceOf(short, units)
      }
      // No holder of the rest is up. A node may have stored a copy and stopped before it reported that.
      const likely = new Set([view.controller, ...ports.replicasOf(view.controller), ...candidates].filter(isUp))
      for (const node of [...likely].slice(0, SEARCHED_COUNT_MAX)) await this.#ask(node, view.id, worker, short)
    }
  }

  async #ask(node: PeerId, jobId: JobId, worker: PeerId, all: UnitSet): Promise<void> {
    const { self: controller } = this.#context.runtime
    for (const units of partsOf(jobId, all))
      await this.#context.ask(node, { type: 'results-held', jobId, worker, units, controller })
  }
}
