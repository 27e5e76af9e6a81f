import assert from 'node:assert/strict'
import type { GossipSub } from '@libp2p/gossipsub'
import type { PeerId as Libp2pPeerId } from '@libp2p/interface'
import { RateLimit } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'
import { TOPICS, TOPICS_COUNT } from './topics.ts'

/**
 * Counts invalid pub/sub traffic against its sender. gossipsub silently drops unknown topics and unreadable messages,
 * however many a peer sends. It has no hook for this, so its stream read loop is replaced by an equivalent
 * that reports them.
 */

/**
 * Limits on the contents of one gossipsub RPC; the excess is not decoded. Each of a peer's lists may name all 64
 * topics.
 */
export const RPC_LIMITS = {
  maxSubscriptions: 4 * TOPICS_COUNT,
  maxMessages: 1_024,
  maxControlMessages: 8 * TOPICS_COUNT,
  maxIhaveMessageIDs: 5_000,
  maxIwantMessageIDs: 5_000,
  maxIdontwantMessageIDs: 512,
  maxPeerInfos: 16,
} as const

/**
 * The burst size of the per-peer rate limit on gossipsub RPCs. The excess is dropped unread. An event takes 1 to 2 ms
 * to process, so a node could not sustain a higher rate anyway.
 */
export const RPC_BURST_COUNT = 4_096
const RPC_MS = 1

/** The gossipsub methods that its types omit. */
interface GossipSubInside {
  pipePeerReadStream(peer: Libp2pPeerId, stream: InboundStream): Promise<void>
  decodeRpc(bytes: Uint8Array): Rpc
  handleReceivedRpc(from: Libp2pPeerId, rpc: Rpc): Promise<void>
  handlePeerReadStreamError(error: unknown, peer: Libp2pPeerId, stream: InboundStream): void
}

interface InboundStream {
  readonly source: AsyncIterable<{ subarray(): Uint8Array }>
}

interface Rpc {
  readonly subscriptions?: readonly { readonly topic?: string }[]
  readonly messages?: readonly { readonly topic?: string }[]
}

export interface PubsubGuardDependencies {
  readonly counters: Counters
  readonly nowMs: () => number
  /** Counts a rejected message against a peer. */
  readonly penalize: (peer: PeerId, protocol: string, reason: string) => void
}

/** Installs the guard for all streams opened from now on. */
export function guardPubsub(pubsub: GossipSub, { counters, nowMs, penalize }: PubsubGuardDependencies): void {
  const inside = pubsub as unknown as GossipSubInside
  for (const name of ['pipePeerReadStream', 'decodeRpc', 'handleReceivedRpc', 'handlePeerReadStreamError'] as const)
    assert.equal(typeof inside[name], 'function', `gossipsub no longer has ${name}`)
  const limit = new RateLimit({ intervalMs: RPC_MS, burstCount: RPC_BURST_COUNT })
  const refuse = (peer: PeerId, reason: string): void => {
    counters.add('events_refused_rpcs')
    penalize(peer, 'events', reason)
  }

  const take = (from: Libp2pPeerId, bytes: Uint8Array): void => {
    const peer = from.toString()
    counters.add('events_received_rpcs')
    counters.add('events_received_bytes', bytes.length)
    if (!limit.allows(peer, nowMs())) return refuse(peer, 'rate')
    let rpc: Rpc
    try {
      rpc = inside.decodeRpc(bytes)
    } catch {
      return refuse(peer, 'unreadable')
    }
    for (let count = foreignCount(rpc); count > 0; count--) refuse(peer, 'foreign')
    // gossipsub validates each part separately, and there is no caller to report a failure to.
    inside.handleReceivedRpc(from, rpc).catch(() => {})
  }

  inside.pipePeerReadStream = async (from, stream) => {
    try {
      for await (const data of stream.source) take(from, data.subarray())
    } catch (thrown) {
      if (isOversized(thrown)) refuse(from.toString(), 'oversized')
      inside.handlePeerReadStreamError(thrown, from, stream)
    }
  }
}

/** Counts subscriptions and messages for unknown topics. A peer with a newer version may legitimately send a few. */
function foreignCount({ subscriptions = [], messages = [] }: Rpc): number {
  return [...subscriptions, ...messages].filter(({ topic }) => topic === undefined || !OURS.has(topic)).length
}

const OURS: ReadonlySet<string> = new Set(TOPICS)

/** Recognises the errors that `it-length-prefixed` throws for an excessive length. */
function isOversized(thrown: unknown): boolean {
  return thrown instanceof Error && /^InvalidDataLength(Length)?Error$/.test(thrown.name)
}
