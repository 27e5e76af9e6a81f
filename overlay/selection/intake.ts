import { keyOf, timeFault, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { groupingKeys } from '../layout/index.ts'
import type { CellGossip } from './cell-gossip.ts'
import type { Cells } from './cells.ts'
import type { TombstoneRing } from './tombstone-ring.ts'
import type { Table } from './layout-manager.ts'
import { NO_RELAY, type SelectionEnv, type SelectionMessage } from './messages.ts'
import { GivePage } from './page.ts'
import { isYoung } from './relay.ts'

export interface IntakeDependencies {
  readonly cells: Cells
  readonly gone: TombstoneRing
  readonly checker: DescriptorChecker
  /** Returns false if membership has a tombstone for this descriptor. */
  readonly mayLive: (descriptor: Descriptor) => boolean
  /** Returns the current cycle number, the unit of contact ages. */
  readonly cycle: (env: SelectionEnv) => number
}

/** How a descriptor arrived: its sender, its relay scope, and when its node was last seen alive (default: now). */
interface Provenance {
  readonly from: PeerId
  readonly within: number
  readonly heardAt?: number
  /** Whether the descriptor was pushed, in which case other members received it too. */
  readonly isPushed?: boolean
  /** Whether the sender claims that the descriptor's node is alone in its cell. */
  readonly isLone?: boolean | undefined
}

/** Verifies incoming descriptors, drops those of dead nodes, and adds the rest to the right tables. */
export class Intake {
  readonly #cells: Cells
  readonly #gone: TombstoneRing
  readonly #checker: DescriptorChecker
  readonly #mayLive: (descriptor: Descriptor) => boolean
  readonly #cycle: (env: SelectionEnv) => number

  constructor(dependencies: IntakeDependencies) {
    this.#cells = dependencies.cells
    this.#gone = dependencies.gone
    this.#checker = dependencies.checker
    this.#mayLive = dependencies.mayLive
    this.#cycle = dependencies.cycle
  }

  /** Adds a verified descriptor from another protocol, without forwarding it. */
  learn(descriptor: Descriptor, tables: readonly Table[], env: SelectionEnv): void {
    if (!this.#isWelcome(descriptor)) return
    const cycle = this.#cycle(env)
    this.#putHome(descriptor, cycle, env)
    for (const { layout, cells } of tables) {
      const keys = groupingKeys(layout, descriptor)
      for (const [index, { grouping }] of cells.entries()) grouping.put(descriptor, keys[index]!, cycle)
    }
  }

  /**
   * Adds a node that may have died minutes ago as a contact. It becomes a member only of a cell that is short of
   * members, because anti-entropy would spread a dead one to every node that has no tombstone for it.
   */
  learnContact(descriptor: Descriptor, isFresh: boolean, env: SelectionEnv): void {
    if (this.#gone.has(descriptor)) return
    const cycle = this.#cycle(env)
    const { home, all } = this.#cells
    for (const cell of all) {
      const { grouping } = cell
      if (!isFresh && cell !== home && !grouping.isSmall) continue
      const key = grouping.keyOf(descriptor)
      if (grouping.isSmall || !grouping.encloses(key)) grouping.put(descriptor, key, cycle)
    }
  }

  /** Adds a watched node's descriptor to the home cell only. Its other cells learn it from their own members. */
  learnHome(descriptor: Descriptor, env: SelectionEnv): void {
    if (!this.#gone.has(descriptor)) this.#putHome(descriptor, this.#cycle(env), env)
  }

  /** Applies a message's descriptors to the cell that it names, and to no other. Returns how many were new. */
  applyUpdates(
    message: SelectionMessage & { readonly type: 'push' | 'give' },
    cell: CellGossip,
    how: Provenance,
    env: SelectionEnv,
  ): number {
    const { ownKey, depth } = cell.grouping
    const isPreverified = GivePage.isPreverified(message, this.#checker, { key: ownKey, depth })
    let updateCount = 0
    for (const descriptor of message.descriptors) {
      // The fast path is valid only if the cell has not split during this loop.
      const isUpdate =
        isPreverified && cell.grouping.depth <= depth
          ? this.#takeMember(descriptor, cell, how, env)
          : this.#take(descriptor, cell, how, env)
      if (isUpdate) updateCount++
    }
    return updateCount
  }

  /** Adds the sender's own descriptor. */
  takeOwn(own: Descriptor, cell: CellGossip, from: PeerId, env: SelectionEnv): void {
    this.#take(own, cell, { from, within: NO_RELAY }, env)
  }

  takeContacts(
    { descriptors, ages, isLone }: SelectionMessage & { readonly type: 'contacts' },
    cell: CellGossip,
    from: PeerId,
    env: SelectionEnv,
  ): void {
    const cycle = this.#cycle(env)
    for (const [index, descriptor] of descriptors.entries())
      this.#take(descriptor, cell, { from, heardAt: cycle - (ages[index] ?? 0) - 1, within: NO_RELAY, isLone }, env)
  }

  /** Occasionally removes expired members from one cell, in rotation. Expiry takes hours, and a scan is expensive. */
  dropExpired(env: SelectionEnv): void {
    const cycle = this.#cycle(env)
    if (cycle % EXPIRY_CYCLE_COUNT !== 0) return
    const { all } = this.#cells
    const { grouping } = all[(cycle / EXPIRY_CYCLE_COUNT) % all.length]!
    const isExpired = (descriptor: Descriptor): boolean => timeFault(descriptor, env.wallMs) === 'expired'
    for (const descriptor of grouping.cell.descriptors().filter(isExpired))
      if (descriptor.peer !== env.self) grouping.remove(descriptor)
  }

  /** Verifies and adds a descriptor. Returns whether it updated the cell's members. */
  #take(descriptor: Descriptor, cell: CellGossip, how: Provenance, env: SelectionEnv): boolean {
    const known = this.#checked(descriptor, how.from, env)
    if (known === undefined) return false
    const { grouping } = cell
    const key = grouping.keyOf(known)
    if (grouping.encloses(key)) {
      if (this.#isHearsay(known, how)) cell.noteHearsay(known, env.nowMs)
      return this.#takeMember(known, cell, how, env)
    }
    if (!this.#isWelcome(known)) return false
    cell.addContact(known, key, how.heardAt ?? this.#cycle(env), env)
    if (how.isLone) cell.announceSoleMember(known, env)
    return false
  }

  /** Returns whether the sender knows a node only as a contact, and so would not hear of its death. */
  #isHearsay({ peer }: Descriptor, { from, heardAt, isPushed }: Provenance): boolean {
    return peer !== from && !isPushed && (heardAt !== undefined || !this.#cells.isHomePeer(from))
  }

  /** Adds a verified member. Returns whether the descriptor was new. */
  #takeMember(
    descriptor: Descriptor,
    cell: CellGossip,
    { from, within, heardAt, isPushed }: Provenance,
    env: SelectionEnv,
  ): boolean {
    const { grouping } = cell
    if (grouping.cell.hasHeard(descriptor)) {
      if (isPushed) cell.sender.noteRelayed(descriptor)
      // A relay forwards even a known update, because anti-entropy may have delivered it here first.
      if (within !== NO_RELAY && isYoung(descriptor, env.wallMs)) cell.sender.pass(descriptor, within, env)
      return false
    }
    if (!this.#isWelcome(descriptor)) return false
    if (this.#isOwn(descriptor, from, env)) return false
    // Queue the update before adding it, which may split the cell.
    cell.sender.pass(descriptor, within, env)
    if (!isPushed && isYoung(descriptor, env.wallMs)) cell.sender.noteOverheard(descriptor, env)
    const { home } = this.#cells
    const { depth } = grouping
    grouping.putMember(descriptor, heardAt ?? this.#cycle(env))
    if (cell === home && grouping.depth !== depth) env.emit({ type: 'rehomed' })
    if (this.#cells.isHome(descriptor) && (cell === home || !home.grouping.cell.hasHeard(descriptor)))
      env.emit({ type: 'heard', descriptor, from })
    return true
  }

  /** Returns the verified descriptor, or undefined if it is invalid or this node's own. */
  #checked(descriptor: Descriptor, from: PeerId, env: SelectionEnv): Descriptor | undefined {
    if (this.#isOwn(descriptor, from, env)) return undefined
    if (this.#checker.hasChecked(descriptor, env.wallMs)) return descriptor
    const checked = this.#checker.check(descriptor, env)
    if (checked.ok) return checked.descriptor
    env.emit({ type: 'refused', peer: from, reason: checked.fault })
    return undefined
  }

  /** Returns whether a descriptor is this node's, and if so reports it to the host. Compares keys first for speed. */
  #isOwn(descriptor: Descriptor, from: PeerId, env: SelectionEnv): boolean {
    if (keyOf(descriptor) !== this.#cells.home.grouping.ownKey || descriptor.peer !== env.self) return false
    env.emit({ type: 'heard', descriptor, from })
    return true
  }

  /** Returns whether no tombstone covers a descriptor. Membership has tombstones only for the home cell. */
  #isWelcome(descriptor: Descriptor): boolean {
    if (this.#gone.has(descriptor)) return false
    return !this.#cells.isHome(descriptor) || this.#mayLive(descriptor)
  }

  #putHome(descriptor: Descriptor, heardAt: number, env: SelectionEnv): void {
    const { grouping } = this.#cells.home
    const { depth } = grouping
    grouping.put(descriptor, keyOf(descriptor), heardAt)
    if (grouping.depth !== depth) env.emit({ type: 'rehomed' })
  }
}

/** The number of cycles between expiry scans. */
const EXPIRY_CYCLE_COUNT = 12
