import type { Attributes } from '../../../overlay/attributes/index.ts'
import { type PeerId, shape } from '../../../overlay/env/index.ts'
import { RoostError } from '../../../overlay/error/index.ts'
import { ExpressionCache, Live, type LiveAttributes, liveWire, matches } from '../../../overlay/live/index.ts'
import type { NodeHost } from '../../engine/index.ts'
import { callable, checkFields } from '../../modules.ts'
import {
  type ChosenProtocol,
  type Deployment,
  type DiscoveryNode,
  type FindRequest,
  type Found,
  type NodeContext,
  type Profile,
  CALL_OPTIONS,
  type ServerContext,
} from '../../protocols/index.ts'
import { WANT_ALL } from '../../queries/index.ts'
import type { ScenarioContext } from '../scenario.ts'
import type { Seed } from './grid-nodes.ts'
import { Knowledge } from './knowledge.ts'
import { FIND_MS_MAX, QueryGrid } from './query-grid.ts'

const SAMPLE_COUNT_MAX = 1_000
/** The server has a fixed id, so that the machines draw the same ids as under any other protocol. */
const SERVER_ID = '12D3KooWServer'.padEnd(52, '1')
const FOUND_FIELDS = { peers: shape.list(shape.peerId, WANT_ALL) }
const CAUSALITY = 'nodes learn of each other only through messages'

type Stored = Pick<DiscoveryNode, 'storedCount'>

/** A grid that runs a baseline or a user's protocol. */
export class ProtocolGrid extends QueryGrid {
  readonly findMsMax: number
  readonly queryWires: readonly string[]
  readonly #deployment: Deployment
  readonly #expressions = new ExpressionCache()
  readonly #nodes: (DiscoveryNode | undefined)[] = []
  readonly #hosts: NodeHost[] = []
  readonly #knowledge = new Knowledge()
  readonly #profiles: Profile[] = []
  readonly #needsUpdates: boolean
  /** The server, if any. It is the simulation's first node, which shifts the machines by one. */
  #server: Stored | undefined

