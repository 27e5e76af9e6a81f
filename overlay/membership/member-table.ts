import { descriptorsIn, keyOf, peerKey, plainColumns, type Column, type Descriptor } from '../descriptor/index.ts'
import { sample, shuffle, type PeerId, type Rng } from '../env/index.ts'
import { isGone, type Member, type MemberState } from './member.ts'
import { PeerIndex, ROW_COUNT_MAX } from './peer-index.ts'

/**
 * The state and descriptor of each member. Members that died or left stay for a while as tombstones, so that stale
 * gossip does not resurrect them.
 *
 * A simulation holds tens of millions of rows, so a row takes only about 12 bytes: a descriptor number, one word for
 * state and time, and its index slots. `Member` objects are built on demand. Rows form three contiguous ranges: live
 * and already probed in this round, live and not yet probed, and tombstones. Choosing a probe target, a gossip target
 * or a dead member therefore takes one random draw and no separate list.
 */
export class MemberTable {
  readonly #countMax: number
  /** Rows 0 to `#count - 1` are in use. A row's note holds the state (low 2 bits) and its start time (125 ms units). */
  readonly #rows: Column
  readonly #index = new PeerIndex()
  #count = 0
  #livingCount = 0
  #probedCount = 0
  #deadCount = 0
  /** Sequence numbers that are newer than the stored descriptor's. */
  #laterSequences: Map<PeerId, number> | undefined

  readonly #neighbours: (() => readonly PeerId[] | undefined) | undefined
  /** The neighbours that have not been probed in this round. */
  #unprobed: PeerId[] | undefined

  /** While `neighbours` returns a list, probe targets and random members are drawn from it. */
  constructor(
    options: { readonly countMax: number; readonly neighbours?: () => readonly PeerId[] | undefined },
    columns = plainColumns,
  ) {
    this.#neighbours = options.neighbours
    this.#rows = columns(4)
    this.#countMax = Math.min(options.countMax, ROW_COUNT_MAX)
  }

  get count(): number {
    return this.#count
  }

  /** The number of alive or suspect members. */
  get livingCount(): number {
    return this.#livingCount
  }

  get goneCount(): number {
    return this.#count - this.#livingCount
  }

  get isFull(): boolean {
    return this.#count >= this.#countMax
  }

  get(peer: PeerId): Member | undefined {
    const row = this.#rowNamed(peer)
    return row < 0 ? undefined : this.#memberAt(row)
  }

  /** Returns a member with this `peerKey`. */
  withKey(key: number): Member | undefined {
    const row = this.#index.rowOf(undefined, key, this.#rows)
    return row < 0 ? undefined : this.#memberAt(row)
  }

