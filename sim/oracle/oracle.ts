import type { Attributes } from '../../overlay/attributes/index.ts'
import type { Expression } from '../../overlay/classad/index.ts'
import {
  availabilityOf,
  type Candidate,
  type FindOptions,
  type FindResult,
  type NodeInfo,
  type Nodes,
  type Query,
  type Rejection,
} from '../../overlay/discovery/index.ts'
import type { PeerId, Runtime } from '../../overlay/env/index.ts'
import { ExpressionCache, liveWire, matches, mergeAttributes } from '../../overlay/live/index.ts'
import { SELECTION_DEFAULTS } from '../../overlay/selection/index.ts'
import { AWAY, type NodeHost, type Simulation } from '../engine/index.ts'

/** The part of discovery that jobs use. */
export interface KnownNodes extends Omit<Nodes, 'find'> {
  find(query: Pick<Query, 'where' | 'count'>, options: Pick<FindOptions, 'except' | 'among'>): Promise<Found>
}

type Found = Pick<FindResult, 'candidates' | 'rejections'>

/** The polling interval. A node that returns is noticed within this time. */
const CHECK_MS = 1_000
/** The failure detection time, about that of a real grid of 40 daemons. */
const DETECT_MS = 7_000
/** The longest delay of a query or its answer, a few messages each. */
const WAY_MS_MAX = 120
/** How long changed attributes take to reach the nodes on the same network. */
const SPREAD_MS = 100

/** The oracle's record of one node, across restarts. */
interface Subject {
  readonly id: PeerId
  readonly index: number
  attributes: Attributes
  /** The earlier attributes that some nodes still see, because the change has not reached them. */
  readonly outdated: Map<Subject, Attributes>
  /**
   * The node's side of the partition (or `AWAY`) as other nodes see it. The value was set at `sinceMs` and last matched
   * the real side at `seenMs`.
   */
  side: number
  sinceMs: number
  seenMs: number
  /** The start of the current incarnation. */
  startedMs: number
  offers: Map<string, () => Attributes>
  listeners: Set<(node: NodeInfo) => void>
}

/**
 * Replaces discovery, whose gossip dominates the cost of a large simulation. It keeps discovery's limits: a node learns
 * only about its own cell, with a delay, and not about nodes that left before it started, unless they advertise their
 * availability. A search finds only reachable nodes, and its results are slightly stale.
 */
export class Oracle {
  readonly #simulation: Simulation
  readonly #subjects: Subject[] = []
  readonly #cells: Subject[][]
  readonly #expressions = new ExpressionCache()

  /** `nodesCount` determines the number of cells. */
  constructor(simulation: Simulation, nodesCount: number) {
    this.#simulation = simulation
    this.#cells = Array.from({ length: Math.ceil(nodesCount / SELECTION_DEFAULTS.cellCountMax) }, () => [])
  }

  /** Returns a node's discovery service. Called at every start. */
  mount(host: NodeHost, attributes: Attributes): KnownNodes {
    const own = this.#subjects[this.#simulation.indexOf(host.self)] ?? this.#add(host.self, attributes)
    own.startedMs = this.#simulation.nowMs
    const offers = (own.offers = new Map())
    const listeners = (own.listeners = new Set())
    const env = host.serve(liveWire, { answer: () => ({ type: 'no-match' }) })
    const way = (): Promise<void> => env.sleep(1 + env.rng.below(WAY_MS_MAX))
    return {
      list: () => this.#cellOf(own).flatMap((subject) => this.#infoOf(subject, own) ?? []),
      get: (id) => {
        const subject = this.#subjects[this.#simulation.indexOf(id)]
        return subject && this.#isNeighbour(subject, own) ? this.#infoOf(subject, own) : undefined
      },
      find: async ({ where, count }, { except, among }) => {
        await way()
        const found = this.#find(this.#expressions.parse(where), { count, except, among, own, runtime: env })
        await way()
        return found
      },
      watch: (listener) => {
        listeners.add(listener)
        return () => listeners.delete(listener)
      },
      offer: (source, read) => {
        offers.set(source, read)
        return () => offers.delete(source)
      },
    }
  }