  constructor(context: ScenarioContext, { definition, parameters }: ChosenProtocol) {
    const { simulation, nodesCount, settings } = context
    super(simulation, settings.population!)
    this.findMsMax = definition.timeoutMs ?? FIND_MS_MAX
    this.#needsUpdates = (settings.changes?.share ?? 0) > 0
    this.queryWires = [liveWire.id, ...(definition.queryWires ?? [])]
    this.#deployment = definition.setup({
      nodesCount,
      parameters,
      sample: Array.from({ length: Math.min(nodesCount, SAMPLE_COUNT_MAX) }, (_, index) => this.attributesAt(index)),
      queries: (settings.queries ?? []).map(({ where }) => where),
    })
    checkFields('setup()', this.#deployment, { startNode: callable, startServer: shape.optional(callable) })
    simulation.drainAfterEveryEvent()
    simulation.onArrival((from, to) => this.#noteArrival(from, to))
    if (this.#deployment.startServer !== undefined) this.#addServer(context)
  }

  override async find(index: number, query: FindRequest): Promise<Found> {
    const found = await this.#nodes[index]!.find(query)
    checkFields('find()', found, FOUND_FIELDS)
    const host = this.#hosts[index]!
    const isMatch = this.#contextOf(host).matches.bind(undefined, query.where)
    const unheard = found.peers.find((peer) =>
      this.#knowledge.isNews(this.#nodeAt(index), this.simulation.indexOf(peer), isMatch),
    )
    const reason = `${host.self} returned ${unheard}, but no chain of messages can have told it that this machine matches`
    this.simulation.require(CAUSALITY, unheard === undefined, reason)
    return found
  }

  override isUpkeep(): boolean {
    return false
  }

  override storedCounts(): number[] {
    return [this.#server, ...this.#nodes].flatMap((node) => (node === undefined ? [] : storedCountOf(node)))
  }

  override crash(index: number): void {
    super.crash(index)
    this.#nodes[index] = undefined
  }

  override idAt(index: number): PeerId {
    return super.idAt(this.#nodeAt(index))
  }

  override indexOf(id: PeerId): number {
    return this.#server === undefined ? super.indexOf(id) : Math.max(-1, super.indexOf(id) - 1)
  }

  protected override announce(index: number, attributes: Attributes): void {
    const profile = { ...this.#profiles[index]!, attributes }
    this.#profiles[index] = profile
    this.#knowledge.describe(this.#nodeAt(index), attributes)
    this.#nodes[index]!.update?.(profile)
  }

  protected override mount(index: number, host: NodeHost, drawSeeds: () => readonly Seed[]): void {
    const profiles = this.#profiles
    profiles[index] = { peer: host.self, addresses: this.addressesOf(index), attributes: this.attributesAt(index) }
    this.#hosts[index] = host
    const seeds = drawSeeds().map(({ peer }) => peer)
    const server = this.#server && SERVER_ID
    this.#knowledge.describe(this.#nodeAt(index), this.attributesAt(index))
    for (const peer of server ? [server, ...seeds] : seeds)
      this.#knowledge.introduce(this.#nodeAt(index), this.simulation.indexOf(peer))
    const node = this.#deployment.startNode({
      ...this.#contextOf(host),
      get profile() {
        return profiles[index]!
      },
      seeds,
      server,
      confirm: this.#serveConfirmations(index, host),
    })
    const update = this.#needsUpdates ? callable : shape.optional(callable)
    checkFields('startNode()', node, { find: callable, storedCount: callable, update })
    this.#nodes[index] = node
  }

  /** Returns a machine's index in the simulation. */
  #nodeAt(index: number): number {
    return this.#server === undefined ? index : index + 1
  }

  #noteArrival(from: number, to: number): void {
    if (this.#knowledge.knowsOf(from, to)) return this.#knowledge.pass(from, to)
    const { ids } = this.simulation
    const reason = `${ids[from]} contacted ${ids[to]}, but no chain of messages can have told it of this machine`
    this.simulation.require(CAUSALITY, false, reason)
  }

  #contextOf(host: NodeHost): ServerContext {
    return { host, matches: (where, attributes) => matches(this.#expressions.parse(where), attributes, host.runtime) }
  }

  /** Mounts roost's own service for confirming results, so that it costs every protocol the same. */
  #serveConfirmations(index: number, host: NodeHost): NodeContext['confirm'] {
    const measure = (): LiveAttributes => ({ static: this.attributesAt(index), dynamic: {} })
    const live = new Live({ runtime: host.runtime, expressions: this.#expressions, measure })
    const env = host.serve(liveWire, live)
    return async (peer, where) => {
      if (peer === host.self) return live.answer(peer, { where }).type === 'match'
      const reply = await env.call(peer, { where }, CALL_OPTIONS).catch(() => undefined)
      return reply?.type === 'match'
    }
  }

  #addServer({ simulation, network }: ScenarioContext): void {
    this.#knowledge.describe(0, {})
    simulation.addNode({
      id: SERVER_ID,
      mount: (host) => (this.#server = this.#deployment.startServer!(this.#contextOf(host))),
    })
    checkFields('startServer()', this.#server, { storedCount: callable })
    if (typeof network?.latency !== 'object') return
    // Keep each machine at its usual place in the network, and put the server next to the first.
    const between = network.latency.bind(simulation.seed)
    simulation.network.latency = {
      bind: () => (from, to, rng) => between(Math.max(0, from - 1), Math.max(0, to - 1), rng),
    }
  }
}

/** Returns the size that a node declares for its tables. Throws `USAGE` if it is not one. */
function storedCountOf(node: Stored): number {
  const count = node.storedCount()
  if (Number.isFinite(count) && count >= 0) return count
  throw new RoostError('USAGE', `storedCount() returned ${count}`, { hint: 'return a number that is not negative' })
}
