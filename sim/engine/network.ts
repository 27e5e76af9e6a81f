import assert from 'node:assert'
import type { PeerId } from '../../overlay/env/index.ts'
import { type RngStream, rngFor } from './rng.ts'
import { delayTicks, TICKS_PER_MS } from './clock.ts'
import { uniformLatency, type Latency, type LatencyByIndex } from './latency.ts'
import type { Roster } from './roster.ts'
import { type UplinkOptions, Uplinks } from './uplinks.ts'

/**
 * The round trips before a daemon can send to a new peer: TCP, two for encryption, two for admission, and one to open
 * the stream.
 */
const HANDSHAKE_ROUND_TRIPS = 6

export interface NetworkOptions {
  /** The latency model. Default: uniform from 20 to 100 ms, typical of a continent. */
  readonly latency?: Latency
  /** The share of messages that are dropped. Default: 0. */
  readonly lossShare?: number
  /** The share of messages that arrive twice, with independent delays. Default: 0. */
  readonly duplicateShare?: number
  /**
   * With `tcp`, the first message between two nodes waits for a handshake, and calls to a dead node time out, as after
   * a power cut. With `instant`, the default, connections cost nothing and a dead node refuses calls.
   */
  readonly connections?: 'instant' | 'tcp'
  /** Limits the rate at which each node sends. Default: unlimited. */
  readonly uplink?: UplinkOptions
}

/**
 * The simulated network. Loss is decided when a message leaves, so a message in flight still arrives if its link is cut. The
 * network has its own random stream.
 */
export class Network {
  readonly connections: Connections | undefined
  /** The nodes' uplinks, unless they are unlimited. */
  uplinks: Uplinks | undefined
  readonly #rng: RngStream
  readonly #roster: Roster
  readonly #seed: number
  #latency!: LatencyByIndex
  /** The minimum latency, used with `#spanMs` if all pairs share one uniform distribution. */
  #minMs = 0
  #spanMs = 0
  #isFlat = false
  #lossShare = 0
  #duplicateShare = 0
  /** The side of each node listed in the partition, starting at 1. */
  readonly #sides = new Map<number, number>()
  #partition: 'none' | 'one-way' | 'two-way' = 'none'
  /** Cut links as `from * NODES_MAX + to`. */
  readonly #cuts = new Set<number>()
  readonly #slowness = new Map<number, number>()

  constructor(seed: number, roster: Roster, options: NetworkOptions) {
    this.#rng = rngFor(seed, 'network')
    this.#roster = roster
    this.#seed = seed
    if (options.connections === 'tcp') this.connections = new Connections((from, to) => this.travelTicks(from, to))
    this.uplinks = options.uplink && new Uplinks(options.uplink)
    this.latency = options.latency ?? uniformLatency({ minMs: 20, maxMs: 100 })
    this.lossShare = options.lossShare ?? 0
    this.duplicateShare = options.duplicateShare ?? 0
  }

  set latency(latency: Latency) {
    const { ids } = this.#roster
    const byName = typeof latency === 'function'
    this.#latency = byName ? (from, to, rng) => latency(ids[from]!, ids[to]!, rng) : latency.bind(this.#seed)
    this.#isFlat = !byName && latency.span !== undefined
    if (byName || latency.span === undefined) return
    this.#minMs = latency.span.minMs
    this.#spanMs = latency.span.maxMs - latency.span.minMs
  }

  get lossShare(): number {
    return this.#lossShare
  }
  set lossShare(share: number) {
    assert(share >= 0 && share <= 1, 'a share must be from 0 to 1')
    this.#lossShare = share
  }

  get duplicateShare(): number {
    return this.#duplicateShare
  }
  set duplicateShare(share: number) {
    assert(share >= 0 && share <= 1, 'a share must be from 0 to 1')
    this.#duplicateShare = share
  }

  /**
   * Blocks traffic between the given sides, replacing any earlier partition. Unlisted nodes form one more side. With
   * `oneWay`, messages still pass from an earlier side to a later one, but not back.
   */
  partition(sides: readonly Iterable<PeerId>[], options: { readonly oneWay?: boolean } = {}): void {
    this.#sides.clear()
    for (const [index, side] of sides.entries()) for (const id of side) this.#sides.set(this.#find(id), index + 1)
    this.#partition = options.oneWay ? 'one-way' : 'two-way'
  }