  /** Yields all members in no particular order. It is safe to remove the member just yielded. */
  *all(): Generator<Member> {
    for (let row = this.#count - 1; row >= 0; row--) if (row < this.#count) yield this.#memberAt(row)
  }

  /** Returns the descriptors of the alive and suspect members. */
  living(): Descriptor[] {
    return descriptorsIn(this.#rows, 0, this.#livingCount)
  }

  /** Returns whether the table has a row for the descriptor's node. */
  has(descriptor: Descriptor): boolean {
    return this.#rowOf(descriptor) >= 0
  }

  /** Whether the peer is alive or suspected. */
  isLiving(peer: PeerId): boolean {
    const row = this.#rowNamed(peer)
    return row >= 0 && row < this.#livingCount
  }

  /** Returns whether the peer is alive or suspect with exactly this sequence number. */
  isLiveAs(peer: PeerId, sequence: number): boolean {
    const row = this.#rowNamed(peer)
    return row >= 0 && row < this.#livingCount && this.#rows.at(row)!.sequence === sequence
  }

  /** Returns whether the peer has a tombstone with exactly this sequence number. */
  isGoneAs(peer: PeerId, sequence: number): boolean {
    const row = this.#rowNamed(peer)
    return row >= this.#livingCount && this.#sequenceAt(row) === sequence
  }

  /** Returns whether the descriptor is newer than anything known about its node. */
  isNewer(descriptor: Descriptor): boolean {
    const row = this.#rowOf(descriptor)
    return row < 0 || descriptor.sequence > this.#sequenceAt(row)
  }

  /** Returns false if a tombstone at least as new as the descriptor exists for its node. */
  mayLive(descriptor: Descriptor): boolean {
    if (this.goneCount === 0) return true
    const row = this.#rowOf(descriptor)
    return row < this.#livingCount || descriptor.sequence > this.#sequenceAt(row)
  }

  /** Adds or updates a row. A new live member is probed in the current round. Do not add to a full table. */
  set(
    descriptor: Descriptor,
    state: MemberState,
    sequence: number,
    nowMs: number,
  ): { readonly member: Member; readonly before: MemberState | undefined } {
    let row = this.#rowOf(descriptor)
    const before = row < 0 ? undefined : stateOf(this.#rows.noteAt(row))
    if (row < 0) row = this.#append(descriptor)
    this.#rows.set(row, descriptor)
    if (before !== state) this.#rows.setNote(row, noteOf(state, nowMs))
    if (before === 'dead') this.#deadCount--
    if (state === 'dead') this.#deadCount++
    if (sequence !== descriptor.sequence) (this.#laterSequences ??= new Map()).set(descriptor.peer, sequence)
    else this.#laterSequences?.delete(descriptor.peer)
    if (isGone(state) && row < this.#livingCount) row = this.#moveToTombstones(row)
    else if (!isGone(state) && row >= this.#livingCount) row = this.#moveToLive(row)
    return { member: this.#memberAt(row), before }
  }

  /** Removes a peer and returns whether it was present. */
  remove(peer: PeerId): boolean {
    let row = this.#rowNamed(peer)
    if (row < 0) return false
    if (stateOf(this.#rows.noteAt(row)) === 'dead') this.#deadCount--
    this.#laterSequences?.delete(peer)
    if (row < this.#livingCount) row = this.#moveToTombstones(row)
    const last = this.#count - 1
    this.#swap(row, last)
    this.#index.remove(last, this.#rows)
    this.#rows.set(last, undefined)
    this.#count = last
    if (this.#count < this.#rows.length * SHRINK_BELOW && this.#rows.length > QUICK_GROWTH_COUNT) this.#resize()
    return true
  }

  /** Removes and returns the members that fail the filter. */
  keepOnly(stays: (descriptor: Descriptor) => boolean): PeerId[] {
    const removed: PeerId[] = []
    const rows = this.#rows
    for (let row = 0; row < this.#count; row++) {
      const descriptor = rows.at(row)!
      const place = row - removed.length
      rows.set(row, undefined)
      if (stays(descriptor)) {
        rows.set(place, descriptor)
        rows.setNote(place, rows.noteAt(row))
        continue
      }
      removed.push(descriptor.peer)
      this.#laterSequences?.delete(descriptor.peer)
      if (stateOf(rows.noteAt(row)) === 'dead') this.#deadCount--
      if (place < this.#probedCount) this.#probedCount--
      if (place < this.#livingCount) this.#livingCount--
    }
    this.#count -= removed.length
    if (removed.length > 0) this.#resize()
    return removed
  }

  /**
   * Returns the next probe target. Each round visits every live member once in random order, including those that join
   * during the round (SWIM, section 4.3). This bounds the time until a failed node is probed.
   */
  nextToProbe(rng: Rng): PeerId | undefined {
    if (this.#livingCount === 0) return undefined
    const neighbours = this.livingNeighbours()
    if (neighbours !== undefined) {
      this.#unprobed = this.#unprobed?.filter((peer) => neighbours.includes(peer))
      if (!this.#unprobed?.length) this.#unprobed = shuffle(neighbours, rng)
      return this.#unprobed.pop()
    }
    if (this.#probedCount === this.#livingCount) this.#probedCount = 0
    const row = this.#probedCount + rng.below(this.#livingCount - this.#probedCount)
    this.#swap(row, this.#probedCount)
    return this.#rows.at(this.#probedCount++)!.peer
  }

  /** Returns up to `count` distinct random live members. May return fewer if `wanted` rejects many. */
  draw(count: number, rng: Rng, wanted: (peer: PeerId, state: MemberState) => boolean = () => true): PeerId[] {
    const neighbours = this.livingNeighbours()?.filter((peer) => wanted(peer, this.get(peer)!.state))
    if (neighbours !== undefined && neighbours.length >= count) return sample(neighbours, count, rng)
    const living = this.#livingCount
    if (living <= count * DRAWS_PER_PEER) return sample(this.#livingPeers(wanted), count, rng)
    const peers: PeerId[] = []
    for (let draws = count * DRAWS_PER_PEER; draws > 0 && peers.length < count; draws--) {
      const row = rng.below(living)
      const { peer } = this.#rows.at(row)!
      if (!peers.includes(peer) && wanted(peer, stateOf(this.#rows.noteAt(row)))) peers.push(peer)
    }
    return peers
  }

  /** Returns the live neighbours, or undefined if any member may be drawn. */
  livingNeighbours(): PeerId[] | undefined {
    const neighbours = this.#neighbours?.()?.filter((peer) => this.isLiving(peer))
    return neighbours?.length ? neighbours : undefined
  }

  /** Returns a random dead member, excluding those that left gracefully. */
  drawDead(rng: Rng): PeerId | undefined {
    if (this.#deadCount === 0) return undefined
    let row = this.#livingCount + rng.below(this.goneCount)
    while (stateOf(this.#rows.noteAt(row)) !== 'dead') row = row + 1 === this.#count ? this.#livingCount : row + 1
    return this.#rows.at(row)!.peer
  }

  /** Returns the tombstones created at or before `untilMs`, and the time of the next one (Infinity if none). */
  goneUntil(untilMs: number): { readonly peers: PeerId[]; readonly nextSinceMs: number } {
    const peers: PeerId[] = []
    let nextSinceMs = Number.POSITIVE_INFINITY
    for (let row = this.#livingCount; row < this.#count; row++) {
      const sinceMs = sinceMsOf(this.#rows.noteAt(row))
      if (sinceMs <= untilMs) peers.push(this.#rows.at(row)!.peer)
      else nextSinceMs = Math.min(nextSinceMs, sinceMs)
    }
    return { peers, nextSinceMs }
  }

  /** Returns the member with the oldest tombstone. */
  oldestTombstone(): PeerId | undefined {
    let longest = this.#livingCount
    for (let row = longest + 1; row < this.#count; row++)
      if (sinceMsOf(this.#rows.noteAt(row)) < sinceMsOf(this.#rows.noteAt(longest))) longest = row
    return longest < this.#count ? this.#rows.at(longest)!.peer : undefined
  }

  #rowOf(descriptor: Descriptor): number {
    return this.#index.rowOf(descriptor.peer, keyOf(descriptor), this.#rows)
  }

  #rowNamed(peer: PeerId): number {
    return this.#index.rowOf(peer, peerKey(peer), this.#rows)
  }

  #livingPeers(wanted: (peer: PeerId, state: MemberState) => boolean): PeerId[] {
    const peers: PeerId[] = []
    for (let row = 0; row < this.#livingCount; row++) {
      const { peer } = this.#rows.at(row)!
      if (wanted(peer, stateOf(this.#rows.noteAt(row)))) peers.push(peer)
    }
    return peers
  }

  #memberAt(row: number): Member {
    const descriptor = this.#rows.at(row)!
    const note = this.#rows.noteAt(row)
    return {
      peer: descriptor.peer,
      state: stateOf(note),
      sinceMs: sinceMsOf(note),
      descriptor,
      sequence: this.#sequenceAt(row),
    }
  }

  #sequenceAt(row: number): number {
    const { peer, sequence } = this.#rows.at(row)!
    return this.#laterSequences?.get(peer) ?? sequence
  }

  /** Appends a row, which starts out in the tombstone range. */
  #append(descriptor: Descriptor): number {
    const row = this.#count
    if (row === this.#rows.length) this.#resize()
    this.#rows.set(row, descriptor)
    this.#index.add(descriptor, row)
    this.#count++
    return row
  }

  /** Moves a live row to the tombstone range, keeping the ranges contiguous. Returns its new index. */
  #moveToTombstones(row: number): number {
    if (row < this.#probedCount) {
      this.#swap(row, --this.#probedCount)
      row = this.#probedCount
    }
    this.#swap(row, --this.#livingCount)
    return this.#livingCount
  }

  /** Moves a tombstone row to the live range. Returns its new index. */
  #moveToLive(row: number): number {
    this.#swap(row, this.#livingCount)
    return this.#livingCount++
  }

  #swap(row: number, other: number): void {
    if (row === other) return
    const one = this.#rows.at(row)!
    const two = this.#rows.at(other)!
    this.#index.swap(one, row, two, other)
    this.#rows.set(row, two)
    this.#rows.set(other, one)
    const note = this.#rows.noteAt(row)
    this.#rows.setNote(row, this.#rows.noteAt(other))
    this.#rows.setNote(other, note)
  }

  #resize(): void {
    this.#rows.resize(
      Math.min(
        Math.max(CAPACITY_MIN, Math.ceil(this.#count * GROWTH), Math.min(4 * this.#count, QUICK_GROWTH_COUNT)),
        this.#countMax,
      ),
    )
    this.#index.rebuild(this.#rows, this.#count)
  }
}

const CAPACITY_MIN = 8
/** The growth factor. A larger one wastes more memory but copies less often. */
const GROWTH = 1.25
/** Up to this capacity, the table quadruples and never shrinks. */
const QUICK_GROWTH_COUNT = 256
/** The table shrinks below this occupancy, for example after a cell splits. */
const SHRINK_BELOW = 0.6
/** The number of random draws per requested peer before a shorter result is returned. */
const DRAWS_PER_PEER = 4

const STATES: readonly MemberState[] = ['alive', 'suspect', 'dead', 'left']
const STATE_BITS = 2
const SINCE_UNIT_MS = 125
/** The largest timestamp that fits in a row. Timestamps saturate after about four years of uptime. */
const SINCE_UNITS_MAX = 2 ** (32 - STATE_BITS) - 1

function noteOf(state: MemberState, nowMs: number): number {
  const units = Math.min(SINCE_UNITS_MAX, Math.floor(nowMs / SINCE_UNIT_MS))
  return ((units << STATE_BITS) | STATES.indexOf(state)) >>> 0
}

function stateOf(note: number): MemberState {
  return STATES[note & 3]!
}

function sinceMsOf(note: number): number {
  return (note >>> STATE_BITS) * SINCE_UNIT_MS
}
