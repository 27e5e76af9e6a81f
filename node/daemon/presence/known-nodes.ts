import { StateFile } from '../../../lib/common/disk/index.ts'
import {
  AVAILABILITY_ATTRIBUTE,
  availabilityOf,
  BoundedMap,
  isAway,
  lastSeenAtMs,
  readAttributes,
  shape,
} from '../../../overlay/index.ts'
import type { Log, NodeInfo, PeerId, Runtime, ShapeOf } from '../../../overlay/index.ts'

/** The size of a cell. The node with the oldest news is forgotten first. */
const NODES_COUNT_MAX = 512
/** Covers a long holiday. */
const REMEMBER_MS = 60 * 86_400_000
/** How long live nodes have to make themselves known after a start, before protocols are told that they are down. */
const START_MS = 10_000
/** How often the file is written if no node has come or gone. */
const SAVE_MS = 900_000
/** How long arrivals are collected once there are more than a few nodes. Each write holds all of them. */
const ARRIVALS_MS = 60_000
const FEW_COUNT_MAX = 8

const storedShape = shape.record({
  nodes: shape.list(
    shape.record({
      id: shape.peerId,
      name: shape.text(256),
      state: shape.oneOf('dead', 'left'),
      lastSeenAtMs: shape.real,
      attributes: readAttributes,
      addresses: shape.list(shape.text(512), 64),
      sequence: shape.integer(),
    }),
    NODES_COUNT_MAX,
  ),
})

interface Parts {
  readonly path: string
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs'>
  readonly log: Pick<Log, 'warn'>
  isInGrid(node: PeerId): boolean
}

/** Remembers the nodes that are down. The failure detector forgets them after an hour, and at a restart. */
export class KnownNodes {
  readonly #parts: Parts
  readonly #file: StateFile<ShapeOf<typeof storedShape>>
  readonly #nodes = new BoundedMap<PeerId, NodeInfo>(NODES_COUNT_MAX)
  readonly #startedMs: number
  #saveAtMs = Infinity

  constructor(parts: Parts) {
    const { path, runtime, log } = parts
    this.#parts = parts
    this.#startedMs = runtime.nowMs
    this.#file = new StateFile({
      path,
      version: 1,
      sync: false,
      parse: (value) => storedShape(value, path),
      onDamage: { type: 'discard' },
    })
    try {
      // A node may have been up while this one was not, so timeouts count from now.
      for (const node of this.#file.read()?.nodes ?? []) this.#nodes.set(node.id, { ...node, sinceMs: this.#startedMs })
    } catch (error) {
      log.warn({ error }, 'ignoring the stored list of nodes')
    }
  }

  /** Records news from the failure detector. */
  note(node: NodeInfo): void {
    if (node.id === this.#parts.runtime.self) return
    const summarise = (one?: NodeInfo): string => [one?.state, one?.attributes[AVAILABILITY_ATTRIBUTE]].join()
    const before = summarise(this.#nodes.get(node.id))
    if (availabilityOf(node)) this.#nodes.renew(node.id, node)
    else this.#nodes.delete(node.id)
    if (summarise(this.#nodes.get(node.id)) === before) return
    const canWait = node.state === 'alive' && this.#nodes.size > FEW_COUNT_MAX
    this.#saveAtMs = Math.min(this.#saveAtMs, canWait ? this.#parts.runtime.nowMs + ARRIVALS_MS : -Infinity)
  }

  /** Returns a node that was down when it was last heard of. */
  get(id: PeerId): NodeInfo | undefined {
    const node = this.#nodes.get(id)
    if (node?.state !== 'dead' && node?.state !== 'left') return undefined
    return this.#parts.runtime.nowMs - this.#startedMs >= START_MS && this.#isRelevant(node) ? node : undefined
  }

  /** Lists the nodes that are away. */
  list(): NodeInfo[] {
    return [...this.#nodes.values()].filter((node) => isAway(node) && this.#isRelevant(node))
  }

  /** Stores the nodes if that is due. */
  async tick(): Promise<void> {
    if (this.#parts.runtime.nowMs >= this.#saveAtMs) await this.save()
  }

  /** Stores the nodes as the next run will see them until it hears from them. Never rejects. */
  async save(): Promise<void> {
    const { runtime, log } = this.#parts
    this.#saveAtMs = runtime.nowMs + SAVE_MS
    const nodes = [...this.#nodes.values()]
      .filter((node) => this.#isRelevant(node))
      .map((node) => {
        const { sinceMs: _sinceMs, state, ...rest } = node
        return {
          ...rest,
          state: state === 'left' ? state : ('dead' as const),
          lastSeenAtMs: lastSeenAtMs(node, runtime),
        }
      })
    await this.#file
      .write({ nodes })
      .catch((error: unknown) => log.warn({ error }, 'failed to store the list of nodes'))
  }

  #isRelevant(node: NodeInfo): boolean {
    const { runtime, isInGrid } = this.#parts
    return isInGrid(node.id) && runtime.wallMs - lastSeenAtMs(node, runtime) < REMEMBER_MS
  }
}
