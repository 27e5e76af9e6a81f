import { StateFile } from '../../../lib/common/disk/index.ts'
import {
  AVAILABILITY_ATTRIBUTE,
  BoundedMap,
  isAuthentic,
  isAway,
  lastSeenAtMs,
  readAttributes,
  readDescriptor,
  shape,
} from '../../../overlay/index.ts'
import type { Descriptor, Log, NodeInfo, PeerId, Runtime, ShapeOf } from '../../../overlay/index.ts'

/** The size of a cell. The node with the oldest news is forgotten first. */
const NODES_COUNT_MAX = 512
/** How long live nodes have to make themselves known after a start, before protocols are told that they are down. */
export const START_MS = 10_000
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
      signed: shape.optional(shape.record({ expiresMs: shape.integer(), signature: shape.text(128) })),
    }),
    NODES_COUNT_MAX,
  ),
})

/** The fields of a node's descriptor that `NodeInfo` lacks. The signature is in base64. */
interface Signed {
  readonly expiresMs: number
  readonly signature: string
}

/** A node with the proof that its name, addresses and attributes are its own. */
export type SignedNode = NodeInfo & { readonly signed: Signed }
type KnownNode = NodeInfo & { readonly signed?: Signed }

interface Parts {
  readonly path: string
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs' | 'crypto'>
  readonly log: Pick<Log, 'warn'>
  isInGrid(node: PeerId): boolean
}

/**
 * Remembers the nodes that are down, for as long as they belong to the grid. The failure detector forgets them after an
 * hour, and at a restart.
 */
export class KnownNodes {
  readonly #parts: Parts
  readonly #file: StateFile<ShapeOf<typeof storedShape>>
  readonly #nodes = new BoundedMap<PeerId, KnownNode>(NODES_COUNT_MAX)
  readonly #startedMs: number
  #saveAtMs = Infinity
  #saveError: unknown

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

  /** Records news from the failure detector, with the verified descriptor that it is based on. */
  note(node: NodeInfo, descriptor?: Descriptor): void {
    if (node.id === this.#parts.runtime.self) return
    const signed = descriptor?.sequence === node.sequence && {
      expiresMs: descriptor.expiresMs,
      signature: Buffer.from(descriptor.signature).toString('base64'),
    }
    this.#keep({ ...node, ...(signed && { signed }) })
  }

  /**
   * Records a node that a peer reports as down, if the node has signed its description and nothing newer is known. The
   * descriptor may have expired, because it only says where to look.
   */
  learn({ id, name, state, sequence, addresses, attributes, lastSeenAtMs: seenAtMs, signed }: SignedNode): void {
    const { runtime, log, isInGrid } = this.#parts
    const known = this.#nodes.get(id)
    if (id === runtime.self || !isInGrid(id) || (known && (!isDown(known) || known.sequence >= sequence))) return
    const node = { id, name, state, sequence, addresses, attributes, signed, sinceMs: runtime.nowMs }
    if (!isDown(node)) return
    if (!this.#isAuthentic(node)) return log.warn({ node: id }, 'ignoring a description that its node has not signed')
    this.#keep({ ...node, lastSeenAtMs: Math.min(seenAtMs ?? Infinity, Math.round(runtime.wallMs)) })
  }

  /** Returns a node that was down when it was last heard of. */
  get(id: PeerId): NodeInfo | undefined {
    return this.#hasSettled ? this.lastOf(id) : undefined
  }

  /** Like `get`, but also right after a start, when the node may well be up. */
  lastOf(id: PeerId): NodeInfo | undefined {
    const node = this.#nodes.get(id)
    return node && isDown(node) && this.#parts.isInGrid(id) ? withoutSignature(node) : undefined
  }

  /** Lists the nodes that are down. Right after a start, it lists only those that are expected to be. */
  list(): NodeInfo[] {
    return this.#listDown()
      .filter((node) => this.#hasSettled || isAway(node))
      .map(withoutSignature)
  }

  /** Lists the nodes that are down, as `learn` accepts them. */
  listSigned(): SignedNode[] {
    return this.#listDown().flatMap(({ signed, ...node }) => (signed ? { ...node, signed } : []))
  }

  /** Stores the nodes if that is due. */
  async tick(): Promise<void> {
    if (this.#parts.runtime.nowMs >= this.#saveAtMs) await this.save()
  }

  /** Stores the nodes as the next run will see them until it hears from them. Never rejects. */
  async save(): Promise<void> {
    const { runtime, log, isInGrid } = this.#parts
    this.#saveAtMs = runtime.nowMs + SAVE_MS
    const nodes = [...this.#nodes.values()]
      .filter(({ id }) => isInGrid(id))
      .map((node) => {
        const { sinceMs: _sinceMs, state, ...rest } = node
        return {
          ...rest,
          state: state === 'left' ? state : ('dead' as const),
          lastSeenAtMs: lastSeenAtMs(node, runtime),
        }
      })
    try {
      await this.#file.write({ nodes })
      this.#saveError = undefined
    } catch (error) {
      this.#saveError = error
      log.warn({ error }, 'failed to store the list of nodes')
    }
  }

  /** Repeats a save that has failed, and rejects if it fails again. */
  async retrySave(): Promise<void> {
    if (this.#saveError) await this.save()
    if (this.#saveError) throw this.#saveError
  }

  get #hasSettled(): boolean {
    return this.#parts.runtime.nowMs - this.#startedMs >= START_MS
  }

  #listDown(): KnownNode[] {
    return [...this.#nodes.values()].filter((node) => isDown(node) && this.#parts.isInGrid(node.id))
  }

  #keep(node: KnownNode): void {
    const summarise = (one?: NodeInfo): string =>
      [one?.state, one?.attributes[AVAILABILITY_ATTRIBUTE], one?.addresses].join()
    const before = summarise(this.#nodes.get(node.id))
    this.#nodes.renew(node.id, node)
    if (summarise(node) === before) return
    const canWait = node.state === 'alive' && this.#nodes.size > FEW_COUNT_MAX
    this.#saveAtMs = Math.min(this.#saveAtMs, canWait ? this.#parts.runtime.nowMs + ARRIVALS_MS : -Infinity)
  }

  #isAuthentic({ id: peer, name, sequence, addresses, attributes, signed }: SignedNode): boolean {
    const signature = new Uint8Array(Buffer.from(signed.signature, 'base64'))
    const fields = { peer, name, sequence, expiresMs: signed.expiresMs, addresses, attributes, signature }
    try {
      return isAuthentic(readDescriptor(fields, 'descriptor'), this.#parts.runtime)
    } catch {
      // No node signs a descriptor that exceeds the limits.
      return false
    }
  }
}

function isDown({ state }: NodeInfo): boolean {
  return state === 'dead' || state === 'left'
}

function withoutSignature({ signed: _signed, ...node }: KnownNode): NodeInfo {
  return node
}
