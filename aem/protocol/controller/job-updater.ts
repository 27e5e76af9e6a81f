import { asRoostError, Semaphore, type Plain } from '../../../overlay/index.ts'
import { APPEND_BYTES_MAX, plainBytes, type JobId } from '../base/index.ts'
import { amend, changedFields } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isActive, isFinal, isUnplaced, type JobUpdate, type JobView, type UnitView } from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { retryForever, type JobContext } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import type { JobTable } from './job-table.ts'
import { refusal, requireAllowed, requireApplicable, requireTimeLeft } from './update-checks.ts'

/** How long an update waits for placements that are in progress, and how often it checks. */
const PLACING_MS_MAX = 10_000
const PLACING_POLL_MS = 20
/** How long a reply waits for nodes to hear of the outcome. Silent ones hear of it later. */
const ANNOUNCE_MS_MAX = 1_000
const ASKED_AT_ONCE = 32
const SILENT_CODES: ReadonlySet<string> = new Set(['PEER_UNREACHABLE', 'CALL_TIMEOUT', 'CONNECTION_LOST'])

type SignedUpdate = JobUpdate & { readonly statement: NonNullable<Plain> }

/**
 * Applies owners' updates. Placement of the job pauses meanwhile, so no unit of an earlier revision is committed after
 * the `updated` event.
 *
 * A placed job's time limit changes by two-phase commit. Every worker accepts it tentatively or refuses
 * (`worker/time-limits.ts`), and the event is the decision. An update that is not in the log counts as aborted.
 */
export class JobUpdater {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #table: JobTable
  readonly #placer: Placer

  constructor(context: JobContext, ports: ControllerDependencies, table: JobTable, placer: Placer) {
    this.#context = context
    this.#ports = ports
    this.#table = table
    this.#placer = placer
  }

