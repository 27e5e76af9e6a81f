import { peerDiscoverySymbol, serviceCapabilities, TypedEventEmitter } from '@libp2p/interface'
import type { AbortOptions, PeerDiscoveryEvents, Startable } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { LIVE_EXPRESSION_CHARS_MAX, RoostError, shuffle } from '../../../overlay/index.ts'
import type { Attributes, Candidate, Contact, Descriptor, MatchEvent, PeerId } from '../../../overlay/index.ts'
import { inTime, Reporter, warn } from './callbacks.ts'
import { FoundPeers } from './found-peers.ts'
import { registerMetrics, type ServiceMetrics } from './metrics.ts'
import { checkExpression, explainMistakes, type Peers } from './mistakes.ts'
import { checkFindOptions, checkInit, checkInteger, checkOwnAttributes, clientAttributesError } from './options.ts'
import { checkMembersOptions, PROTOCOL_PREFIX, readBootstrap, usageError } from './options.ts'
import { OverlayClient } from './overlay-client.ts'
import { OverlayNode } from './overlay-node.ts'
import { delay, type Participant } from './participant.ts'
import { PastPeers } from './past-peers.ts'
import type {
  FindOptions,
  MembersOptions,
  ResourceDiscovery,
  ResourceDiscoveryComponents,
  ResourceDiscoveryInit,
  ResourcePeer,
  WatchEvent,
} from './types.ts'

const NODE_MAJOR_MIN = 22
const FIND_MS = 10_000
/** How long a search may take that looks for the reason of an empty answer. */
const EXPLAIN_MS = 3_000
/** The pause between two attempts to list the members, and the least time for an attempt. */
const RELIST_MS = 500
const PEERS_COUNT_MAX = 1_000_000

/**
 * Creates a js-libp2p service that finds peers by their attributes.
 *
 * ```ts
 * const node = await createLibp2p({ ...stack, services: { resources: resourceDiscovery({ attributes: { Gpus: 2 } }) } })
 * for await (const peer of node.services.resources.find('Gpus >= 1', { count: 5 })) console.log(peer.id)
 * ```
 */
export function resourceDiscovery(
  init: ResourceDiscoveryInit = {},
): (components: ResourceDiscoveryComponents) => ResourceDiscovery {
  // Browsers have no version of Node.js, which compares as NaN.
  if (Number.parseInt(globalThis.process?.versions?.node) < NODE_MAJOR_MIN)
    throw new RoostError('NODE_TOO_OLD', `resourceDiscovery needs Node.js ${NODE_MAJOR_MIN} or newer, as libp2p does`, {
      hint: 'install a newer Node.js; roost-grid brings one as node_modules/.bin/node',
    })
  checkInit(init)
  return (components) => new ResourceService(components, init)
}

/** The parts that last from a start of libp2p until the next stop. */
interface Run {
  readonly node: Participant
  readonly found: FoundPeers
}

class ResourceService extends TypedEventEmitter<PeerDiscoveryEvents> implements ResourceDiscovery, Startable {
  readonly [Symbol.toStringTag] = 'roost-grid/discovery'
  readonly [serviceCapabilities] = ['@libp2p/peer-discovery']
  readonly #components: ResourceDiscoveryComponents
  readonly #init: ResourceDiscoveryInit
  readonly #bootstrap: readonly Contact[]
  readonly #metrics: ServiceMetrics
  readonly #reporter: Reporter
  #attributes: Attributes
  #run: Run | undefined

