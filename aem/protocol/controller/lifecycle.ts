import { Backoff, LEDGER_UNAVAILABLE } from '../../../overlay/index.ts'
import { checkpointGapMs } from '../actions/index.ts'
import { FOLLOW_MS, PLACE_BACKOFF, QUEUED_EVENT_GAP_MS, RETRY_BACKOFF, shorten, submittedIdOf } from '../base/index.ts'
import { keeperChoiceOf, KeeperRepair } from '../custody/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  EXIT_CODES,
  isFinal,
  isActive,
  needsNodes,
  isUnitOver,
  isUnplaced,
  latestStartMs,
  outcomeOf,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { inBackground, retryForever, type JobContext, type Leadership } from '../ports/index.ts'
import { Checkpointer } from './checkpointer.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { DependencyWaiter } from './dependency-waiter.ts'
import type { JobTable } from './job-table.ts'
import { UnitMonitor } from './unit-monitor.ts'
import type { UnitReports } from './unit-reports.ts'
import type { WaitQueue } from './wait-queue.ts'
import { FileSaver } from './file-saver.ts'
import { GrantEnder } from './grant-ender.ts'
import { resumeOf } from '../jobspec/index.ts'
import { inheritUpdate } from './job-updater.ts'
import { mayReplaceOthers, replaceEarlierChildren } from './descendants.ts'
import { cancelWithParent } from './job-changes.ts'
import { waitForRecall } from './recall-waiter.ts'
import { ServiceKeeper } from './service-keeper.ts'

interface JobLifecycleDependencies {
  readonly context: JobContext
  readonly ports: ControllerDependencies
  readonly leadership: Leadership
  readonly table: JobTable
  readonly placer: Placer
  readonly queue: WaitQueue
  readonly reports: UnitReports
  readonly graceMs: number
}

/**
 * Takes each job from its current state to its end: waits for dependencies, places it, monitors its units, grows it,
 * and starts a new attempt after a failure. The next step depends only on the job log, so the same loop resumes jobs
 * after a restart or failover.
 */
export class JobLifecycle {
  readonly grants: GrantEnder
  readonly #context: JobContext
  readonly #nodes: ControllerDependencies['nodes']
  readonly #ends: ControllerDependencies['ends']
  readonly #leadership: Leadership
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #queue: WaitQueue
  readonly #reports: UnitReports
  readonly #inputs: ControllerDependencies['inputs']
  readonly #dependencyWaiter: DependencyWaiter
  readonly #monitor: UnitMonitor
  readonly #checkpointer: Checkpointer
  readonly #fileSaver: FileSaver
  readonly #keeperRepair: KeeperRepair | undefined

