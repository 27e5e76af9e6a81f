import type { AttributeValue } from '../../overlay/attributes/index.ts'
import { parseExpression } from '../../overlay/classad/index.ts'
import type { FindOptions, FindResult, NodeInfo, Nodes, NodeState, Query } from '../../overlay/discovery/index.ts'
import { shape, type Env, type PeerId, type Protocol, type Shape, type Wire } from '../../overlay/env/index.ts'
import { matches } from '../../overlay/live/index.ts'
import { FREE_SPACE_ATTRIBUTE } from '../../xfs/protocol/index.ts'

type Heartbeat = Readonly<Record<string, AttributeValue>>
type HeartbeatEnv = Env<Heartbeat, 'beat', never>

const HEARTBEAT_MS = 2_000
/** How long a node may be silent before it is suspected. After `DEAD_MS` it is declared dead. */
const SUSPECT_MS = 5_000
const DEAD_MS = 10_000

const attributeShape: Shape<AttributeValue> = (value, path) => (value === true ? value : shape.real(value, path))

export const heartbeatWire: Wire<Heartbeat> = {
  id: '/sim/neighbours/1',
  messageBytesMax: 1_000,
  parse: (value) => shape.table(attributeShape, { countMax: 10, keyCharsMax: 100 })(value, 'beat'),
}

/**
 * Simple membership for the few machines of a file simulation: each sends heartbeats to all others. The daemon's
 * scalable membership protocol has its own scenarios.
 */
export class Neighbours implements Protocol<Heartbeat, 'beat', never>, Nodes {
  readonly #ids: () => readonly PeerId[]
  readonly #known = new Map<PeerId, { info: NodeInfo; said: Heartbeat; heardMs: number }>()
  readonly #listeners = new Set<(node: NodeInfo) => void>()
  readonly #offers = new Map<string, () => Heartbeat>()
  #env!: HeartbeatEnv

  constructor(ids: () => readonly PeerId[]) {
    this.#ids = ids
  }

  start(env: HeartbeatEnv): void {
    this.#env = env
    env.wakeAfter(env.rng.below(HEARTBEAT_MS), 'beat')
  }

  receive(from: PeerId, heartbeat: Heartbeat): void {
    this.#note(from, 'alive')
    Object.assign(this.#known.get(from)!, { said: heartbeat, heardMs: this.#env.nowMs })
  }

  wake(): void {
    const { nowMs, self } = this.#env
    const heartbeat = this.#own()
    for (const id of this.#ids()) if (id !== self) this.#env.send(id, heartbeat)
    for (const [id, { heardMs }] of this.#known) {
      const silentMs = nowMs - heardMs
      if (silentMs > SUSPECT_MS) this.#note(id, silentMs > DEAD_MS ? 'dead' : 'suspect')
    }
    this.#env.wakeAfter(HEARTBEAT_MS, 'beat')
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

  offer(source: string, read: () => Heartbeat): () => void {
    this.#offers.set(source, read)
    return () => this.#offers.delete(source)
  }

  #own(): Heartbeat {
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
  return { id, name: id, state, sinceMs, attributes: { Dynamic: [FREE_SPACE_ATTRIBUTE] }, addresses: [], sequence: 1 }
}
