/**
 * Lists all nodes of a grid with a few requests per cell, instead of one per node. A sweep of the cells yields signed
 * descriptors, but some are of dead nodes. Only a node's home cell knows its state, so one member of each is asked for
 * its list. The roster then shows which nodes nobody has accounted for. Nothing is sent unless a caller asks.
 */
import { peerKey } from '../descriptor/index.ts'
import type { NodeInfo, Nodes, Sweep } from '../discovery/index.ts'
import { Semaphore, type PeerId, type Runtime } from '../env/index.ts'
import { FAN_OUT_DEFAULT, type UnreachedNode } from './fan-out.ts'

/** How long the lists of other cells are reused. It limits polling clients to about 200 descriptors per second. */
const REUSE_MS_MIN = 1_000
const REUSE_MS_PER_NODE = 5
/** The time after which no further cell is asked. It matters if much of a large grid is cut off. */
const ASK_MS_MAX = 15_000

export interface Census {
  /** The nodes of all cells, including those that are down. */
  readonly nodes: readonly NodeInfo[]
  /** The members of each cell other than this node's. */
  readonly otherCells: readonly (readonly NodeInfo[])[]
  /** Those of `nodes` that no cell has reported on. They are listed as suspect or dead, but may be up. */
  readonly unreached: readonly UnreachedNode[]
  /** The roster's nodes that are not in `nodes`, as dead. The failure detector forgets a dead node after an hour. */
  readonly forgotten: readonly NodeInfo[]
}

export interface CensusPorts {
  readonly runtime: Pick<Runtime, 'nowMs'>
  readonly nodes: Pick<Nodes, 'list' | 'hasSeveralCells'>
  /** Lists the roster's active nodes, without clients. */
  enrolled(): readonly Pick<NodeInfo, 'id' | 'name'>[]
  sweep(): Promise<Sweep>
  /** Asks a node for the members of its home cell. Rejects after a timeout. */
  fetchCell(peer: PeerId): Promise<readonly NodeInfo[]>
  readonly fanOut?: number | undefined
}

type Remote = Omit<Census, 'forgotten'>

const NO_REMOTE: Remote = { nodes: [], otherCells: [], unreached: [] }

export class CensusTaker {
  readonly #ports: CensusPorts
  #remote = NO_REMOTE
  #refreshing: Promise<void> | undefined
  #dueAtMs = -Infinity

  constructor(ports: CensusPorts) {
    this.#ports = ports
  }

  /** Returns a recent census. Concurrent callers share one, and a grid of one cell needs no request. */
  async take(): Promise<Census> {
    const { nodes, runtime } = this.#ports
    if (nodes.hasSeveralCells?.() && runtime.nowMs >= this.#dueAtMs)
      await (this.#refreshing ??= this.#refresh().finally(() => (this.#refreshing = undefined)))
    return this.latest()
  }

  /** Returns the home cell as it is now, and the other cells as of the last census. */
  latest(): Census {
    const home = this.#ports.nodes.list()
    const remote = this.#ports.nodes.hasSeveralCells?.() ? this.#remote : NO_REMOTE
    const homeIds = new Set(home.map(({ id }) => id))
    const nodes = [...home, ...remote.nodes.filter(({ id }) => !homeIds.has(id))]
    const unreached = remote.unreached.filter(({ node }) => !homeIds.has(node))
    return { nodes, otherCells: remote.otherCells, unreached, forgotten: this.#enrolledExcept(nodes) }
  }

  async #refresh(): Promise<void> {
    const { runtime } = this.#ports
    const swept = await this.#ports.sweep()
    const unswept = this.#enrolledExcept(swept.nodes)
    const known = [...swept.nodes, ...unswept]
    const walk = new CellWalk(this.#ports, known)
    // A node that was down would cost a timeout, so it is asked only if no other member of its cell lists it.
    const wasDown = new Set(this.#remote.nodes.flatMap(({ id, state }) => (state === 'alive' ? [] : id)))
    await walk.cover(swept.nodes.filter(({ id }) => !wasDown.has(id)))
    await walk.cover(swept.isComplete ? swept.nodes : known)
    const unconfirmed = [...swept.nodes.map((node): NodeInfo => ({ ...node, state: 'suspect' })), ...unswept].filter(
      ({ id }) => !walk.listed.has(id),
    )
    const reason = 'no reachable node knows its state'
    this.#remote = {
      nodes: [...walk.listed.values(), ...unconfirmed],
      otherCells: walk.cells,
      unreached: unconfirmed.map(({ id, name }) => ({ node: id, name, code: 'PEER_UNREACHABLE', reason })),
    }
    this.#dueAtMs = runtime.nowMs + Math.max(REUSE_MS_MIN, known.length * REUSE_MS_PER_NODE)
  }

  #enrolledExcept(nodes: readonly NodeInfo[]): NodeInfo[] {
    const ids = new Set(nodes.map(({ id }) => id))
    return this.#ports
      .enrolled()
      .filter(({ id }) => !ids.has(id))
      .map(({ id, name }) => ({ id, name, state: 'dead', sinceMs: 0, attributes: {}, addresses: [], sequence: 0 }))
  }
}

/** Fetches the member list of each cell, without knowing in advance where the cells' borders are. */
class CellWalk {
  readonly listed: Map<PeerId, NodeInfo>
  readonly cells: NodeInfo[][] = []
  readonly #ports: CensusPorts
  readonly #known: ReadonlyMap<PeerId, NodeInfo>
  readonly #asked = new Set<PeerId>()
  readonly #permits: Semaphore
  readonly #untilMs: number

  constructor(ports: CensusPorts, known: readonly NodeInfo[]) {
    this.listed = new Map(ports.nodes.list().map((node) => [node.id, node]))
    this.#ports = ports
    this.#known = new Map(known.map((node) => [node.id, node]))
    this.#permits = new Semaphore(ports.fanOut ?? FAN_OUT_DEFAULT)
    this.#untilMs = ports.runtime.nowMs + ASK_MS_MAX
  }

  /** Asks some of these nodes, until each has been listed or has failed to answer. */
  cover(nodes: readonly NodeInfo[]): Promise<void> {
    const keyed = nodes.map(({ id }) => ({ id, key: peerKey(id) }))
    return this.#bisect(keyed.sort((one, other) => one.key - other.key).map(({ id }) => id))
  }

  /** A cell is a range of keys, so the nodes that remain on the two sides of an answer are in different cells. */
  async #bisect(range: readonly PeerId[]): Promise<void> {
    const open = range.filter((id) => !this.listed.has(id) && !this.#asked.has(id))
    const middle = Math.floor(open.length / 2)
    const peer = open[middle]
    if (peer === undefined) return
    await this.#permits.run(() => this.#ask(peer))
    await Promise.all([this.#bisect(open.slice(0, middle)), this.#bisect(open.slice(middle + 1))])
  }

  async #ask(peer: PeerId): Promise<void> {
    if (this.listed.has(peer) || this.#ports.runtime.nowMs >= this.#untilMs) return
    this.#asked.add(peer)
    const cell: NodeInfo[] = []
    for (const reported of await this.#ports.fetchCell(peer).catch(() => [])) {
      const { id, state, sinceMs } = reported
      const known = this.#known.get(id)
      if (!known || this.listed.has(id)) continue
      // A list is not signed, so it cannot rename a node whose descriptor is known.
      const node =
        known.state === 'alive'
          ? { ...(reported.sequence > known.sequence ? reported : known), name: known.name, state, sinceMs }
          : reported
      this.listed.set(id, node)
      cell.push(node)
    }
    if (cell.length > 0) this.cells.push(cell)
  }
}