  /** Returns a node's side of the partition, or 0 if it is not listed. */
  sideAt(index: number): number {
    return this.#partition === 'none' ? 0 : (this.#sides.get(index) ?? 0)
  }

  /** Cuts the link in one direction. */
  cut(from: PeerId, to: PeerId): void {
    this.#cuts.add(linkOf(this.#find(from), this.#find(to)))
  }

  restore(from: PeerId, to: PeerId): void {
    this.#cuts.delete(linkOf(this.#find(from), this.#find(to)))
  }

  /** Ends the partition and restores all cut links. Loss, duplication and slowdowns remain. */
  heal(): void {
    this.#sides.clear()
    this.#partition = 'none'
    this.#cuts.clear()
  }

  /** Multiplies the latency to and from a node by `factor`. A factor of 1 resets it. */
  slow(id: PeerId, factor: number): void {
    assert(factor > 0, 'the slowdown factor must be positive')
    if (factor === 1) this.#slowness.delete(this.#find(id))
    else this.#slowness.set(this.#find(id), factor)
  }

  /** Draws how many copies of a message between two node indexes will arrive: 0, 1 or 2. */
  copies(from: number, to: number): number {
    if (this.#partition !== 'none' && this.#isSplit(from, to)) return 0
    if (this.#cuts.size > 0 && this.#cuts.has(linkOf(from, to))) return 0
    if (this.#lossShare > 0 && this.#rng.real() < this.#lossShare) return 0
    return this.#duplicateShare > 0 && this.#rng.real() < this.#duplicateShare ? 2 : 1
  }

  /** Draws the delay of one copy of a message. */
  travelTicks(from: number, to: number): number {
    if (this.#isFlat && this.#slowness.size === 0) {
      const ms = this.#spanMs === 0 ? this.#minMs : this.#minMs + this.#spanMs * this.#rng.real()
      return ms > 0 ? Math.ceil(ms * TICKS_PER_MS) : 1
    }
    const ms = this.#latency(from, to, this.#rng)
    return delayTicks(this.#slowness.size === 0 ? ms : ms * this.#slownessOf(from) * this.#slownessOf(to))
  }

  #slownessOf(index: number): number {
    return this.#slowness.get(index) ?? 1
  }

  #isSplit(from: number, to: number): boolean {
    const [fromSide, toSide] = [this.sideAt(from), this.sideAt(to)]
    return this.#partition === 'one-way' ? fromSide > toSide : fromSide !== toSide
  }

  #find(id: PeerId): number {
    const index = this.#roster.indexOf(id)
    assert(index >= 0, `unknown node ${id}`)
    return index
  }
}

function linkOf(from: number, to: number): number {
  return from * NODES_MAX + to
}

/** Limits node indexes so that a pair of them fits exactly in one number. */
export const NODES_MAX = 2 ** 24

/** Tracks which pairs of nodes are connected. A connection lasts until one of its nodes goes down. */
class Connections {
  /** When each connection is ready, in ticks, by both node indexes in either order. */
  readonly #readyAt: (Map<number, number> | undefined)[] = []
  readonly #travelTicks: (from: number, to: number) => number

  constructor(travelTicks: (from: number, to: number) => number) {
    this.#travelTicks = travelTicks
  }

  /** Returns how long a message must wait for its connection, and starts a handshake if there is none. */
  waitTicks(from: number, to: number, nowTicks: number): number {
    let readyAt = this.#readyAt[from]?.get(to)
    if (readyAt === undefined) {
      readyAt = nowTicks
      for (let trip = 0; trip < HANDSHAKE_ROUND_TRIPS; trip++)
        readyAt += this.#travelTicks(from, to) + this.#travelTicks(to, from)
      this.#of(from).set(to, readyAt)
      this.#of(to).set(from, readyAt)
    }
    return Math.max(0, readyAt - nowTicks)
  }

  peersOf(index: number): number[] {
    return [...this.#of(index).keys()]
  }

  /** Connects two nodes without a handshake. */
  open(one: number, other: number): void {
    this.#of(one).set(other, 0)
    this.#of(other).set(one, 0)
  }

  closeAll(index: number): void {
    for (const peer of this.#of(index).keys()) this.#of(peer).delete(index)
    this.#readyAt[index] = undefined
  }

  #of(index: number): Map<number, number> {
    return (this.#readyAt[index] ??= new Map())
  }
}
