import type { AttributeValue } from '../../overlay/attributes/index.ts'
import { parseExpression } from '../../overlay/classad/index.ts'
import type { FindOptions, FindResult, NodeInfo, Nodes, NodeState, Query } from '../../overlay/discovery/index.ts'
import { shape, type Env, type PeerId, type Protocol, type Shape, type Wire } from '../../overlay/env/index.ts'
import { matches } from '../../overlay/live/index.ts'

type Beat = Readonly<Record<string, AttributeValue>>
type BeatEnv = Env<Beat, 'beat', never>

const BEAT_MS = 2_000
/** How long a node may be silent before it is suspected. After `DEAD_MS` it is declared dead. */
const SUSPECT_MS = 5_000
const DEAD_MS = 10_000

const saidShape: Shape<AttributeValue> = (value, path) => (value === true ? value : shape.real(value, path))

export const beatWire: Wire<Beat> = {
  id: '/sim/neighbours/1',
  messageBytesMax: 1_000,
  parse: (value) => shape.table(saidShape, { countMax: 10, keyCharsMax: 100 })(value, 'beat'),
}

/**
 * Simple membership for the few machines of a file simulation: each sends heartbeats to all others. The daemon's
 * scalable membership protocol has its own scenarios.
 */
export class Neighbours implements Protocol<Beat, 'beat', never>, Nodes {
  readonly #ids: () => readonly PeerId[]
  readonly #known = new Map<PeerId, { info: NodeInfo; said: Beat; heardMs: number }>()
  readonly #listeners = new Set<(node: NodeInfo) => void>()
  readonly #offers = new Map<string, () => Beat>()
  #env!: BeatEnv

  constructor(ids: () => readonly PeerId[]) {
    this.#ids = ids
  }

  start(env: BeatEnv): void {
    this.#env = env
    env.wakeAfter(env.rng.below(BEAT_MS), 'beat')
  }

  receive(from: PeerId, beat: Beat): void {
    this.#note(from, 'alive')
    Object.assign(this.#known.get(from)!, { said: beat, heardMs: this.#env.nowMs })
  }

  wake(): void {
    const { nowMs, self } = this.#env
    const beat = this.#own()
    for (const id of this.#ids()) if (id !== self) this.#env.send(id, beat)
    for (const [id, { heardMs }] of this.#known) {
      const silentMs = nowMs - heardMs
      if (silentMs > SUSPECT_MS) this.#note(id, silentMs > DEAD_MS ? 'dead' : 'suspect')
    }
    this.#env.wakeAfter(BEAT_MS, 'beat')
  }

  list(): readonly NodeInfo[] {
    return [this.#me(), ...[...this.#known.values()].map(({ info }) => info)]
  }

  get(id: PeerId): NodeInfo | undefined {
    return id === this.#env.self ? this.#me() : this.#known.get(id)?.info
  }

  /**
   * Returns the live nodes that match. Attributes arrive with heartbeats but, as in a daemon, only a search reveals
   * them.
   */
  async find({ where }: Pick<Query, 'where'>, { among }: Pick<FindOptions, 'among'> = {}): Promise<FindResult> {
    const wanted = parseExpression(where)
    const candidates = this.list()
      .filter(({ id, state }) => state === 'alive' && (among?.has(id) ?? true))
      .map(({ id, name }) => ({ id, name, attributes: this.#known.get(id)?.said ?? this.#own(), rank: 0 }))
      .filter(({ attributes }) => matches(wanted, attributes, this.#env))
    return { candidates, rejections: [], explanation: {} as FindResult['explanation'] }
  }

  watch(listener: (node: NodeInfo) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  offer(source: string, read: () => Beat): () => void {
    this.#offers.set(source, read)
    return () => this.#offers.delete(source)
  }

  #own(): Beat {
    return Object.assign({}, ...[...this.#offers.values()].map((read) => read()))
  }

  #me(): NodeInfo {
    return infoOf(this.#env.self, 'alive', 0)
  }

  #note(id: PeerId, state: NodeState): void {
    const known = this.#known.get(id)
    const { nowMs } = this.#env
    const sinceMs = known?.info.state === state ? known.info.sinceMs : nowMs
    const info = infoOf(id, state, sinceMs)
    this.#known.set(id, { info, said: known?.said ?? {}, heardMs: known?.heardMs ?? nowMs })
    if (known?.info.state !== state) for (const listener of this.#listeners) listener(info)
  }
}

function infoOf(id: PeerId, state: NodeState, sinceMs: number): NodeInfo {
  return { id, name: id, state, sinceMs, attributes: {}, addresses: [], sequence: 1 }
}
