import { closedEndpoints } from '../../lib/http/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { type UnitOrder, principalOf } from '../protocol/index.ts'
import {
  guardPrefix,
  isBelow,
  NOBODY,
  type HostMount,
  type IsolatedView,
  type Isolator,
  type SharedMount,
  type UnitUser,
} from './isolation/index.ts'
import type { HostCapabilities } from './host-capabilities.ts'
import { PROCESS_CHECKPOINTERS } from './process-checkpointers.ts'
import type { TransferLimits } from './staging/index.ts'
import type { Confinement } from './unit-directory.ts'
import { noteInOutput, type Unit } from './unit.ts'
import { userFor, type UserAssignment } from './user-ids.ts'

/** The mounts that a unit gets unless it has something else at their paths. */
interface DefaultMounts {
  readonly cache?: SharedMount | undefined
  /** A second path for the sandbox, which overlaps no other mount. */
  readonly visibleWork?: string
  /** Files that are written for the unit, such as its /etc/passwd. */
  readonly files?: readonly HostMount[]
}

/** Returns the prefix that runs a command with the given directories and a unit's confinement. */
export function confinedPrefix(
  isolator: Isolator,
  { hasNetwork, user, image, guard, shares: offered }: Confinement,
  own: Omit<IsolatedView, 'hasNetwork' | 'user' | 'imageRoot'>,
  { files = [], cache, visibleWork = own.work }: DefaultMounts = {},
): string[] {
  // The job's own paths take precedence. Nothing may be mounted inside them unchecked.
  const shares = withoutOverlaps(offered ?? [], own.binds ?? [])
  const taken = [...shares, ...(own.binds ?? []), ...(own.volumes ?? [])]
  if (cache) shares.push(...withoutOverlaps([cache], taken))
  if (visibleWork !== own.work) shares.push({ source: own.work, path: visibleWork, isWritable: true })
  const hostMounts = withoutOverlaps([...(own.hostMounts ?? []), ...files], taken)
  const view = {
    ...own,
    hasNetwork,
    user,
    shares,
    hostMounts,
    imageRoot: image?.root,
    isRelayed: guard?.relay !== undefined,
  }
  return [...(guard ? guardPrefix('unit', guard.relay) : []), ...isolator.wrap(view)]
}

function withoutOverlaps<Mount extends HostMount>(mounts: readonly Mount[], others: readonly HostMount[]): Mount[] {
  return mounts.filter(({ path }) => !others.some((other) => isBelow(path, other.path) || isBelow(other.path, path)))
}

/** Returns whether a unit has the host's network. If not, transfers on its behalf must not reach this machine either. */
export function hasHostNetwork(confinement: Confinement | undefined): boolean {
  return confinement === undefined || (confinement.hasNetwork && confinement.guard?.relay === undefined)
}

export function transferLimitsOf(confinement: Confinement | undefined): TransferLimits {
  return { isOutsideOnly: !hasHostNetwork(confinement), allowedPrivate: confinement?.allowedPrivate }
}

/** The units that have files on this node. */
export interface ResidentUnits {
  units(): Iterable<Unit>
  /** Returns the user ids still assigned to unloaded units (unloaded-units.ts). */
  unloaded(): Iterable<UserAssignment>
}

/** Returns what an order asks for, for a unit whose record of its confinement cannot be read. */
export function requestedConfinement({ isolate }: UnitOrder): Confinement | undefined {
  if (isolate === undefined) return undefined
  return { hasNetwork: isolate.network, ...(NOBODY && { user: NOBODY }) }
}

/**
 * Decides whether and how to confine a unit. Units are confined if their job asks for it, or if they belong to
 * another member than the machine's owner. A root daemon also gives each member a separate user.
 */
export class Confinements {
  readonly #capabilities: HostCapabilities
  readonly #residents: ResidentUnits

  constructor(capabilities: HostCapabilities, residents: ResidentUnits) {
    this.#capabilities = capabilities
    this.#residents = residents
  }

