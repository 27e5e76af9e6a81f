import type { Attributes } from '../../overlay/attributes/index.ts'
import type { Expression } from '../../overlay/classad/index.ts'
import type { Candidate, FindResult, NodeInfo, Nodes, Query, Rejection } from '../../overlay/discovery/index.ts'
import type { PeerId, Runtime } from '../../overlay/env/index.ts'
import { ExpressionCache, liveWire, matches, mergeAttributes } from '../../overlay/live/index.ts'
import { SELECTION_DEFAULTS } from '../../overlay/selection/index.ts'
import { AWAY, type NodeHost, type Simulation } from '../engine/index.ts'

/** What jobs ask of discovery. */
export interface KnownNodes extends Omit<Nodes, 'find'> {
  find(query: Pick<Query, 'where' | 'count'>, options: { readonly except?: ReadonlySet<PeerId> }): Promise<Found>
}

type Found = Pick<FindResult, 'candidates' | 'rejections'>

/** Between two looks at who is there: a node that is back is known within this. */
const LOOK_MS = 1_000
/** So long a node is away until others take it for dead, about as daemons have it among forty. */
const DETECT_MS = 7_000
/** The way of a question and of its answer: a few messages each. */
const WAY_MS_MAX = 120

/** What is known of one node, over all its lives. */
interface Subject {
  readonly id: PeerId
  readonly index: number
  readonly attributes: Attributes
  /** Its side of the network, or `AWAY`, as others take it to be; since when; and until when it was seen there. */
  side: number
  sinceMs: number
  seenMs: number
  /** Of this life. */
  startedMs: number
  offers: Map<string, () => Attributes>
  listeners: Set<(node: NodeInfo) => void>
}

/**
 * Stands in for discovery, whose gossip is nearly all that a large grid costs. It has the same limits: a node hears of those in its cell alone, late, and of
 * none that had gone before it started; a search finds whom it could reach, and their answers are old when they are there.
 */
export class Oracle {
  readonly #simulation: Simulation
  readonly #subjects: Subject[] = []
  readonly #cells: Subject[][]
  readonly #expressions = new ExpressionCache()

  /** `nodesCount` says into how many cells they are put. */
  constructor(simulation: Simulation, nodesCount: number) {
    this.#simulation = simulation
    this.#cells = Array.from({ length: Math.ceil(nodesCount / SELECTION_DEFAULTS.cellCountMax) }, () => [])
  }

  /** At each start of a node. */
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
      find: async ({ where, count }, { except }) => {
        await way()
        const found = this.#find(this.#expressions.parse(where), { count, except, own, runtime: env })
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

  #add(id: PeerId, attributes: Attributes): Subject {
    const { nowMs } = this.#simulation
    const index = this.#subjects.length
    const life = { startedMs: nowMs, offers: new Map(), listeners: new Set<never>() }
    const subject = { id, index, attributes, side: nowMs === 0 ? 0 : AWAY, sinceMs: nowMs, seenMs: nowMs, ...life }
    this.#subjects.push(subject)
    this.#cellOf(subject).push(subject)
    if (index === 0) this.#simulation.act(LOOK_MS, () => this.#look())
    return subject
  }

  #cellOf({ index }: Subject): Subject[] {
    return this.#cells[index % this.#cells.length]!
  }

  #isNeighbour(one: Subject, other: Subject): boolean {
    return this.#cellOf(one) === this.#cellOf(other)
  }

  #infoOf(subject: Subject, to: Subject): NodeInfo | undefined {
    const { id, attributes, side } = subject
    const isThere = subject === to || side === Math.max(0, to.side)
    if (side === AWAY && !isThere && subject.sinceMs < to.startedMs) return undefined
    const sinceMs = Math.max(
      0,
      (side === AWAY ? subject.sinceMs : Math.max(subject.sinceMs, to.sinceMs)) - to.startedMs,
    )
    return { id, name: id, state: isThere ? 'alive' : 'dead', sinceMs, attributes, addresses: [], sequence: 1 }
  }

  /** Tells of those who have come, restarted, or been somewhere else for long enough. */
  #look(): void {
    const simulation = this.#simulation
    const { nowMs } = simulation
    simulation.act(LOOK_MS, () => this.#look())
    /** With the side on which each was before. */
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
      // Who is on another side now has lost those of the one, and met those of the other.
      const met = sides && this.#cellOf(other).filter(({ side }) => sides.includes(side))
      for (const subject of met ? new Set([...changed, ...met]) : changed) {
        const info = subject !== other && this.#isNeighbour(subject, other) && this.#infoOf(subject, other)
        if (info) for (const listener of other.listeners) listener(info)
      }
    }
  }

  /** Looks at one after another, from any on, until there are enough. */
  #find(where: Expression, { count, except, own, runtime }: Search): Found {
    const candidates: Candidate[] = []
    const rejections: Rejection[] = []
    const side = this.#simulation.sideAt(own.index)
    const all = this.#subjects
    const first = runtime.rng.below(all.length)
    for (let at = 0; at < all.length && candidates.length < count; at++) {
      const { id, index, attributes: signed, offers, side: taken } = all[(first + at) % all.length]!
      if (except?.has(id)) continue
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
  readonly own: Subject
  readonly runtime: Runtime
}
