import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobController } from '../controller/index.ts'
import type { Leadership, LeaderContext } from '../ports/index.ts'

/** A controller on this node, with the leadership under which it runs. */
export interface HostedController {
  readonly leadership: Leadership
  readonly context: LeaderContext
  readonly controller: JobController
  /** Whether the controller has loaded all jobs from the log. */
  isReady: boolean
}

/** The controllers that run on this node, one for each origin whose jobs it leads. */
export class ControllerSet {
  /** Controllers by origin. */
  readonly #held = new Map<PeerId, HostedController>()

  add(held: HostedController): void {
    this.#held.set(held.leadership.origin, held)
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
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ controller }) => controller)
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
