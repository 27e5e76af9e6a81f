import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Controller } from '../controller/index.ts'
import type { Tenure, TenureWorld } from '../ports/index.ts'

/** The jobs of one home, controlled here. */
export interface HostedController {
  readonly tenure: Tenure
  readonly world: TenureWorld
  readonly controller: Controller
  /** Whether it knows all of them yet. */
  isReady: boolean
}

/** The controllers that run on this node, one for each origin whose jobs it leads. */
export class ControllerSet {
  /** By home. */
  readonly #held = new Map<PeerId, HostedController>()

  add(held: HostedController): void {
    this.#held.set(held.tenure.home, held)
  }

  get(home: PeerId): HostedController | undefined {
    return this.#held.get(home)
  }

  has(home: PeerId): boolean {
    return this.#held.has(home)
  }

  /** Leaves the jobs of a home to whoever controls them now. */
  yield(home: PeerId): void {
    this.#held.get(home)?.world.end()
    this.#held.delete(home)
  }

  /** By what right which homes' jobs are controlled here. */
  get tenures(): readonly Tenure[] {
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ tenure }) => tenure)
  }

  ready(): readonly Controller[] {
    return [...this.#held.values()].filter(({ isReady }) => isReady).map(({ controller }) => controller)
  }

  requireHome(home: PeerId, self: PeerId): HostedController {
    if (home === self || this.#held.has(home)) return this.requireTenure(home)
    throw new RoostError('DENIED', `this job was signed for ${home} to control, not for ${self}`, {
      hint: 'submit it at that node, or sign it anew',
    })
  }

  requireTenure(home: PeerId): HostedController {
    const held = this.#held.get(home)
    if (!held?.isReady) throw new RoostError('CONTROLLER_SUPERSEDED', `the jobs of ${home} are not controlled here`)
    return held
  }
}
