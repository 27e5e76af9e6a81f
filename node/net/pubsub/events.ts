import type { GossipSub } from '@libp2p/gossipsub'
import { decode, encode } from '../../codec/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { PeerId, Plain } from '../../../overlay/index.ts'
import type { Events, Log } from '../../../overlay/contract/index.ts'
import type { Counters } from '../base/index.ts'
import { EVENT_BYTES_MAX, topicOf } from './topics.ts'

/**
 * Publishes events over gossipsub. Keys share a fixed set of topics, so each event carries its key, and a node drops
 * events for keys that it has not subscribed to. gossipsub's `publish` succeeds even without recipients, so that case
 * is counted.
 */

/** The maximum number of local subscriptions, one per job watcher. More indicates a leak and fails with `BUSY`. */
const SUBSCRIPTIONS_COUNT_MAX = 10_000

type Listener = (from: PeerId, event: unknown) => void

export interface PubsubDependencies {
  readonly self: PeerId
  readonly pubsub: GossipSub
  readonly counters: Counters
  readonly log: Log
  /** Connects to a publisher. Subscribing does not wait for it. */
  readonly connect: (peer: PeerId) => Promise<void>
  /** Counts a rejected event against its publisher. */
  readonly penalize: (peer: PeerId, protocol: string, reason: string) => void
}

export class GossipEvents implements Events {
  readonly #dependencies: PubsubDependencies
  readonly #listeners = new Map<string, Set<Listener>>()
  readonly #topicCounts = new Map<string, number>()
  /** The publisher that each subscription has named. */
  readonly #publishers = new Map<Listener, PeerId>()
  #subscriptionsCount = 0
  #isStopped = false

  constructor(dependencies: PubsubDependencies) {
    this.#dependencies = dependencies
    dependencies.pubsub.addEventListener('message', ({ detail }) => {
      if (detail.type === 'signed') this.#take(detail.from.toString(), detail.topic, detail.data)
    })
  }

  /** Returns the numbers of subscriptions, subscribed topics and mesh peers. A peer counts once per topic. */
  metrics(): Readonly<Record<string, number>> {
    const { pubsub } = this.#dependencies
    const topics = [...this.#topicCounts.keys()]
    return {
      event_subscriptions_count: this.#subscriptionsCount,
      event_topics_count: topics.length,
      event_mesh_peers_count: topics.reduce((sum, topic) => sum + meshOf(pubsub, topic), 0),
    }
  }

  async publish(key: string, event: Plain): Promise<void> {
    const { pubsub, counters, log, self } = this.#dependencies
    const bytes = encode([key, event])
    if (bytes.length > EVENT_BYTES_MAX)
      throw new RoostError(
        'MESSAGE_TOO_LARGE',
        `event of ${bytes.length} bytes exceeds the limit of ${EVENT_BYTES_MAX}`,
      )
    if (this.#isStopped) return
    counters.add('events_published')
    const topic = topicOf(key)
    // gossipsub delivers only to other nodes. Local subscribers get the same decoded copy as remote ones.
    queueMicrotask(() => this.#take(self, topic, bytes))
    // Skip signing if there are no remote subscribers.
    if (pubsub.getSubscribers(topic).length === 0) return
    try {
      const { recipients } = await pubsub.publish(topic, bytes)
      if (recipients.length === 0) counters.add('events_unheard')
    } catch (thrown) {
      counters.add('events_unheard')
      log.debug({ key, err: thrown }, 'failed to publish an event')
    }
  }

  subscribe(key: string, { near }: { readonly near?: PeerId }, listener: Listener): () => void {
    if (this.#subscriptionsCount >= SUBSCRIPTIONS_COUNT_MAX)
      throw new RoostError('BUSY', `more than ${SUBSCRIPTIONS_COUNT_MAX} subscriptions`)
    // Wrap the listener so that subscribing the same function twice creates two subscriptions.
    const own: Listener = (from, event) => listener(from, event)
    this.#add(key, own)
    if (near !== undefined) this.#publishers.set(own, near)
    if (near !== undefined && near !== this.#dependencies.self) void this.#connect(near)
    let isOver = false
    return () => {
      if (isOver) return
      isOver = true
      this.#publishers.delete(own)
      this.#remove(key, own)
    }
  }

  /** Returns whether a subscription relies on the connection to a peer. */
  isListeningTo(peer: PeerId): boolean {
    return [...this.#publishers.values()].includes(peer)
  }

  stop(): void {
    this.#isStopped = true
    this.#listeners.clear()
    this.#topicCounts.clear()
    this.#subscriptionsCount = 0
  }

  #add(key: string, listener: Listener): void {
    const listeners = this.#listeners.get(key) ?? new Set()
    listeners.add(listener)
    this.#listeners.set(key, listeners)
    this.#subscriptionsCount++
    const topic = topicOf(key)
    const topicCount = this.#topicCounts.get(topic) ?? 0
    this.#topicCounts.set(topic, topicCount + 1)
    if (topicCount === 0 && !this.#isStopped) this.#dependencies.pubsub.subscribe(topic)
  }

  #remove(key: string, listener: Listener): void {
    if (this.#isStopped) return
    const listeners = this.#listeners.get(key)
    listeners?.delete(listener)
    if (listeners?.size === 0) this.#listeners.delete(key)
    this.#subscriptionsCount--
    const topic = topicOf(key)
    const topicCount = this.#topicCounts.get(topic)! - 1
    if (topicCount > 0) {
      this.#topicCounts.set(topic, topicCount)
      return
    }
    this.#topicCounts.delete(topic)
    this.#dependencies.pubsub.unsubscribe(topic)
  }

  async #connect(near: PeerId): Promise<void> {
    try {
      await this.#dependencies.connect(near)
    } catch (thrown) {
      this.#dependencies.log.debug({ peer: near, err: thrown }, 'failed to connect to a publisher')
    }
  }

  #take(from: PeerId, topic: string, bytes: Uint8Array): void {
    if (this.#isStopped || !this.#topicCounts.has(topic)) return
    const { counters, log } = this.#dependencies
    let value: unknown
    try {
      value = decode(bytes, { bytesMax: EVENT_BYTES_MAX })
    } catch {
      return this.#refuse(from, 'unreadable')
    }
    if (!Array.isArray(value) || value.length !== 2 || typeof value[0] !== 'string' || topicOf(value[0]) !== topic)
      return this.#refuse(from, 'malformed')
    const [key, event] = value as [string, unknown]
    for (const listener of [...(this.#listeners.get(key) ?? [])]) {
      counters.add('events_delivered')
      try {
        listener(from, event)
      } catch (thrown) {
        log.error({ err: thrown, key }, 'event listener failed')
      }
    }
  }
  /** Counts an invalid event against its signer, not against the peer that forwarded it. */
  #refuse(from: PeerId, reason: string): void {
    this.#dependencies.counters.add('events_malformed')
    this.#dependencies.penalize(from, 'events', reason)
  }
}

/** Returns the size of a topic's mesh, using a method that gossipsub's types omit. */
function meshOf(pubsub: GossipSub, topic: string): number {
  return (pubsub as GossipSub & { getMeshPeers(topic: string): readonly string[] }).getMeshPeers(topic).length
}