  /** Changes a node's attributes. Each other node learns of that once it can reach the node. */
  advertise(id: PeerId, attributes: Attributes): void {
    const subject = this.#subjects[this.#simulation.indexOf(id)]!
    if (JSON.stringify(attributes) === JSON.stringify(subject.attributes)) return
    for (const other of this.#cellOf(subject))
      if (other !== subject && !subject.outdated.has(other)) subject.outdated.set(other, subject.attributes)
    subject.attributes = attributes
    this.#simulation.act(SPREAD_MS, () => this.#spread(subject))
  }

  #spread(subject: Subject): void {
    const side = this.#simulation.sideAt(subject.index)
    for (const other of subject.outdated.keys()) {
      if (side === AWAY || side !== this.#simulation.sideAt(other.index)) continue
      subject.outdated.delete(other)
      const info = this.#infoOf(subject, other)
      if (info) for (const listener of other.listeners) listener(info)
    }
  }

  #add(id: PeerId, attributes: Attributes): Subject {
    const { nowMs } = this.#simulation
    const index = this.#subjects.length
    const incarnation = { startedMs: nowMs, offers: new Map(), listeners: new Set<never>() }
    const subject = {
      id,
      index,
      attributes,
      outdated: new Map(),
      side: nowMs === 0 ? 0 : AWAY,
      sinceMs: nowMs,
      seenMs: nowMs,
      ...incarnation,
    }
    this.#subjects.push(subject)
    this.#cellOf(subject).push(subject)
    if (index === 0) this.#simulation.act(CHECK_MS, () => this.#poll())
    return subject
  }

  #cellOf({ index }: Subject): Subject[] {
    return this.#cells[index % this.#cells.length]!
  }

  #isNeighbour(one: Subject, other: Subject): boolean {
    return this.#cellOf(one) === this.#cellOf(other)
  }

  #infoOf(subject: Subject, to: Subject): NodeInfo | undefined {
    const { id, side } = subject
    const attributes = subject.outdated.get(to) ?? subject.attributes
    const isThere = subject === to || side === Math.max(0, to.side)
    if (side === AWAY && !isThere && subject.sinceMs < to.startedMs && !availabilityOf(subject)) return undefined
    const sinceMs = Math.max(
      0,
      (side === AWAY ? subject.sinceMs : Math.max(subject.sinceMs, to.sinceMs)) - to.startedMs,
    )
    return { id, name: id, state: isThere ? 'alive' : 'dead', sinceMs, attributes, addresses: [], sequence: 1 }
  }

  /** Notifies listeners of nodes that joined, restarted or have been unreachable for long enough. */
  #poll(): void {
    const simulation = this.#simulation
    const { nowMs } = simulation
    simulation.act(CHECK_MS, () => this.#poll())
    for (const subject of this.#subjects) if (subject.outdated.size > 0) this.#spread(subject)
    /** Nodes that changed sides, with their previous side. */
    const parted = new Map<Subject, number>()
    const changed = this.#subjects.filter((subject) => {
      const side = simulation.sideAt(subject.index)
      const hasStarted = side !== AWAY && subject.startedMs > subject.seenMs
      const hasMoved = side !== subject.side && (side === 0 || nowMs - subject.seenMs >= DETECT_MS)
      if (hasMoved && side !== AWAY && subject.side !== AWAY) parted.set(subject, subject.side)
      if (hasMoved) [subject.side, subject.sinceMs] = [side, nowMs]
      if (side === subject.side) subject.seenMs = nowMs
      return hasMoved || hasStarted
    })
    if (changed.length === 0) return
    for (const other of this.#subjects) {
      if (simulation.sideAt(other.index) === AWAY) continue
      const sides = parted.has(other) ? [parted.get(other), other.side] : undefined
      // A node that changed sides loses the peers on its old side and gains those on the new one.
      const met = sides && this.#cellOf(other).filter(({ side }) => sides.includes(side))
      for (const subject of met ? new Set([...changed, ...met]) : changed) {
        const info = subject !== other && this.#isNeighbour(subject, other) && this.#infoOf(subject, other)
        if (info) for (const listener of other.listeners) listener(info)
      }
    }
  }

  /** Scans the nodes from a random start until enough match. */
  #find(where: Expression, { count, except, among, own, runtime }: Search): Found {
    const candidates: Candidate[] = []
    const rejections: Rejection[] = []
    const side = this.#simulation.sideAt(own.index)
    const all = this.#subjects
    const first = runtime.rng.below(all.length)
    for (let at = 0; at < all.length && candidates.length < count; at++) {
      const { id, index, attributes: signed, offers, side: taken } = all[(first + at) % all.length]!
      if (except?.has(id) || among?.has(id) === false) continue
      if (this.#simulation.sideAt(index) !== side) {
        if (taken === own.side) rejections.push({ id, reason: 'silent' })
        continue
      }
      const attributes = mergeAttributes(signed, Object.assign({}, ...[...offers.values()].map((read) => read())))
      if (matches(where, attributes, runtime)) candidates.push({ id, name: id, attributes, rank: 0 })
      else rejections.push({ id, reason: 'dynamic' })
    }
    return { candidates, rejections }
  }
}

interface Search {
  readonly count: number
  readonly except: ReadonlySet<PeerId> | undefined
  readonly among: ReadonlySet<PeerId> | undefined
  readonly own: Subject
  readonly runtime: Runtime
}