  /** Returns the reason why this node cannot run the unit, if there is one. */
  refusalFor(order: UnitOrder): string | undefined {
    const { isolator, isolationProblem, images, containersProblem, users, rules } = this.#capabilities
    const refusal = rules?.refusalFor(principalOf(order))
    if (refusal !== undefined) return refusal
    const because = (missing: string | undefined): string => (missing === undefined ? '' : `: ${missing}`)
    if (order.container !== undefined) {
      if (images === undefined)
        return `this node cannot run containers${because(containersProblem ?? isolationProblem)}`
      if (!images.has(order)) return `this node has no image ${order.container}`
    }
    if (isolator === undefined && (order.isolate || order.writtenBy))
      return `this node cannot isolate units${because(isolationProblem)}`
    if (isolator === undefined && this.#isForeign(order))
      return `this node runs as root and cannot isolate other members' units${because(isolationProblem)}`
    const tool = order.checkpoint?.tool
    if (tool !== undefined && PROCESS_CHECKPOINTERS[tool]?.needsRoot && this.isConfined(order))
      return `${tool} needs root, so it can only checkpoint non-isolated units of this node's own user`
    if (users && this.isConfined(order) && this.#userFor(order) === undefined)
      return "all user ids of this node are in use until other members' sandboxes are removed"
    return undefined
  }

  /** Returns the unit's confinement, or undefined if it needs none. Throws `UNIT_FAILED` if the node cannot run it. */
  confine(order: UnitOrder): Confinement | undefined {
    const refusal = this.refusalFor(order)
    if (refusal !== undefined) throw new RoostError('UNIT_FAILED', refusal)
    if (!this.isConfined(order)) return undefined
    const user = this.#userFor(order)
    const { rules } = this.#capabilities
    const shares = rules?.mounts() ?? []
    const memberName = user && rules?.nameOf?.(order.owner)
    const confinement = {
      hasNetwork: order.isolate?.network ?? true,
      ...(user && { user }),
      ...(memberName && { memberName }),
      ...(shares.length > 0 && { shares }),
    }
    if (!rules || !(order.writtenBy || rules.isolates(order.owner))) return confinement
    const network = confinement.hasNetwork ? rules.networkOf(order) : 'none'
    const allowedPrivate = rules.allowedPrivate?.()
    return {
      ...confinement,
      ...(allowedPrivate && { allowedPrivate }),
      hasNetwork: network !== 'none',
      unallocatedGpus: rules.unallocatedGpusOf(order),
      guard: typeof network === 'object' ? { relay: network } : {},
    }
  }

  /** Adds the unit's container image to its confinement, unpacking the image if needed. */
  async contain(confinement: Confinement, order: UnitOrder, sandbox: string): Promise<Confinement> {
    if (order.container === undefined) return confinement
    const image = await this.#capabilities.images!.of(order, { sandbox, seen: () => this.#seenRoots() })
    return { ...confinement, image }
  }

  /**
   * Adds the unit's image from a registry to its confinement. Another member's unit without the host's network cannot
   * pull from this machine.
   */
  async pull(
    confinement: Confinement,
    unit: Unit,
    { isOwnUser }: { readonly isOwnUser: boolean },
  ): Promise<Confinement> {
    const options = {
      login: unit.secrets?.registry,
      localAccess: hasHostNetwork(confinement) || isOwnUser ? 'if-first' : 'deny',
      isLocal: closedEndpoints(confinement.allowedPrivate),
      signal: unit.preparation.signal,
      report: (text: string) => (unit.activity = text),
      note: (text: string) => noteInOutput(unit, text),
    } as const
    const image = await this.#capabilities.images!.pull(unit.order, options, () => this.#seenRoots())
    unit.activity = undefined
    return { ...confinement, image }
  }

  isConfined(order: UnitOrder): boolean {
    return order.isolate !== undefined || order.container !== undefined || this.#isForeign(order)
  }

  #isForeign({ owner, writtenBy }: UnitOrder): boolean {
    const { users, rules } = this.#capabilities
    return writtenBy !== undefined || rules?.isolates(owner) === true || (users !== undefined && users.self !== owner)
  }

  #userFor(unit: UnitOrder): UnitUser | undefined {
    const owner = principalOf(unit)
    const { users, rules } = this.#capabilities
    if (users === undefined) return NOBODY
    const account = rules?.accountOf(owner)
    if (account) return account
    const assignments = [...this.#residents.units()].map(({ order, confinement }) => ({
      owner: principalOf(order),
      user: confinement?.user,
    }))
    return userFor(owner, users.ids, [...assignments, ...this.#residents.unloaded()])
  }

  #seenRoots(): ReadonlySet<string> {
    const running = [...this.#residents.units()].filter(({ state }) => state !== 'ended')
    return new Set(running.flatMap(({ confinement }) => confinement?.image?.root ?? []))
  }
}
