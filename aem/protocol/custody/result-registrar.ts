import { availabilityOf, BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import { shorten, type JobId, type UnitId } from '../base/index.ts'
import type { Decision } from '../log/index.ts'
import {
  CUSTODY_NODES_MAX,
  hasNoUnits,
  hasUnit,
  intersectionOf,
  isChainTo,
  isFinal,
  mayMerge,
  partsOf,
  recordsResults,
  unionOf,
  unitIdsIn,
  unitSetOf,
  differenceOf,
  type CustodyOrder,
  type CustodyReport,
  type JobEvent,
  type JobEventPayload,
  type JobReply,
  type JobView,
  type UnitSet,
} from '../model/index.ts'
import { reasonOf, type ControllerPorts, type JobContext } from '../ports/index.ts'
import { candidatesFor, standingOf } from './candidates.ts'
import { planCustody, type Standing, type Wanted } from './plan.ts'
import { isPermitted } from './target-check.ts'
import { areSpare, holdingsOf, RESULT_COPIES_COUNT, type Circumstances } from './result-status.ts'

/** The most targets in an order. A holder that none of them accepts asks again. */
const TARGETS_COUNT_MAX = 4
/** How long a holder may be down before it is replaced. For a machine that sleeps, that covers a weekend. */
const [OUTAGE_MS_MAX, SLEEP_MS_MAX] = [3_600_000, 3 * 86_400_000]
const ABSENCES_COUNT_MAX = 4_096

/** A job that this node controls, or has in its archive. The log of an archived job can no longer change. */
export interface RegisteredJob {
  readonly view: JobView
  readFirst(): Promise<JobEvent>
  readonly append?: ((decision: Decision) => Promise<unknown>) | undefined
}

interface Jobs extends Pick<Circumstances, 'isRead'> {
  /** Throws `JOB_NOT_FOUND`. */
  find(jobId: JobId): Promise<RegisteredJob>
}

/** Logs what holders report about the results of this node's jobs, and answers each with the plan for its copy. */
export class ResultRegistrar {
  readonly #context: JobContext
  readonly #ports: ControllerPorts
  readonly #find: Jobs['find']
  readonly #isRead: Jobs['isRead']
  /** When this node first noticed each absence. */
  readonly #downSinceMs = new BoundedMap<PeerId, number>(ABSENCES_COUNT_MAX)

  constructor(context: JobContext, ports: ControllerPorts, { find, isRead }: Jobs) {
    this.#context = context
    this.#ports = ports
    this.#find = find
    this.#isRead = isRead
  }

  get now(): Circumstances {
    return { wallMs: this.#context.runtime.wallMs, standingOf: (node) => this.#standingOf(node), isRead: this.#isRead }
  }

  /** Lists the nodes that have been down for so long that their copies are being replaced. */
  listOverdue(): PeerId[] {
    return [...this.#downSinceMs.keys()].filter((node) => this.#standingOf(node) === 'leaving')
  }

  /** A node that is overdue counts as leaving: it may still bring its copy back, but that is no longer relied on. */
  #standingOf(node: PeerId): Standing {
    const standing = standingOf(node, this.#ports)
    if (standing !== 'down') {
      this.#downSinceMs.delete(node)
      return standing
    }
    const { nowMs } = this.#context.runtime
    const { attributes = {} } = this.#ports.nodes.get(node) ?? {}
    const sinceMs = this.#downSinceMs.get(node) ?? nowMs
    this.#downSinceMs.set(node, sinceMs)
    const sleeps = availabilityOf({ attributes })?.kind === 'sometimes'
    return nowMs - sinceMs > (sleeps ? SLEEP_MS_MAX : OUTAGE_MS_MAX) ? 'leaving' : 'down'
  }

  async answer(from: PeerId, reports: readonly CustodyReport[]): Promise<JobReply> {
    const answers = reports.map((report) =>
      this.#take(from, report).then(
        (orders) => ({ orders }),
        (thrown: unknown) => ({ failure: shorten(reasonOf(thrown)) }),
      ),
    )
    return { type: 'custody', answers: await Promise.all(answers) }
  }

  async locate(jobId: JobId, worker: PeerId): Promise<JobReply> {
    const { view, append } = await this.#find(jobId)
    const holders = new Set(holdingsOf(view.results, worker, this.now).map(({ node }) => node))
    const isKnown = append && view.results?.wanted[worker] && holders.size <= CUSTODY_NODES_MAX
    const [blank = {}] = partsOf(jobId, view.results?.blank ?? {})
    return { type: 'results-at', ...(isKnown && { holders: [...holders] }), blank }
  }

  async readSubmission(from: PeerId, jobId: JobId): Promise<JobReply> {
    const { view, readFirst } = await this.#find(jobId)
    if (!(await isPermitted(view, from, this.#permissionPorts)))
      throw new RoostError('DENIED', `only the machines that may run job ${jobId} may read its submission`)
    return { type: 'submission', event: await readFirst() }
  }

  /** Logs that the owner has all results of a job that has ended. */
  async noteFetched(jobId: JobId): Promise<void> {
    const { append } = await this.#find(jobId)
    await append?.(({ state, results }) =>
      isFinal(state) && results?.hasFiles && !results.isFetched ? { type: 'fetched' } : undefined,
    )
  }

  async #take(from: PeerId, report: CustodyReport): Promise<CustodyOrder[]> {
    const job = await this.#find(report.jobId)
    // Only a node that has run the job can start a lot in its log.
    const append = job.view.results?.wanted[report.worker] && !report.isDryRun ? job.append : undefined
    if (report.intent === 'drop') {
      await append?.((view) => this.#ending(view, from, report, report.units))
      return []
    }
    const candidates = report.mayCopy === false ? [] : await candidatesFor(job.view, this.#permissionPorts)
    if (!append) return this.#plan(job.view, from, report, { candidates, isLogged: false })
    let orders: CustodyOrder[] = []
    // The plan is made while nothing else is appended, so two holders cannot each be released in favour of the other.
    await append((view) => {
      orders = this.#plan(view, from, report, { candidates, isLogged: true })
      if (report.intent === 'hold') return this.#beginning(view, from, report)
      const released = orders.filter(({ isReleased }) => isReleased).map(({ units }) => units)
      return this.#ending(view, from, report, released.reduce(unionOf, {}))
    })
    return orders
  }

  get #permissionPorts(): Parameters<typeof candidatesFor>[1] {
    return { ...this.#ports, runtime: this.#context.runtime }
  }

  /** Plans for each group of units with the same holders. The sender is taken at its word about its own copy. */
  #plan(
    view: JobView,
    from: PeerId,
    { jobId, worker, units, intent, confirmed = [], tried = [], copiesCount, mayCopy, isDryRun }: CustodyReport,
    { candidates, isLogged }: { readonly candidates: readonly PeerId[]; readonly isLogged: boolean },
  ): CustodyOrder[] {
    const { now } = this
    const { superseded = {}, blank = {} } = view.results ?? {}
    const holdings = holdingsOf(view.results, worker, now).filter(({ node }) => node !== from)
    const standing = (node: PeerId): Standing => (node === from && intent === 'shed' ? 'leaving' : now.standingOf(node))
    const wantedOf = (unitId: UnitId): Wanted => {
      if (hasUnit(blank, unitId)) return { copiesCount: 0, isExpendable: true }
      const isExpendable = areSpare(view, now) || !recordsResults(view) || hasUnit(superseded, unitId)
      return { copiesCount: isExpendable ? 1 : (copiesCount ?? RESULT_COPIES_COUNT), isExpendable }
    }
    const situationOf = (unitId: UnitId): { readonly logged: PeerId[]; readonly wanted: Wanted } => ({
      logged: [...new Set(holdings.flatMap((one) => (hasUnit(one.units, unitId) ? one.node : [])))],
      wanted: wantedOf(unitId),
    })
    const groups = Map.groupBy(unitIdsIn(jobId, units), (unitId) => JSON.stringify(situationOf(unitId)))
    return Array.from(groups.values(), (unitIds) => {
      const { logged, wanted } = situationOf(unitIds[0]!)
      // A disk can fail without a word, so a release also needs each holder that is up to have just confirmed its copy.
      const isTrusted = (node: PeerId): boolean =>
        confirmed.includes(node) ||
        standing(node) !== 'up' ||
        (!tried.includes(node) && (intent === 'hold' || isDryRun === true))
      const unlogged = isLogged && intent === 'shed' ? [] : confirmed
      const holders = [...new Set([from, ...logged.filter(isTrusted), ...unlogged])]
      // A worker that has deleted its results takes no backup of them.
      const open = [...new Set([...logged, ...candidates.filter((node) => node !== worker)])]
      const { missingCount, targets, releases } = planCustody(wanted, holders, {
        standingOf: standing,
        candidates: open.filter((node) => !tried.includes(node)),
      })
      const isReleased = intent === 'shed' && releases.includes(from)
      const isAlone = mayCopy !== false && open.every((node) => node === from)
      const order = {
        units: unitSetOf(unitIds),
        missingCount,
        targets: targets.slice(0, TARGETS_COUNT_MAX),
        isReleased,
      }
      return { ...order, ...(isAlone && { isAlone }) }
    })
  }

  /** Returns the event that logs a reported holding, unless the log has it already or its proof is invalid. */
  #beginning(view: JobView, node: PeerId, report: CustodyReport): JobEventPayload | undefined {
    const { jobId, worker, untilMs, chain = [] } = report
    if (untilMs === undefined) return undefined
    const { wallMs, crypto } = this.#context.runtime
    const units = holdingsOf(view.results, worker, this.now)
      .filter((one) => one.node === node && (one.untilMs <= untilMs || mayMerge(one, { untilMs }, wallMs)))
      .reduce((left, one) => differenceOf(left, one.units), report.units)
    if (hasNoUnits(units) || untilMs <= wallMs) return undefined
    const isEntitled = node === worker || isChainTo(node, chain, { jobId, node: worker }, crypto)
    return isEntitled ? { type: 'custody', worker, node, units, untilMs } : undefined
  }

  /** Returns the event that ends a node's holding of these units, if the log has one. */
  #ending(view: JobView, node: PeerId, { worker }: CustodyReport, ended: UnitSet): JobEventPayload | undefined {
    const own = (view.results?.holdings ?? []).filter((one) => one.worker === worker && one.node === node)
    const units = own.map((one) => intersectionOf(ended, one.units)).reduce(unionOf, {})
    return hasNoUnits(units) ? undefined : { type: 'custody', worker, node, units }
  }
}
