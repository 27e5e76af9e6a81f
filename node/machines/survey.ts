import type { Candidate, Nodes, NodeState, WholeGrid } from '../../overlay/contract/index.ts'
import {
  presenceOf,
  type Attributes,
  type PeerId,
  type Presence,
  type RosterView,
  type Runtime,
} from '../../overlay/index.ts'

const MACHINES_COUNT_MAX = 20_000
/** How long a survey is reused. A large grid is asked less often, at about 100 machines per second on average. */
const REUSE_MS_MIN = 2_000
const REUSE_MS_PER_MACHINE = 10
const SURVEY_MS_MAX = 30_000
/** How long after a survey's start requests wait for it. Later ones use the answers so far. */
const WAIT_MS = 1_000
/** How long a new machine may take to announce itself before it counts as down. */
const JOIN_MS = 30_000

export interface SurveyDependencies {
  readonly nodes: Pick<Nodes, 'find'>
  readonly grid: WholeGrid
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs' | 'rng'>
  readonly roster: { readonly view: Pick<RosterView, 'nodes' | 'members' | 'standingOf' | 'isOwnMachine' | 'cordons'> }
}

export interface SurveyedMachine extends Presence {
  readonly id: PeerId
  readonly name: string
  readonly state: NodeState
  readonly sinceMs?: number
  readonly attributes: Attributes
}

/**
 * Collects all machines from three sources. A search gives current attributes, and reaches beyond the home cell. The
 * census gives states. The roster adds the machines that went down before this daemon started. Nothing is
 * asked unless somebody is looking.
 */
export class Survey {
  readonly #parts: SurveyDependencies
  #answers = new Map<PeerId, Candidate>()
  /** When each machine was first seen in the roster. */
  readonly #admittedAtMs = new Map<PeerId, number>()
  #dueAtMs = -Infinity
  #ready: Promise<unknown> | undefined
  #hasCoveredGrid = false

  constructor(parts: SurveyDependencies) {
    this.#parts = parts
    for (const id of parts.roster.view.nodes.keys()) this.#admittedAtMs.set(id, -Infinity)
  }

  async read(): Promise<{ machines: SurveyedMachine[]; isComplete: boolean }> {
    const { grid, runtime, roster } = this.#parts
    if (runtime.nowMs >= this.#dueAtMs) this.#ready = this.#start()
    await this.#ready
    const { view } = roster
    const all = new Map<PeerId, SurveyedMachine>()
    for (const { id, name, attributes } of this.#answers.values()) all.set(id, { id, name, state: 'alive', attributes })
    for (const node of grid.known()) {
      // The census knows such a node only from the roster.
      if (node.sequence === 0 && node.state === 'dead') continue
      const { id, name, state, sinceMs, attributes } = node
      const current = (state === 'alive' && this.#answers.get(id)?.attributes) || attributes
      all.set(id, {
        id,
        name,
        state,
        sinceMs: Math.round(runtime.nowMs - sinceMs),
        attributes: current,
        ...presenceOf(node, runtime),
      })
    }
    const isListed = (id: PeerId): boolean =>
      !view.nodes.has(id) || (view.standingOf('node', id) === 'active' && !view.nodes.get(id)?.isClient)
    for (const id of view.nodes.keys()) if (!this.#admittedAtMs.has(id)) this.#admittedAtMs.set(id, runtime.nowMs)
    const isDue = (id: PeerId): boolean => runtime.nowMs - (this.#admittedAtMs.get(id) ?? 0) >= JOIN_MS
    const missing = [...view.nodes.values()].filter(({ id }) => !all.has(id) && isListed(id) && isDue(id))
    if (this.#hasCoveredGrid)
      for (const { id, name = id } of missing) all.set(id, { id, name, state: 'dead', attributes: { Name: name } })
    return {
      machines: [...all.values()].filter(({ id }) => isListed(id)),
      isComplete: this.#hasCoveredGrid || missing.length === 0,
    }
  }

  /** Asks one machine again, so that a change to it shows at once. */
  async refresh(machine: SurveyedMachine): Promise<SurveyedMachine> {
    if (machine.state !== 'alive') return machine
    const options = { timeoutMs: WAIT_MS, among: new Set([machine.id]) }
    const [answer] = (await this.#parts.nodes.find({ where: 'true', count: 1 }, options)).candidates
    if (answer) this.#answers.set(answer.id, answer)
    return { ...machine, attributes: (answer ?? machine).attributes }
  }

  #start(): Promise<unknown> {
    const { promise: waited, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, WAIT_MS)
    return Promise.race([waited, Promise.all([this.#askAll(), this.#parts.grid.census()])]).finally(() =>
      clearTimeout(timer),
    )
  }

  async #askAll(): Promise<void> {
    const { nodes, runtime } = this.#parts
    this.#dueAtMs = Infinity
    try {
      const { candidates, explanation } = await nodes.find(
        { where: 'true', count: MACHINES_COUNT_MAX },
        { timeoutMs: SURVEY_MS_MAX, onCandidate: (answer) => void this.#answers.set(answer.id, answer) },
      )
      this.#answers = new Map(candidates.map((answer) => [answer.id, this.#answers.get(answer.id) ?? answer]))
      this.#hasCoveredGrid = explanation.reason === 'nobody-left' && explanation.failedCount === 0
    } finally {
      this.#dueAtMs = runtime.nowMs + Math.max(REUSE_MS_MIN, this.#answers.size * REUSE_MS_PER_MACHINE)
    }
  }
}
