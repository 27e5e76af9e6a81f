import { RoostError } from '../../overlay/index.ts'
import type { UnitOrder } from '../protocol/index.ts'
import type { Image } from './images/index.ts'
import { NOBODY, type UnitUser } from './isolation/index.ts'
import type { ExecutionMeans } from './host-capabilities.ts'
import { PROCESS_CHECKPOINTERS } from './process-checkpointers.ts'
import type { Unit } from './unit.ts'
import { userFor, type Holder } from './user-ids.ts'

/** How a unit is kept apart from the machine. Its directory says so, too: what is configured may be something else when the daemon is back. */
export interface Confinement {
  readonly hasNetwork: boolean
  /** Who it is, where not the daemon's user. */
  readonly user?: UnitUser
  /** Where it is in a container. */
  readonly image?: Image
}

/** All who have something on this node's disk. */
export interface Occupants {
  units(): Iterable<Unit>
  /** The owners of those that have ended long ago (shelved-units.ts). */
  shelved(): Iterable<Holder>
}

/** That of a unit that began under a version that kept no record of it. */
export function confinementBefore({ isolate }: UnitOrder): Confinement | undefined {
  if (isolate === undefined) return undefined
  return { hasNetwork: isolate.network, ...(NOBODY && { user: NOBODY }) }
}

/**
 * Decides which units are confined, and how. Those whose job asks for it; and where the daemon is root, all but those of the node's own user, who is root
 * there anyway: nobody else's program runs as root, or as the same user as another member's.
 */
export class Confinements {
  readonly #means: ExecutionMeans
  readonly #occupants: Occupants

  constructor(means: ExecutionMeans, occupants: Occupants) {
    this.#means = means
    this.#occupants = occupants
  }

  /** Why this node cannot run such a unit, in words. */
  objectionTo(order: UnitOrder): string | undefined {
    const { isolator, isolationLacks, images, containersLack, users } = this.#means
    const because = (lacks: string | undefined): string => (lacks === undefined ? '' : `: ${lacks}`)
    if (order.container !== undefined) {
      if (images === undefined) return `this node runs no containers${because(containersLack ?? isolationLacks)}`
      if (!images.has(order)) return `this node has no image ${order.container}`
    }
    if (isolator === undefined && order.isolate) return `this node cannot isolate units${because(isolationLacks)}`
    if (isolator === undefined && this.#isOthers(order))
      return `this node runs as root, and cannot keep the units of other members apart from that${because(isolationLacks)}`
    const tool = order.checkpoint?.tool
    if (tool !== undefined && PROCESS_CHECKPOINTERS[tool]?.needsRoot && this.#isConfined(order))
      return `${tool} saves only units that run as root, which here are those of the node's own user that are not isolated`
    if (users && this.#isConfined(order) && this.#userFor(order) === undefined)
      return 'all user ids of this node are taken, until what the units of other members have left there is cleared away'
    return undefined
  }

  /** Undefined for a unit that is not confined. `UNIT_FAILED` where `objectionTo` has a reason. */
  confine(order: UnitOrder): Confinement | undefined {
    const objection = this.objectionTo(order)
    if (objection !== undefined) throw new RoostError('UNIT_FAILED', objection)
    if (!this.#isConfined(order)) return undefined
    const user = this.#userFor(order)
    return { hasNetwork: order.isolate?.network ?? true, ...(user && { user }) }
  }

  /** The same in its container, where it is to be in one; unpacked by then. */
  async contain(confinement: Confinement, order: UnitOrder, sandbox: string): Promise<Confinement> {
    if (order.container === undefined) return confinement
    const image = await this.#means.images!.of(order, { sandbox, seen: () => this.#seenRoots() })
    return { ...confinement, image }
  }

  #isConfined(order: UnitOrder): boolean {
    return order.isolate !== undefined || order.container !== undefined || this.#isOthers(order)
  }

  #isOthers({ owner }: UnitOrder): boolean {
    const { users } = this.#means
    return users !== undefined && users.self !== owner
  }

  #userFor({ owner }: UnitOrder): UnitUser | undefined {
    const { users } = this.#means
    if (users === undefined) return NOBODY
    const holders = [...this.#occupants.units()].map(({ order, confinement }) => ({
      owner: order.owner,
      user: confinement?.user,
    }))
    return userFor(owner, users.ids, [...holders, ...this.#occupants.shelved()])
  }

  #seenRoots(): ReadonlySet<string> {
    const running = [...this.#occupants.units()].filter(({ state }) => state !== 'ended')
    return new Set(running.flatMap(({ confinement }) => confinement?.image?.root ?? []))
  }
}
