import type { AbortOptions, Startable } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { checkAttributes, parseUserExpression, RoostError, shuffle } from '../../../overlay/index.ts'
import type { Attributes, Contact, MatchEvent, PeerId } from '../../../overlay/index.ts'
import { inTime } from './callbacks.ts'
import { wasMostlySilent } from './cut-off.ts'
import { checkFindOptions, checkInit, checkInteger, readBootstrap, usageError } from './options.ts'
import { OverlayNode } from './overlay-node.ts'
import type {
  FindOptions,
  ResourceDiscovery,
  ResourceDiscoveryComponents,
  ResourceDiscoveryInit,
  ResourcePeer,
  WatchEvent,
} from './types.ts'

const NODE_MAJOR_MIN = 22
const FIND_MS = 10_000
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

class ResourceService implements ResourceDiscovery, Startable {
  readonly [Symbol.toStringTag] = 'roost-grid/discovery'
  readonly #components: ResourceDiscoveryComponents
  readonly #init: ResourceDiscoveryInit
  readonly #bootstrap: readonly Contact[]
  #attributes: Attributes
  #node: OverlayNode | undefined

  constructor(components: ResourceDiscoveryComponents, init: ResourceDiscoveryInit) {
    const { type } = components.privateKey
    if (type !== 'Ed25519') throw usageError(`the node's key must be Ed25519, which is libp2p's default, not ${type}`)
    this.#components = components
    this.#init = init
    this.#bootstrap = readBootstrap(init)
    this.#attributes = checkAttributes(init.attributes ?? {})
  }

  async start(): Promise<void> {
    if (this.#node) return
    this.#node = new OverlayNode(this.#components, { ...this.#init, attributes: this.#attributes }, this.#bootstrap)
    await this.#node.start()
  }

  afterStart(): void {
    this.#node?.join()
  }

  /** Leaves while the connections are still open. */
  beforeStop(): Promise<void> {
    return this.stop()
  }

  async stop(): Promise<void> {
    const node = this.#node
    this.#node = undefined
    await node?.stop()
  }

  get attributes(): Attributes {
    return structuredClone(this.#attributes)
  }

  update(changes: Parameters<ResourceDiscovery['update']>[0]): void {
    const changed = new Set(Object.keys(changes).map((name) => name.toLowerCase()))
    const kept = Object.entries(this.#attributes).filter(([name]) => !changed.has(name.toLowerCase()))
    const added = Object.entries(changes).filter(([, value]) => value !== undefined)
    const attributes = checkAttributes(Object.fromEntries([...kept, ...added]))
    this.#node?.setAttributes(attributes)
    this.#attributes = attributes
  }

  async *find(where: string, options: FindOptions = {}): AsyncGenerator<ResourcePeer, void> {
    checkExpression(where)
    checkFindOptions(options)
    const { count = PEERS_COUNT_MAX, rank, except = [], timeoutMs = FIND_MS, onEnd } = options
    const node = this.#requireNode()
    const { runtime } = node.network.host
    const untilMs = runtime.nowMs + timeoutMs
    yield* iterate<ResourcePeer>([node.stopped, options.signal], async (emit, signal) => {
      await node.waitUntilSettled(timeoutMs / 2, signal)
      const sawAll = node.seesAll()
      let askedCount = 0
      const { explanation } = await node.discovery.find(
        { where, count, ...(rank !== undefined && { rank }) },
        {
          signal,
          timeoutMs: Math.max(1, untilMs - runtime.nowMs),
          except: new Set(except.map(String)),
          // This node always answers itself, which says nothing about the network.
          onAsk: (peer) => {
            if (peer !== runtime.self) askedCount++
          },
          onCandidate: ({ id, attributes }) => emit(id, describePeer(node, id, attributes)),
        },
      )
      const wasCutOff = wasMostlySilent({ silentCount: explanation.silentCount, askedCount })
      const complete = explanation.complete && sawAll && node.seesAll() && !wasCutOff
      await inTime(onEnd?.({ ...explanation, complete }), 'onEnd')
    })
  }

  async *watch(where: string, options: AbortOptions = {}): AsyncGenerator<WatchEvent, void> {
    checkExpression(where)
    const node = this.#requireNode()
    try {
      yield* iterate<WatchEvent>([node.stopped, options.signal], async (emit, signal) => {
        await node.waitUntilSettled(Infinity, signal)
        const onEvent = (event: MatchEvent): void => emit('id' in event ? event.id : '', describeEvent(node, event))
        await node.discovery.watchQuery?.(where, { signal, onEvent, reportsUpdates: true })
      })
    } catch (error) {
      if (!node.stopped.aborted) throw error
    }
  }

  async sample(count = PEERS_COUNT_MAX): Promise<ResourcePeer[]> {
    checkInteger('count', count, 0, PEERS_COUNT_MAX)
    const node = this.#requireNode()
    await node.waitUntilSettled(FIND_MS / 2, node.stopped)
    const { host } = node.network
    const others = node.discovery.sampled().filter(({ peer }) => peer !== host.self)
    const unasked = shuffle(others, host.runtime.rng)
    const peers: ResourcePeer[] = []
    while (peers.length < count && unasked.length > 0) {
      // `admit` may be slow, so it decides on all the missing peers at once.
      const next = unasked.splice(0, count - peers.length)
      const verdicts = await Promise.all(next.map(({ peer }) => node.network.admits(peer)))
      for (const { peer, addresses, attributes } of next.filter((_, index) => verdicts[index])) {
        node.network.know(peer, addresses)
        peers.push(describePeer(node, peer, node.discovery.get(peer)?.attributes ?? attributes))
      }
    }
    return peers
  }

  #requireNode(): OverlayNode {
    if (!this.#node) throw usageError('the libp2p node is not started')
    return this.#node
  }
}

function checkExpression(where: string): void {
  if (typeof where !== 'string') throw usageError("a query must be a string, such as 'Gpus >= 1'")
  parseUserExpression(where)
}

/** Copies the attributes, because they may belong to a signed descriptor. */
function describePeer({ network }: OverlayNode, peer: PeerId, attributes: Attributes): ResourcePeer {
  return { id: peerIdFromString(peer), multiaddrs: network.addressesOf(peer), attributes: structuredClone(attributes) }
}

function describeEvent(node: OverlayNode, event: MatchEvent): WatchEvent {
  if (event.type === 'match') return { type: 'match', ...describePeer(node, event.id, event.attributes) }
  if (event.type === 'unmatch') return { type: 'unmatch', id: peerIdFromString(event.id), reason: event.reason }
  return { type: 'synced', isComplete: event.isComplete && node.seesAll() }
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