  /** Updates a job, an array or a running element of the array `owned`, or throws and leaves it as it was. */
  async update(owned: ControlledJob, jobId: JobId, update: SignedUpdate): Promise<void> {
    if (this.#table.view(jobId)?.update?.wish === update.wish) return
    if (owned.isUpdating) throw refusal(jobId, 'another update is in progress', 'try again in a moment')
    if (plainBytes(update, APPEND_BYTES_MAX) > APPEND_BYTES_MAX)
      throw refusal(jobId, 'the request is too large', 'shorten `where`')
    owned.isUpdating = true
    const prepared: UnitView[] = []
    try {
      await this.#awaitPlacements(owned, jobId)
      await this.#decide(owned, jobId, update, prepared)
    } finally {
      owned.isUpdating = false
      for (const job of new Set([owned, ...this.#table.targetsOf(owned, owned.id)])) job.wakeAll()
      await this.#announce(
        forEach(prepared, ({ node, unitId }) => this.#context.ask(node!, { type: 'settle-limit', unitId: unitId! })),
      )
    }
  }

  /** Checks and logs an update. Adds each unit that may have a tentative limit to `prepared`. */
  async #decide(owned: ControlledJob, jobId: JobId, update: SignedUpdate, prepared: UnitView[]): Promise<void> {
    const job = this.#table.record(jobId)
    if (!job || (job !== owned && !isActive(job.view)))
      throw refusal(jobId, 'a single element can change only while it runs', 'update the whole array instead')
    const { view } = job
    const { wallMs } = this.#context.runtime
    const description = amend(view.update?.submitted ?? view.description, update)
    const fields = changedFields(view.update?.changes ?? {}, update.changes)
    if (fields.some((name) => update.changes[name] === undefined))
      throw refusal(jobId, 'the request omits earlier changes', "repeat all of the job's `changes`")
    requireApplicable(view, description, fields, wallMs)
    const { timeMs } = description.limits
    // An element keeps a limit of its own until the array's changes.
    const isRetimed = ({ view: one }: ControlledJob): boolean =>
      isActive(one) && one.description.limits.timeMs !== timeMs && (fields.includes('timeMs') || !one.update?.statement)
    const retimed = update.changes.timeMs === undefined ? [] : this.#table.targetsOf(owned, jobId).filter(isRetimed)
    if (retimed.length === 0 && (fields.length === 0 || isActive(view))) return
    const running = retimed.map((one) => one.view)
    for (const one of running) requireTimeLeft(one, timeMs, wallMs)
    await requireAllowed(view, description, running, this.#ports, wallMs)
    await this.#ports.jobs.requireLeader?.()
    await this.#prepare(
      jobId,
      running.flatMap((one) => one.units.filter((unit) => mayRun(one, unit))),
      update,
      prepared,
    )
    if (!(await this.#log(job, update))) throw refusal(jobId, 'it has ended')
    const { statement: _statement, ...inherited } = update
    await Promise.all(retimed.filter((one) => one !== job).map((element) => this.#log(element, inherited)))
    const targets = this.#table.targetsOf(owned, jobId)
    await Promise.all(targets.map((one) => retryForever(this.#context, one.id, () => inheritUpdate(one))))
    await this.#announce(Promise.all(targets.map((one) => this.#placer.revise(one, view.description))))
  }

  /** Waits until no unit is between a hold and its commit, and takes back an array's ranges. */
  async #awaitPlacements(owned: ControlledJob, jobId: JobId): Promise<void> {
    const { runtime, sleep, nameOf } = this.#context
    const untilMs = runtime.nowMs + PLACING_MS_MAX
    while (owned.placingCount > 0) {
      if (runtime.nowMs >= untilMs) throw refusal(jobId, 'it is being placed', 'try again in a moment')
      await sleep(PLACING_POLL_MS)
    }
    if (jobId !== owned.id) return
    await this.#table.arrayRun(jobId)?.ranges.recall()
    const [range] = owned.view.array?.ranges ?? []
    if (range)
      throw refusal(
        jobId,
        `${nameOf(range.node)} has some of its elements and does not answer`,
        'try again in a minute',
      )
  }

  async #prepare(jobId: JobId, units: readonly UnitView[], update: SignedUpdate, prepared: UnitView[]): Promise<void> {
    const reasons: string[] = []
    await forEach(units, async (unit) => {
      if (reasons.length > 0) return
      prepared.push(unit)
      const reason = await this.#refusalOf(unit, update)
      if (reason !== undefined) reasons.push(`${this.#context.nameOf(unit.node!)}: ${reason}`)
    })
    if (reasons.length > 0) throw refusal(jobId, [...new Set(reasons)].toSorted().join('; '))
  }

  async #refusalOf({ node, unitId }: UnitView, { statement }: SignedUpdate): Promise<string | undefined> {
    try {
      const reply = await this.#context.ask(node!, { type: 'prepare-limit', unitId: unitId!, update: statement })
      if (reply.type === 'noted') return undefined
      return 'reason' in reply ? reply.reason : 'it did not accept the limit'
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      return SILENT_CODES.has(code) ? 'the node does not answer' : message
    }
  }

  /** Logs an update unless the job has ended. A write that seems to fail may count after a restart, so it is repeated. */
  #log(job: ControlledJob, update: JobUpdate): Promise<boolean> {
    return retryForever(this.#context, job.id, () => job.append((view) => (isFinal(view.state) ? undefined : update)))
  }

  async #announce(telling: Promise<unknown>): Promise<void> {
    const told = telling.then(
      () => {},
      () => {},
    )
    await Promise.race([told, this.#context.sleep(ANNOUNCE_MS_MAX, told)])
  }
}

/** Logs an array's update for an element that has no nodes yet. */
export function inheritUpdate(element: ControlledJob): Promise<boolean> {
  return element.append((view) => (isUnplaced(view) ? element.missedUpdate : undefined))
}

async function forEach(units: readonly UnitView[], work: (unit: UnitView) => Promise<unknown>): Promise<void> {
  const semaphore = new Semaphore(ASKED_AT_ONCE)
  await Promise.allSettled(units.map((unit) => semaphore.run(() => work(unit))))
}

/** A lost unit counts, because its node may return with it. A service's lost copy is never taken back. */
function mayRun({ description }: JobView, { state, isGivenBack }: UnitView): boolean {
  if (state === 'lost' && description.service) return false
  return state !== 'exited' && state !== 'waiting' && !isGivenBack
}