  constructor(components: ResourceDiscoveryComponents, init: ResourceDiscoveryInit) {
    super()
    const { type } = components.privateKey
    if (type !== 'Ed25519') throw usageError(`the node's key must be Ed25519, which is libp2p's default, not ${type}`)
    const { onError = warn, protocolPrefix = PROTOCOL_PREFIX } = init
    this.#components = components
    this.#init = init
    this.#bootstrap = readBootstrap(init)
    this.#attributes = checkOwnAttributes(init.attributes ?? {})
    this.#metrics = registerMetrics(components.metrics, protocolPrefix, () => this.#run?.node)
    this.#reporter = new Reporter((error) => {
      this.#metrics.countError(error)
      return onError(error)
    })
  }

  get [peerDiscoverySymbol](): this {
    return this
  }

  async start(): Promise<void> {
    const components = this.#components
    const reporter = this.#reporter
    const pastPeers = new PastPeers(components, this.#init.protocolPrefix ?? PROTOCOL_PREFIX, reporter)
    await pastPeers.load()
    if (this.#run) return
    const init = { ...this.#init, attributes: this.#attributes }
    const onMember = (peer: PeerId, isAlive: boolean): void => {
      if (isAlive) void this.#run?.found.noteMember(peer)
      else this.#run?.found.noteGone(peer)
    }
    const parts = { components, init, bootstrap: this.#bootstrap, reporter, pastPeers, onMember }
    const node = init.clientMode ? new OverlayClient(parts) : new OverlayNode(parts)
    const found = new FoundPeers({
      peerStore: components.peerStore,
      network: node.network,
      reporter,
      onPeer: (detail) => this.safeDispatchEvent('peer', { detail }),
    })
    this.#run = { node, found }
    await node.start()
  }

  afterStart(): void {
    this.#run?.node.join()
  }

  /** Leaves while the connections are still open. */
  beforeStop(): Promise<void> {
    return this.stop()
  }

  async stop(): Promise<void> {
    const run = this.#run
    this.#run = undefined
    await run?.node.stop()
  }

  get attributes(): Attributes {
    return structuredClone(this.#attributes)
  }

  update(changes: Parameters<ResourceDiscovery['update']>[0]): void {
    if (this.#init.clientMode) throw clientAttributesError()
    const changed = new Set(Object.keys(changes).map((name) => name.toLowerCase()))
    const kept = Object.entries(this.#attributes).filter(([name]) => !changed.has(name.toLowerCase()))
    const added = Object.entries(changes).filter(([, value]) => value !== undefined)
    const attributes = checkOwnAttributes(Object.fromEntries([...kept, ...added]))
    if (this.#run?.node instanceof OverlayNode) this.#run.node.setAttributes(attributes)
    this.#attributes = attributes
  }

  async *find(where: string, options: FindOptions = {}): AsyncGenerator<ResourcePeer, void> {
    checkFindOptions(options)
    const { count = PEERS_COUNT_MAX, rank, except = [], timeoutMs = FIND_MS, onEnd } = options
    const texts = rank === undefined ? [where] : [where, rank]
    texts.forEach(checkExpression)
    const { node, found } = this.#requireRun()
    const { runtime } = node.network.host
    const untilMs = runtime.nowMs + timeoutMs
    const peers = iterate<ResourcePeer>([node.stopped, options.signal], async (emit, signal) => {
      await node.waitUntilSettled(timeoutMs, signal, 1 / 2)
      const sawAll = node.seesAll()
      const limits = () => ({ signal, timeoutMs: Math.max(1, untilMs - runtime.nowMs) })
      const { explanation, candidates, rejections } = await node.discovery.find(
        { where, count, ...(rank !== undefined && { rank }) },
        {
          ...limits(),
          except: new Set(except.map(String)),
          onCandidate: ({ id, attributes }) => emit(id, found.describe(id, attributes)),
        },
      )
      this.#metrics.countSearch(explanation)
      const refused = rejections.filter(({ id, reason }) => reason === 'silent' && node.network.hasRefused(id))
      const sawEnough = sawAll && node.seesAll() && explanation.silentCount === refused.length
      const { warnings, isMistaken } = await this.#explain(node, texts, candidates, limits)
      const complete = explanation.complete && sawEnough && !isMistaken
      await inTime(onEnd?.({ ...explanation, complete, warnings }), 'onEnd')
    })
    for await (const peer of peers) {
      await found.store(peer)
      yield peer
    }
  }

  async *watch(where: string, options: AbortOptions = {}): AsyncGenerator<WatchEvent, void> {
    checkExpression(where)
    const { node, found } = this.#requireRun()
    const events = iterate<WatchEvent>([node.stopped, options.signal], async (emit, signal) => {
      await node.waitUntilSettled(Infinity, signal)
      const { isMistaken } = await this.#explain(node, [where], [], () => ({ signal, timeoutMs: FIND_MS }))
      let hasMissed = false
      const onSilent = (peer: PeerId): void => {
        if (!node.network.hasRefused(peer)) hasMissed = true
      }
      const onEvent = (event: MatchEvent): void => {
        if (event.type === 'match') emit(event.id, { type: 'match', ...found.describe(event.id, event.attributes) })
        else if (event.type === 'unmatch')
          emit(event.id, { type: 'unmatch', id: peerIdFromString(event.id), reason: event.reason })
        else emit('', { type: 'synced', isComplete: event.isComplete && node.seesAll() && !isMistaken && !hasMissed })
      }
      await node.discovery.watchQuery?.(where, { signal, onEvent, onSilent, reportsUpdates: true })
    })
    try {
      for await (const event of events) {
        if (event.type === 'match') await found.store(event)
        yield event
      }
    } catch (error) {
      if (!node.stopped.aborted) throw error
    }
  }

  async sample(count = PEERS_COUNT_MAX): Promise<ResourcePeer[]> {
    checkInteger('count', count, 0, PEERS_COUNT_MAX)
    const run = this.#requireRun()
    const { node } = run
    await node.waitUntilSettled(FIND_MS, node.stopped, 1 / 2)
    const { self, rng } = node.network.host.runtime
    const unasked = shuffle(
      node.sampled().filter(({ peer }) => peer !== self),
      rng,
    )
    const peers: ResourcePeer[] = []
    // `admit` may be slow, so it decides on all the missing peers at once.
    while (peers.length < count && unasked.length > 0)
      peers.push(...(await describeAdmitted(run, unasked.splice(0, count - peers.length))))
    return peers
  }

  async members(options: MembersOptions = {}): Promise<ResourcePeer[]> {
    checkMembersOptions(options)
    const { timeoutMs = FIND_MS } = options
    const run = this.#requireRun()
    const { node } = run
    const { runtime } = node.network.host
    const signal = AbortSignal.any([node.stopped, options.signal ?? node.stopped])
    const untilMs = runtime.nowMs + timeoutMs
    do {
      await node.waitUntilSettled(untilMs - runtime.nowMs, signal)
      const { descriptors, isExhausted, stats } = await node.sweep(Math.max(RELIST_MS, untilMs - runtime.nowMs))
      signal.throwIfAborted()
      if (isExhausted && stats.failedCount === 0) return describeAdmitted(run, descriptors)
      await delay(Math.min(RELIST_MS, Math.max(0, untilMs - runtime.nowMs)))
    } while (runtime.nowMs < untilMs)
    throw new RoostError(
      'PEER_UNREACHABLE',
      `resourceDiscovery: cannot tell within ${timeoutMs} ms who the members are`,
      {
        hint: "raise timeoutMs, or use find('true'), which yields the members that answer",
      },
    )
  }

  /** Reports the mistakes in a query. A node that is cut off cannot know them. */
  async #explain(
    node: Participant,
    texts: readonly string[],
    found: readonly Candidate[],
    limits: () => { readonly signal: AbortSignal; readonly timeoutMs: number },
  ): Promise<{ warnings: string[]; isMistaken: boolean }> {
    if (!node.seesAll()) return { warnings: [], isMistaken: false }
    const findOne: Peers['findOne'] = async (where) => {
      if (where.length > LIVE_EXPRESSION_CHARS_MAX) return undefined
      const { signal, timeoutMs } = limits()
      const options = { signal, timeoutMs: Math.min(timeoutMs, EXPLAIN_MS) }
      const { candidates, explanation } = await node.discovery.find({ where, count: 1 }, options)
      return candidates.length > 0 || explanation.complete ? candidates : undefined
    }
    const peers = { known: node.known(), found, findOne, context: node.network.host.runtime }
    const mistakes = (await Promise.all(texts.map((text) => explainMistakes(text, peers)))).flat()
    for (const { subject, error } of mistakes) this.#reporter.report(`query ${subject}`, error)
    const isMistaken = found.length === 0 && mistakes.some(({ isLikely }) => isLikely)
    return { warnings: mistakes.map(({ error }) => error.message), isMistaken }
  }

  #requireRun(): Run {
    if (!this.#run) throw usageError('the libp2p node is not started')
    return this.#run
  }
}

/** Describes and stores the nodes that `admit` accepts. No stream to them has made it decide yet. */
async function describeAdmitted({ node, found }: Run, descriptors: readonly Descriptor[]): Promise<ResourcePeer[]> {
  const { network } = node
  const peers = descriptors.map(async ({ peer, addresses, attributes }) => {
    if (peer !== network.host.self && !(await network.admits(peer))) return []
    network.know(peer, addresses)
    const described = found.describe(peer, attributes)
    await found.store(described)
    return [described]
  })
  return (await Promise.all(peers)).flat()
}

/**
 * Yields what `produce` emits, and cancels it when the consumer leaves or a signal aborts. An item replaces an unread
 * one with the same key, so a slow consumer costs one item per peer.
 */
async function* iterate<Item>(
  signals: readonly (AbortSignal | undefined)[],
  produce: (emit: (key: string, item: Item) => void, signal: AbortSignal) => Promise<void>,
): AsyncGenerator<Item, void> {
  const leaving = new AbortController()
  const signal = AbortSignal.any([leaving.signal, ...signals.filter((one) => one !== undefined)])
  const unread = new Map<string, Item>()
  let wake = (): void => {}
  let isDone = false
  const finish = (): void => {
    isDone = true
    wake()
  }
  const producing = produce((key, item) => {
    unread.set(key, item)
    wake()
  }, signal)
  producing.then(finish, finish)
  signal.addEventListener('abort', finish, { once: true })
  try {
    for (;;) {
      signal.throwIfAborted()
      const [next] = unread
      if (next) {
        unread.delete(next[0])
        yield next[1]
      } else if (isDone) return await producing
      else await new Promise<void>((resolve) => (wake = resolve))
    }
  } finally {
    leaving.abort()
  }
}
