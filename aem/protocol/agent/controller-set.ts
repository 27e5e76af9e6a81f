import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { parseUnitId, submittedIdOf, type UnitId } from '../base/index.ts'
import type { JobController } from '../controller/index.ts'
import type { ControlledJob } from '../log/index.ts'
import type { Leadership, LeaderContext } from '../ports/index.ts'
import { mayHoldLease } from '../model/index.ts'

/** A controller on this node, with the leadership under which it runs. */
export interface HostedController {
  readonly leadership: Leadership
  readonly context: LeaderContext
  readonly controller: JobController
  /** Whether the controller has loaded all jobs from the log. */
  isReady: boolean
}

/** A job that may submit jobs, and those that it has submitted. */
export interface Family {
  readonly leadership: Leadership
  readonly parent: Pick<ControlledJob, 'id' | 'view' | 'statement'>
  /** The job that holds the owner's grant: the parent, or its first ancestor. */
  readonly root: Pick<ControlledJob, 'id' | 'statement'>
  readonly children: readonly Pick<ControlledJob, 'id' | 'statement'>[]
}

/** The controllers that run on this node, one for each origin whose jobs it leads. */
export class ControllerSet {
  /** Controllers by origin. */
  readonly #held = new Map<PeerId, HostedController>()
  /** The controller of the jobs that this node accepted while its log had no quorum. It is not ready while they move. */
  interim: HostedController | undefined

  add(held: HostedController): void {
    if (held.leadership.isInterim) this.interim = held
    else this.#held.set(held.leadership.origin, held)
  }

  get(origin: PeerId): HostedController | undefined {
    return this.#held.get(origin)
  }

  has(origin: PeerId): boolean {
    return this.#held.has(origin)
  }

  /** Stops this node's controller for an origin. */
  yield(origin: PeerId): void {
    this.#held.get(origin)?.context.end()
    this.#held.delete(origin)
  }

  /** The leaderships of this node's controllers that have finished loading. */
  get leaderships(): readonly Leadership[] {
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ leadership }) => leadership)
  }

  ready(): readonly JobController[] {
    return [...this.#held.values(), this.interim].flatMap((held) => (held?.isReady ? held.controller : []))
  }

  /** Returns the controller that answers for a unit. Throws `BUSY` while the unit's job may be moving between two. */
  requireFor(origin: PeerId, unitId: UnitId): HostedController {
    const { interim } = this
    if (interim?.leadership.origin !== origin) return this.requireLeadership(origin)
    if (!interim.isReady) throw new RoostError('BUSY', "this node's jobs are moving to the replicated job log")
    return interim.controller.jobs.view(submittedIdOf(parseUnitId(unitId)!.jobId))
      ? interim
      : this.requireLeadership(origin)
  }

  /** Returns a unit's job with its children. Throws `DENIED` unless the log shows that unit running on `node`. */
  familyOf(unitId: UnitId, node: PeerId): Family {
    const jobId = submittedIdOf(unitId)
    const held = [...this.#held.values(), this.interim].find((one) => one?.isReady && one.controller.jobs.get(jobId))
    if (!held) throw new RoostError('CONTROLLER_SUPERSEDED', `this node does not control job ${jobId}`)
    const parent = held.controller.jobs.withUnit(unitId, node)
    const isLive = parent?.view.units.some((unit) => unit.unitId === unitId && mayHoldLease(parent.view, unit))
    const root = parent?.view.lineage?.submitsJobs ? held.controller.jobs.parentOf(parent.view) : parent
    if (!parent || !root?.view.description.children || !isLive)
      throw new RoostError('DENIED', `unit ${unitId} is not a running unit of a job with \`children\``)
    const family = held.controller.jobs.childrenOf(root.id)
    const children = root === parent ? family : family.filter(({ view }) => view.lineage?.submitter === jobId)
    return { leadership: held.leadership, parent, root, children }
  }

  requireInterim(): HostedController {
    if (this.interim?.isReady) return this.interim
    throw new RoostError('CONTROLLER_SUPERSEDED', "this node's jobs have moved to the replicated job log")
  }

  requireOrigin(origin: PeerId, self: PeerId): HostedController {
    if (origin === self || this.#held.has(origin)) return this.requireLeadership(origin)
    throw new RoostError('DENIED', `this job was signed for submission at node ${origin}, not at ${self}`, {
      hint: 'submit it at that node, or sign it again for this one',
    })
  }

  requireLeadership(origin: PeerId): HostedController {
    const held = this.#held.get(origin)
    if (!held?.isReady)
      throw new RoostError('CONTROLLER_SUPERSEDED', `this node does not control the jobs submitted at ${origin}`)
    return held
  }
}