  constructor({ context, ports, leadership, table, placer, queue, reports, graceMs }: JobLifecycleDependencies) {
    this.#context = context
    this.#nodes = ports.nodes
    this.#ends = ports.ends
    this.#leadership = leadership
    this.#table = table
    this.#placer = placer
    this.#queue = queue
    this.#reports = reports
    this.#inputs = ports.inputs
    this.grants = new GrantEnder(context, ports, table)
    this.#dependencyWaiter = new DependencyWaiter(context, ports)
    const chooseKeepers = keeperChoiceOf(context, ports, leadership)
    this.#checkpointer = new Checkpointer(context, chooseKeepers)
    this.#fileSaver = new FileSaver(context, chooseKeepers, ports.nodes)
    this.#keeperRepair = ports.keepers && new KeeperRepair(context, ports, ports.keepers)
    this.#monitor = new UnitMonitor({
      context,
      nodes: ports.nodes,
      origin: leadership.origin,
      placer,
      graceMs,
      isNodeRemoved: (node) => ports.isNodeRemoved(node),
      isNodeDead: (node) => ports.isNodeDead(node),
      onUnitEvents: (job, unit, unitEvents) => this.#reports.applyUnitEvents(job, unit, unitEvents),
      onLost: (job) => inBackground(context, job.id, this.#reports.advance(job)),
    })
  }

  /** Resumes all unfinished jobs, and the ending of the others' grants. */
  resumeAll(): void {
    for (const job of this.#table.all())
      if (!isFinal(job.view.state)) inBackground(this.#context, job.id, this.#resumeJob(job))
      else if (!job.view.description.parent) this.grants.review(job.view)
  }

  /**
   * Resumes a job, first logging the failover if there was one. Waiting jobs are throttled, so that thousands of them
   * cannot delay the running ones.
   */
  async #resumeJob(job: ControlledJob): Promise<void> {
    const { predecessor: from } = this.#leadership
    if (from !== undefined) {
      const event = { type: 'taken-over', from, controller: this.#context.runtime.self } as const
      const say = (): Promise<unknown> =>
        retryForever(this.#context, job.id, () => job.append((view) => (isFinal(view.state) ? undefined : event)))
      await (isUnplaced(job.view) && !job.view.array ? this.#queue.throttle(say) : say())
    }
    // The previous controller may have failed halfway through a cancellation.
    const by = this.#table.cancellerAbove(job.view)
    if (by !== undefined) await retryForever(this.#context, job.id, () => cancelWithParent(job, by))
    await this.drive(job)
  }

  /** Runs a job until it ends or is parked. `loggedMs` is when its reason for waiting was last logged. */
  async drive(job: ControlledJob, loggedMs = -Infinity): Promise<void> {
    this.#keeperRepair?.track(job)
    if (mayReplaceOthers(job.view)) await replaceEarlierChildren(this.#context, this.#table, this.#ends, job)
    const array = this.#table.arrayRun(job.id)
    if (array) {
      await this.#untilStartable(job)
      await array.run(this.#dependencyWaiter.elementCheckOf(job))
      this.#table.dropArrayRun(job.id)
      return
    }
    const backoff = new Backoff(this.#context.runtime.rng, RETRY_BACKOFF)
    const { runtime } = this.#context
    for (; ; loggedMs = -Infinity) {
      if ((await this.#place(job, loggedMs)) === 'parked') return
      if (job.view.description.service) return this.#keepService(job)
      const beganMs = runtime.nowMs
      await Promise.all([
        this.#run(job),
        job.view.description.checkpoint && this.#checkpointer.keep(job, () => this.#reports.advance(job)),
        resumeOf(job.view.description) && this.#fileSaver.keep(job),
      ])
      await this.#reports.advance(job)
      if (isFinal(job.view.state)) return
      if (job.view.unsaved) await this.#fileSaver.collect(job)
      // An attempt that left a checkpoint has made progress, so its run time counts towards the backoff.
      const restMs = madeProgress(job.view)
        ? Math.max(backoff.next(), checkpointGapMs(job.view, runtime.wallMs)) - (runtime.nowMs - beganMs)
        : backoff.next()
      await this.#waitBeforeRetry(job, restMs)
    }
  }

  #keepService(job: ControlledJob): Promise<void> {
    return new ServiceKeeper(job, {
      context: this.#context,
      nodes: this.#nodes,
      placer: this.#placer,
      queue: this.#queue,
      reports: this.#reports,
      monitor: this.#monitor,
    }).run()
  }

  /** Waits between two attempts. Returns early if the job is cancelled. */
  async #waitBeforeRetry(job: ControlledJob, restMs: number): Promise<void> {
    const { runtime } = this.#context
    const untilMs = runtime.nowMs + restMs
    while (!job.view.cancelling && runtime.nowMs < untilMs) await job.placing.wait(untilMs - runtime.nowMs)
  }

  /** Tries to place a job until it has nodes, has ended or is parked. */
  async #place(job: ControlledJob, loggedMs: number): Promise<'parked' | undefined> {
    let waitingSinceMs = this.#waitingSinceMs(job.view)
    let timeoutMs = this.#queueTimeoutMs(job.view)
    const backoff = new Backoff(this.#context.runtime.rng, PLACE_BACKOFF)
    // Abort an attempt left by an earlier controller. Some nodes may have confirmed, but none was told to start. They
    // learn of the abort when they next ask.
    if (job.view.placement === 'matched')
      await retryForever(this.#context, job.id, () =>
        job.append(queuedFor('the controller restarted or failed over during placement')),
      )
    while (isUnplaced(job.view)) {
      if (job.view.unsaved) await this.#fileSaver.collect(job)
      if (!needsNodes(job.view)) this.#placer.leaveQueues(job)
      await this.#untilStartable(job)
      await this.#whileArrayIsHeld(job)
      if (job.view.cancelling) {
        await retryForever(this.#context, job.id, () => job.append(endedUnplaced))
        continue
      }
      if (this.#waitingSinceMs(job.view) !== waitingSinceMs) {
        // Time spent held or waiting for dependencies does not count towards the queue timeout.
        waitingSinceMs = this.#waitingSinceMs(job.view)
        timeoutMs = this.#queueTimeoutMs(job.view)
      }
      if (job.missedUpdate) await retryForever(this.#context, job.id, () => inheritUpdate(job))
      const reason = await this.#queue.tryPlacing(job)
      if (!needsNodes(job.view)) continue
      const { nowMs } = this.#context.runtime
      if (nowMs >= timeoutMs) {
        await retryForever(this.#context, job.id, () => job.append((view) => timedOut(view, reason)))
        continue
      }
      // The logged reason may describe the job as it was before an update.
      if (job.view.update?.number === job.view.lastNumber) loggedMs = -Infinity
      if (reason !== undefined && shouldLogReason(job.view, reason, nowMs - loggedMs)) {
        await retryForever(this.#context, job.id, () => job.append(queuedFor(reason)))
        loggedMs = nowMs
      }
      const deadlineMs = nowMs + Math.max(1, latestStartMs(job.view.description) - this.#context.runtime.wallMs)
      const restMs = await this.#queue.enqueue(job, backoff, Math.min(timeoutMs, deadlineMs))
      // Only first attempts of ordinary jobs are parked. An array awaits its elements, and a retried job must keep its
      // backoff.
      if (restMs === undefined && job.view.attempt === 0 && this.#table.get(job.id)) return this.#parkJob(job, loggedMs)
      await this.#queue.waitForTurn(job, restMs)
    }
    this.#placer.leaveQueues(job)
    return undefined
  }

  /** Blocks a job until its dependencies are met and none of its inputs is only in an archive. */
  async #untilStartable(job: ControlledJob): Promise<void> {
    do await this.#dependencyWaiter.pass(job)
    while (await waitForRecall(this.#context, this.#inputs, job, () => this.#placer.leaveQueues(job)))
  }

  /** Blocks an element while its array is held or over a lowered throttle. */
  async #whileArrayIsHeld(job: ControlledJob): Promise<void> {
    const array = this.#table.get(submittedIdOf(job.id))
    const isThrottled = (): boolean =>
      array?.view.update !== undefined && this.#table.arrayRun(array.id)?.isThrottled(job) === true
    while (array?.view.array && (array.view.held || isThrottled()) && !job.view.cancelling) {
      this.#placer.leaveQueues(job)
      await job.placing.wait(FOLLOW_MS)
    }
  }

  /** Monitors the units from index `first` on, and any that join later, until they end. */
  async #run(job: ControlledJob, first = 0): Promise<void> {
    if (job.view.units.some(({ state }) => state === 'waiting'))
      await retryForever(this.#context, job.id, () =>
        job.append(delayedFor('the controller restarted or failed over while adding units')),
      )
    const following = job.view.units.slice(first).map(({ index }) => this.#monitor.follow(job, index))
    await Promise.all([...following, this.#grow(job)])
  }

  /** Places additional units whenever a running job is resized upwards. */
  async #grow(job: ControlledJob): Promise<void> {
    const backoff = new Backoff(this.#context.runtime.rng, PLACE_BACKOFF)
    const { length: unitsCount } = job.view.units
    let loggedMs = -Infinity
    const hasMore = (): boolean =>
      job.view.units.slice(unitsCount).some(({ state, isGivenBack }) => state !== 'waiting' && !isGivenBack)
    while (isActive(job.view) && (job.view.reserved || !job.view.units.every(isUnitOver))) {
      if (job.view.reserved) await this.#reports.advance(job)
      const isSeeking = needsNodes(job.view)
      const reason = isSeeking ? await this.#queue.tryPlacing(job) : undefined
      if (hasMore()) {
        // The existing units need the new peer list.
        job.wakeMonitors()
        return this.#run(job, unitsCount)
      }
      if (!isSeeking) {
        this.#placer.leaveQueues(job)
        await job.placing.wait(FOLLOW_MS)
        continue
      }
      if (!needsNodes(job.view)) continue
      const { nowMs } = this.#context.runtime
      if (
        reason !== undefined &&
        job.view.growth!.reason !== shorten(reason) &&
        nowMs - loggedMs >= QUEUED_EVENT_GAP_MS
      ) {
        await retryForever(this.#context, job.id, () => job.append(delayedFor(reason)))
        loggedMs = nowMs
      }
      await this.#queue.waitForTurn(job, await this.#queue.enqueue(job, backoff, Infinity))
    }
    this.#placer.leaveQueues(job)
    await this.#reports.advance(job)
  }

  /**
   * Returns the monotonic deadline of the queue timeout. The time already waited comes from wall clocks, which may be
   * wrong.
   */
  #queueTimeoutMs(view: JobView): number {
    const { nowMs, wallMs } = this.#context.runtime
    return nowMs + (view.description.queueTimeoutMs ?? Infinity) - Math.max(0, wallMs - this.#waitingSinceMs(view))
  }

  /** Returns when the job started to wait. Releasing an array resets this for its elements. */
  #waitingSinceMs({ id, waitingSinceMs }: JobView): number {
    return Math.max(waitingSinceMs, this.#table.get(submittedIdOf(id))?.view.waitingSinceMs ?? 0)
  }

  /** Parks a job. This is a separate method so that the closure does not retain the caller's local variables. */
  #parkJob(job: ControlledJob, loggedMs: number): 'parked' {
    return this.#queue.park(job, () => this.drive(job, loggedMs))
  }
}

/** Returns whether the last attempt produced a checkpoint. */
function madeProgress({ attempt, checkpoints }: JobView): boolean {
  return checkpoints?.kept.at(-1)?.attempt === attempt
}

function endedUnplaced(view: JobView): JobEventPayload | undefined {
  return isUnplaced(view) ? { type: 'ended', ...outcomeOf(view) } : undefined
}

/** Returns the event for an expired queue timeout. `reason` is why the last placement failed. */
function timedOut(view: JobView, reason = view.reason): JobEventPayload | undefined {
  if (!isUnplaced(view) || view.cancelling || view.held) return undefined
  const waited = `it could not start within ${view.description.queueTimeoutMs! / 1_000} s`
  return { type: 'ended', state: 'timeout', exitCode: EXIT_CODES.neverStarted, reason: shorten(`${waited}: ${reason}`) }
}

function queuedFor(reason: string): (view: JobView) => JobEventPayload | undefined {
  return (view) => (isUnplaced(view) && !view.cancelling ? { type: 'queued', reason: shorten(reason) } : undefined)
}

function delayedFor(reason: string): (view: JobView) => JobEventPayload | undefined {
  return (view) =>
    view.placement === 'placed' && !isFinal(view.state) ? { type: 'delayed', reason: shorten(reason) } : undefined
}

function shouldLogReason(view: JobView, reason: string, sinceMs: number): boolean {
  // The job may now sleep for a long time, during which its reason would report an outage that is over.
  if (view.reason?.includes(LEDGER_UNAVAILABLE) && !reason.includes(LEDGER_UNAVAILABLE)) return true
  return view.state !== 'queued' || (view.reason !== shorten(reason) && sinceMs >= QUEUED_EVENT_GAP_MS)
}
