import { RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  JOB_ACTIONS,
  nextCheckpoint,
  isForcedIn,
  readEvent,
  readMigration,
  readModification,
  readRestart,
  readSignal,
  readActionBody,
  requeued,
  restarted,
  signedNameOf,
  readUpdate,
  type JobAction,
} from '../actions/index.ts'
import { jobIdOf, shorten, submittedIdOf, parseElementId, type JobId } from '../base/index.ts'
import type { Decision, ControlledJob } from '../log/index.ts'
import {
  countOf,
  isFinal,
  isActive,
  isRunning,
  isUnitOver,
  jobNotFound,
  outcomeOf,
  readSize,
  SUSPENDED_HOLD,
  type JobView,
  type UnitView,
  ownsJobsOf,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { isStopping, unlessStopping, type JobContext, type RemovalDeadline } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { cancelMembers, descendantsOf } from './descendants.ts'
import { appendSentEvent, cancelled, resizeJob } from './job-changes.ts'
import type { JobTable } from './job-table.ts'
import { JobUpdater } from './job-updater.ts'
import { lacksSuspension, sendSuspension, suspensionOutcome } from './suspensions.ts'

/** A request whose signature and permission have been checked. Its event holds no signature, and outlasts the signer's role. */
interface AuthorizedAction {
  /** The job or array element that the request names. */
  readonly jobId: JobId
  /** The submitted job: for an element, its array. */
  readonly owned: ControlledJob
  readonly by: string
  /** Whether the signing key has admin rights. */
  readonly isAdmin?: boolean
  readonly reason: string | undefined
  readonly body: Plain
  readonly statement: NonNullable<Plain>
  /** Identifies the request across retries. */
  readonly requestId: JobId
}

type Target = Pick<AuthorizedAction, 'jobId' | 'owned' | 'requestId'>
/** An action that the controller may also take by itself. */
type BasicAction = Pick<AuthorizedAction, 'jobId' | 'owned' | 'by' | 'isAdmin' | 'reason'> & Partial<Target>

/** Carries out the actions of `JOB_ACTIONS`, with one method per action. */
export class ActionHandler {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #updater: JobUpdater

  constructor(context: JobContext, ports: ControllerDependencies, table: JobTable, placer: Placer) {
    this.#context = context
    this.#ports = ports
    this.#table = table
    this.#placer = placer
    this.#updater = new JobUpdater(context, ports, table, placer)
  }

  /** Authorises a signed request and applies it once. The change is durable when the promise resolves. */
  perform(action: JobAction, jobId: JobId, statement: NonNullable<Plain>, wasKept = false): Promise<JobView> {
    const request = this.#authorize(action, jobId, statement, wasKept)
    const ranges = this.#table.arrayRun(request.owned.id)?.ranges
    if (!ranges?.isInUse) return this[action](request)
    if (action === 'cancel' || action === 'hold') return this[action](request).finally(() => ranges.review())
    // The other actions apply to active elements, which running elements of a range become when they are recalled.
    return ranges.recall(parseElementId(jobId)?.element).then(() => this[action](request))
  }

  /** Cancels these owners' jobs. A running job continues until its owner's deadline, but starts no more array elements. */
  async cancelJobsOf(deadlineOf: RemovalDeadline, reason: string): Promise<void> {
    const { self: by, wallMs } = this.#context.runtime
    for (const { id, owner, state, cancelling } of this.#table.views()) {
      const deadlineMs = deadlineOf(owner, id)
      if (deadlineMs === undefined || isFinal(state) || cancelling) continue
      const job = this.#table.get(id)
      if (!job) continue
      const isDraining = wallMs < deadlineMs && this.#table.targetsOf(job, id).some(({ view }) => isRunning(view))
      const request = { jobId: id, owned: job, by, reason }
      if (!isDraining) await this.cancel(request)
      else if (isHoldable(job.view)) await this.hold(request)
    }
  }

  protected async cancel(request: BasicAction & { readonly body?: Plain }): Promise<JobView> {
    const { jobId, owned: job, by, reason = 'cancelled by its owner', body } = request
    const cancelling = { by, reason, ...(body !== undefined && isForcedIn(body) && { isForced: true }) }
    if (jobId !== job.id)
      return (await this.#table.arrayRun(job.id)?.cancel(jobId, cancelling)) ?? this.#table.pastElement(jobId)
    let requested = job.view
    await job.append(
      once(request, (view) => cancelled(view, cancelling)),
      // A job that only waits has nothing to stop or collect, so it ends in the same write.
      (view) => {
        requested = view
        return job.placingCount === 0 && isOnlyWaiting(view) ? { type: 'ended', ...outcomeOf(view) } : undefined
      },
    )
    job.wakeAll()
    if (job.view.description.children || job.view.lineage?.submitsJobs)
      await cancelMembers(this.#context, this.#table, job, { select: (family) => descendantsOf([job.id], family), by })
    // Clients take a final state in the reply to mean that the job had ended before.
    return requested
  }

  protected async hold(request: BasicAction): Promise<JobView> {
    const { jobId, owned: job, by, isAdmin, reason = 'by its owner', requestId } = request
    if (jobId !== job.id) throw new RoostError('CONFLICT', 'cannot hold a single array element; hold the whole array')
    await this.#changeHold(request, (view) => {
      // An admin's hold replaces one that the owner could release, and any hold outlasts a suspension.
      const isStronger =
        view.held && ((isAdmin && view.held.by !== by) || [SUSPENDED, SUSPENDED_HOLD].includes(view.held.reason))
      const replacesHold = isStronger && !isFinal(view.state) && !view.cancelling
      return isHoldable(view) || replacesHold ? { type: 'held', by, reason } : undefined
    })
    if (!job.view.held && !job.view.requests?.includes(requestId ?? ''))
      throw new RoostError('CONFLICT', `job ${jobId} is not waiting: it is ${job.view.state}`)
    return job.view
  }

  protected async release(request: AuthorizedAction): Promise<JobView> {
    const { jobId, owned: job, by, isAdmin } = request
    if (jobId !== job.id)
      throw new RoostError('CONFLICT', 'cannot release a single array element; release the whole array')
    await this.#changeHold(request, ({ held, state }) => {
      if (!held || isFinal(state)) return undefined
      if (isAdmin || held.by === by || !this.#ports.isAdmin(held.by)) return { type: 'released', by }
      throw new RoostError('DENIED', `job ${jobId} is held by an admin`, {
        hint: 'ask an admin to release it, or cancel it; `roost show JOB` says who held it',
      })
    })
    return job.view
  }

  /** Suspends a job, or the running elements of an array, whose queued elements it holds. */
  protected async suspend(request: AuthorizedAction): Promise<JobView> {
    const { jobId, owned, by } = request
    this.#requireRunning(request)
    if (jobId === owned.id && owned.view.array)
      await this.#changeHold(request, (view) =>
        isHoldable(view) ? { type: 'held', by, reason: SUSPENDED } : undefined,
      )
    await this.#setSuspended(this.#requireRunning(request), request, true)
    return this.#table.find(jobId)
  }

  protected async resume(request: AuthorizedAction): Promise<JobView> {
    const { jobId, owned, by } = request
    if (jobId === owned.id && owned.view.held?.reason === SUSPENDED)
      await this.#changeHold(request, ({ held, state }) =>
        held?.reason === SUSPENDED && !isFinal(state) ? { type: 'released', by } : undefined,
      )
    await this.#setSuspended(this.#table.targetsOf(owned, jobId), request, false)
    return this.#table.find(jobId)
  }

  /** Logs the request and carries it out. Throws `PEER_UNREACHABLE` if it stays pending; the monitors then repeat it. */
  async #setSuspended(jobs: readonly ControlledJob[], request: AuthorizedAction, isOn: boolean): Promise<void> {
    const { by, reason = 'by its owner' } = request
    const decide: Decision = (view) => {
      const wasOn = (view.suspending ?? view.suspension)?.isOn ?? false
      if (!isOn && view.held?.reason === SUSPENDED_HOLD && !isFinal(view.state)) return { type: 'released', by }
      // An attempt that is ending passes its suspension on to the next.
      const mayChange = view.placement === 'placed' && !isFinal(view.state) && !view.cancelling
      return mayChange && wasOn !== isOn ? { type: 'suspending', isOn, by, reason } : undefined
    }
    const apply = async (job: ControlledJob): Promise<PeerId[]> => {
      await job.append(once(request, decide))
      const awaited = (): UnitView[] =>
        job.view.suspending && isRunning(job.view) ? job.view.units.filter((unit) => lacksSuspension(job, unit)) : []
      try {
        await Promise.all(awaited().map((unit) => sendSuspension(this.#context, job, unit).catch(unlessStopping)))
        await job.append((view) => suspensionOutcome(job, view))
      } finally {
        job.wakeAll()
      }
      return awaited().map(({ node }) => node!)
    }
    const nodes = [...new Set((await Promise.all(jobs.map(apply))).flat())].map(this.#context.nameOf)
    if (nodes.length === 0) return
    const goal = isOn ? 'suspended' : 'resumed'
    throw new RoostError('PEER_UNREACHABLE', `the job is not ${goal} yet: ${nodes.join(', ')} has not confirmed it`, {
      certain: false,
      hint: 'the request is recorded, and takes effect when the machine accepts it or the attempt ends; see `roost ps`',
    })
  }

  async #changeHold(request: BasicAction, decide: Decision): Promise<void> {
    const { owned: job } = request
    await job.append(once(request, decide))
    for (const one of [job, ...this.#table.targetsOf(job, job.id)]) one.placing.wake()
  }

  /**
   * Delivers a signal to all or some running units. Throws `PEER_UNREACHABLE` if a node does not reply; the other units
   * still get the signal.
   */
  protected async signal(request: AuthorizedAction): Promise<JobView> {
    const { jobId, requestId, by, body } = request
    const { signal, units: wanted } = readSignal(body)
    const silent: PeerId[] = []
    const jobs = this.#requireRunning(request).filter(({ view }) => !view.requests?.includes(requestId))
    // In a job with tasks, srun passes signals on to the other nodes.
    const selected = wanted ?? (jobs[0]?.view.description.tasks && [0])
    const isSelected = ({ index, state }: UnitView): boolean =>
      state === 'running' && (selected?.includes(index) ?? true)
    if (wanted !== undefined && !this.#hasLogged(request) && !jobs.some(({ view }) => view.units.some(isSelected)))
      throw new RoostError('CONFLICT', `job ${jobId} has no running unit ${wanted.join(' or ')}`)
    for (const job of jobs) {
      const units: number[] = []
      const sendSignal = async ({ index, unitId, node }: UnitView): Promise<void> => {
        try {
          const reply = await this.#context.ask(node!, { type: 'signal', unitId: unitId!, signal, wish: requestId })
          if (reply.type === 'noted') units.push(index)
        } catch (thrown) {
          if (isStopping(thrown)) throw thrown
          silent.push(node!)
        }
      }
      await Promise.all(job.view.units.filter(isSelected).map(sendSignal))
      const signalled = units.toSorted((one, other) => one - other)
      const decide: Decision = (view) =>
        isFinal(view.state) || signalled.length === 0 ? undefined : { type: 'signalled', by, signal, units: signalled }
      // A repeat must not report success for a signal that some units have missed.
      await job.append(silent.length > 0 ? decide : once(request, decide))
    }
    if (silent.length > 0)
      throw new RoostError(
        'PEER_UNREACHABLE',
        `${silent.map(this.#context.nameOf).join(', ')} did not acknowledge the signal`,
        {
          certain: false,
          hint: 'the signal may still arrive; check the job with `roost why JOB` before you send it again',
        },
      )
    return this.#table.find(jobId)
  }

  /** Appends the owner's event to the log of a job, or of each active element of an array. */
  protected async event(request: AuthorizedAction): Promise<JobView> {
    const { jobId, owned, by, body, requestId } = request
    const payload = { type: 'sent', by, ...readEvent(body), wish: requestId } as const
    const jobs = this.#table.targetsOf(owned, jobId).filter(({ view }) => !isFinal(view.state))
    if (jobs.length === 0 && !this.#hasLogged(request))
      throw new RoostError('CONFLICT', `job ${jobId} cannot receive events: it has ended or not started`)
    for (const job of jobs) {
      const refusal = await appendSentEvent(job, payload)
      if (refusal !== undefined) throw new RoostError('CONFLICT', refusal)
    }
    return this.#table.find(jobId)
  }

  /** Records a new size for a running job. Repeating the request has no effect. */
  protected async resize({ requestId, owned, by, body }: AuthorizedAction): Promise<JobView> {
    await resizeJob(owned, readSize(body), { by, wish: requestId }, this.#ports)
    return owned.view
  }

  /** Amends a job. Repeating the request has no effect. */
  protected async update({ jobId, owned, by, body, statement, requestId }: AuthorizedAction): Promise<JobView> {
    const { revision, changes } = readUpdate(body)
    await this.#updater.update(owned, jobId, { type: 'updated', revision, changes, by, wish: requestId, statement })
    return this.#table.find(jobId)
  }

  /** Moves a reservation to a new period on all of its nodes, or throws `CONFLICT` and leaves it unchanged. */
  protected async modify({ jobId, statement, owned: job, body }: AuthorizedAction): Promise<JobView> {
    const { reserved } = readModification(body)
    if (!job.view.reserved || !isActive(job.view))
      throw new RoostError('CONFLICT', `${jobId} is not a confirmed reservation: it is ${job.view.state}`)
    const reason = await this.#placer.move(job, { reserved, statement })
    if (reason !== undefined) throw new RoostError('CONFLICT', reason)
    job.wakeAll()
    return job.view
  }

  /** Starts a checkpoint of a running job. */
  protected async checkpoint(request: AuthorizedAction): Promise<JobView> {
    const { by, reason = 'requested by the owner' } = request
    return this.#change(request, (view) => nextCheckpoint(view, { reason, by }))
  }

  /** Starts a checkpoint, after which the job resumes on other nodes. */
  protected async migrate(request: AuthorizedAction): Promise<JobView> {
    const { by, body, reason = 'migration requested by the owner' } = request
    const migration = { ...readMigration(body), reason, by, sequel: 'elsewhere' } as const
    return this.#change(request, (view) => nextCheckpoint(view, migration))
  }

  /** Restarts a running job from one of its checkpoints. */
  protected async restart(request: AuthorizedAction): Promise<JobView> {
    const { checkpoint } = readRestart(request.body)
    return this.#change(request, (view) => restarted(view, checkpoint))
  }

  /** Stops a running job and queues it again under the same id. */
  protected async requeue(request: AuthorizedAction): Promise<JobView> {
    const after = await this.#change(request, (view) => requeued(view, request.reason ?? 'requeued by its owner'))
    // A node that has only just gone silent is not in the log yet.
    const nodes = new Set(after.units.flatMap((unit) => (unit.node && !isUnitOver(unit) ? unit.node : [])))
    if (!after.retrying || after.silences?.length || nodes.size === 0) return after
    const names = [...nodes].map((node) => this.#context.nameOf(node)).join(', ')
    return { ...after, reason: shorten(`${after.reason}; waiting for ${names} to stop it, or for its lease to end`) }
  }

  #authorize(action: JobAction, jobId: JobId, statement: NonNullable<Plain>, wasKept: boolean): AuthorizedAction {
    const { appliesToReservations, isOpenToAdmins } = JOB_ACTIONS[action]
    const owned = this.#table.get(submittedIdOf(jobId))
    if (!owned) throw jobNotFound(jobId)
    const requestId = jobIdOf(statement, this.#context.runtime.crypto)
    const isRepeat = this.#hasLogged({ owned, jobId, requestId })
    const checked = this.#ports.check(statement, signedNameOf(action), { fresh: !isRepeat && !wasKept })
    const { owner: by, body, adminName } = checked
    const signed = readActionBody(body)
    if (signed.jobId !== jobId) throw new RoostError('DENIED', 'the signed request is for a different job')
    const isOwner = ownsJobsOf(checked, owned.view.owner)
    const isAdmin = adminName !== undefined
    if (!isOwner && !isOpenToAdmins) throw new RoostError('DENIED', `job ${jobId} belongs to another user`)
    if (!isOwner && !isAdmin)
      throw new RoostError(
        'DENIED',
        `job ${jobId} belongs to another user; only its owner or an admin can ${action} it`,
        {
          hint: 'an admin must use a session that has admin rights; see `roost vo sessions`',
        },
      )
    if (owned.view.reserved && !appliesToReservations)
      throw new RoostError('CONFLICT', `${jobId} is a reservation: it can only be modified, resized or cancelled`)
    const byAdmin = `${action === 'cancel' ? 'cancelled ' : ''}by admin ${adminName}`
    const reason = isOwner ? signed.reason : shorten(signed.reason ? `${byAdmin}: ${signed.reason}` : byAdmin)
    return { jobId, owned, by, isAdmin, reason, body, statement, requestId }
  }

  /** Returns whether a request has been applied to its job, or to some of the array's elements. */
  #hasLogged({ owned, jobId, requestId }: Target): boolean {
    const views = [this.#table.view(jobId), ...this.#table.targetsOf(owned, jobId).map(({ view }) => view)]
    return views.some((view) => view?.requests?.includes(requestId))
  }

  /** Appends an event to a running job, or to each running element of an array. */
  async #change(target: Target, decide: Decision): Promise<JobView> {
    for (const job of this.#requireRunning(target)) if (await job.append(once(target, decide))) job.wakeAll()
    return this.#table.find(target.jobId)
  }

  /** Returns the running job or elements. A repeat may find none, because the first request has stopped them. */
  #requireRunning(target: Target): readonly ControlledJob[] {
    const { owned, jobId } = target
    const running = this.#table.targetsOf(owned, jobId).filter(({ view }) => isRunning(view))
    if (running.length > 0 || this.#hasLogged(target)) return running
    const { state, array } = this.#table.view(jobId) ?? owned.view
    // An array counts as running while its elements are still starting.
    if (array && state === 'running')
      throw new RoostError('CONFLICT', `no element of array ${jobId} is running at the moment`, {
        hint: 'try again when one has started, or stop the array with `roost cancel JOB`',
      })
    throw new RoostError('CONFLICT', `job ${jobId} is not running: it is ${state}`)
  }
}

/** The reason of a hold that `resume` ends. */
const SUSPENDED = 'the array is suspended'

/** Marks a decision's event with its request, and skips the decision for a job that has logged that request. */
function once({ requestId }: { readonly requestId?: JobId }, decide: Decision): Decision {
  if (requestId === undefined) return decide
  return (view) => {
    const event = view.requests?.includes(requestId) ? undefined : decide(view)
    return event && { ...event, wish: requestId }
  }
}

function isOnlyWaiting({ state, placement, array, unsaved }: JobView): boolean {
  return !isFinal(state) && placement === 'none' && !array && !unsaved
}

/** Returns whether the job, or one of its elements, is waiting and can be held. */
function isHoldable(view: JobView): boolean {
  const isWaiting = view.array ? countOf(view.array, 'queued') > 0 : view.placement === 'none'
  return isWaiting && !isFinal(view.state) && !view.cancelling && !view.held
}
