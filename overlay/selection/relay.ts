import { DESCRIPTOR_TTL_MS, hashOf, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Cell } from './cell.ts'
import { RELAY_TO_ALL, NO_RELAY, type Claim } from './messages.ts'

/** A batch of updates, its recipients, and the scope within which they forward it. */
export interface RelayBatch {
  readonly recipients: readonly PeerId[]
  readonly descriptors: readonly Descriptor[]
  readonly gone: readonly Claim[]
  readonly within: number
  readonly floodHops?: number
}

/**
 * Broadcasts updates to a cell in two hops. A cell of n members is divided into about sqrt(n) subgroups. The origin
 * sends an update to one member of each, the *head*, which batches updates briefly and sends them to its subgroup. Each
 * member thus gets an update once, whereas rumour spreading reaches most members two or three times and a few never.
 * All members use the same heads for a while, which makes the batching effective.
 *
 * If a head fails, anti-entropy soon delivers the update to a member of its subgroup. That member waits for the head
 * and then broadcasts the update itself, which suppresses the others (Floyd et al., "A Reliable Multicast Framework for
 * Light-weight Sessions and Application Level Framing", 1997).
 *
 * Heads change, and would soon connect every pair of members. A node that has neighbours uses `Flood` instead.
 */
export class Relay {
  readonly #cell: Cell
  readonly #countMax: number
  /**
   * The updates that originate here; `#asHead` holds those to forward to this node's subgroup. Both are usually empty.
   */
  #first: Updates | undefined
  #asHead: Updates | undefined
  #within = NO_RELAY
  /** Updates received by anti-entropy but not yet from the subgroup's relay, by hash and in deadline order. */
  #expected: Map<number, { readonly descriptor: Descriptor; readonly dueMs: number }> | undefined

  constructor(cell: Cell, options: { readonly countMax: number }) {
    this.#cell = cell
    this.#countMax = options.countMax
  }

  /** Queues an update. If the batch is full, it is left to anti-entropy. */
  enqueue(descriptor: Descriptor, within: number): void {
    const { descriptors } = this.#updatesFor(within)
    if (descriptors.length < this.#countMax && !descriptors.includes(descriptor)) descriptors.push(descriptor)
  }

  sendDeathNotice(claim: Claim, within: number): void {
    const { gone } = this.#updatesFor(within)
    if (gone.length < this.#countMax) gone.push(claim)
  }

  /** Returns and clears the pending batches. `turn` selects the member that relays for each subgroup. */
  take(own: Descriptor, turn: number): RelayBatch[] {
    const batch: RelayBatch[] = []
    if (this.#first !== undefined) batch.push(this.#toHeads(own, this.#first, turn))
    if (this.#asHead !== undefined) batch.push(toEach(this.#cell.partOf(keyOf(own), this.#within), own, this.#asHead))
    this.#first = undefined
    this.#asHead = undefined
    this.#within = NO_RELAY
    return batch
  }

  /** Expects a head to deliver this update by `dueMs`. Returns false if too many are expected already. */
  expect(descriptor: Descriptor, dueMs: number): boolean {
    const expected = (this.#expected ??= new Map())
    if (expected.size >= EXPECTED_COUNT_MAX) return false
    expected.set(hashOf(descriptor), { descriptor, dueMs })
    return true
  }

  noteRelayed(descriptor: Descriptor): void {
    this.#expected?.delete(hashOf(descriptor))
  }

  /** Returns a broadcast to this node's subgroup of the overdue updates that are still current. */
  takeOverdue(own: Descriptor, nowMs: number): RelayBatch[] {
    const cell = this.#cell
    const overdue: Descriptor[] = []
    for (const { descriptor, dueMs } of this.#expected?.values() ?? []) {
      if (dueMs > nowMs) break
      this.noteRelayed(descriptor)
      if (cell.get(descriptor.peer)?.sequence === descriptor.sequence) overdue.push(descriptor)
    }
    if (this.#expected?.size === 0) this.#expected = undefined
    if (overdue.length === 0) return []
    return [toEach(cell.partOf(keyOf(own), cell.partBits), own, { descriptors: overdue, gone: [] })]
  }

  #toHeads(own: Descriptor, updates: Updates, turn: number): RelayBatch {
    const cell = this.#cell
    if (cell.count <= DIRECT_COUNT) return toEach(cell.descriptors(), own, updates)
    const within = cell.partBits
    const recipients: PeerId[] = []
    for (let part = 0; part < 1 << within; part++) {
      const head = headOf(cell.partAt(part, within), turn, updates)
      if (head === undefined) continue
      if (head.peer === own.peer) this.#enqueueAsHead(updates, within)
      else recipients.push(head.peer)
    }
    return { recipients, ...updates, within }
  }

  #enqueueAsHead({ descriptors, gone }: Updates, within: number): void {
    for (const descriptor of descriptors) this.enqueue(descriptor, within)
    for (const claim of gone) this.sendDeathNotice(claim, within)
  }

  #updatesFor(within: number): Updates {
    if (within === RELAY_TO_ALL) return (this.#first ??= nothing())
    this.#within = Math.min(this.#within, within)
    return (this.#asHead ??= nothing())
  }
}

/** Returns whether a descriptor is recent enough to forward again. Replaying old ones could flood whole cells. */
export function isYoung({ expiresMs }: Descriptor, wallMs: number): boolean {
  return expiresMs > wallMs + DESCRIPTOR_TTL_MS - YOUNG_MS
}

interface Updates {
  readonly descriptors: Descriptor[]
  readonly gone: Claim[]
}

function nothing(): Updates {
  return { descriptors: [], gone: [] }
}

/** Returns a subgroup's current head. Skips the subject of the update, which may be new and know few members. */
function headOf(members: readonly Descriptor[], turn: number, { descriptors }: Updates): Descriptor | undefined {
  const due = members[turn % members.length]
  return descriptors.some(({ peer }) => peer === due?.peer) ? members[(turn + 1) % members.length] : due
}

/** Addresses a batch to all these members except this node, with no further forwarding. */
function toEach(members: readonly Descriptor[], own: Descriptor, updates: Updates): RelayBatch {
  return {
    recipients: members.map(({ peer }) => peer).filter((peer) => peer !== own.peer),
    ...updates,
    within: NO_RELAY,
  }
}

/** Up to this cell size, the origin sends updates directly to all members. */
export const DIRECT_COUNT = 24
/** The maximum number of updates that this node awaits from its subgroup's relay. */
const EXPECTED_COUNT_MAX = 16
const YOUNG_MS = 60_000
