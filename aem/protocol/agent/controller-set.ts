import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobController } from '../controller/index.ts'
import type { Leadership, LeaderContext } from '../ports/index.ts'

/** The jobs of one home, controlled here. */
export interface HostedController {
  readonly leadership: Leadership
  readonly context: LeaderContext
  readonly controller: JobController
  /** Whether it knows all of them yet. */
  isReady: boolean
}

/** The controllers that run on this node, one for each origin whose jobs it leads. */
export class ControllerSet {
  /** By home. */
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

  /** Leaves the jobs of a home to whoever controls them now. */
  yield(origin: PeerId): void {
    this.#held.get(origin)?.context.end()
    this.#held.delete(origin)
  }

  /** By what right which homes' jobs are controlled here. */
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
