import { hash } from 'node:crypto'

/**
 * The number of topics that event keys are hashed onto. It is small and fixed because gossipsub silently drops a peer's
 * subscriptions beyond about 1,000.
 */
export const TOPICS_COUNT = 64
export const TOPICS: readonly string[] = Array.from({ length: TOPICS_COUNT }, (_, shard) => `/roost/events/1/${shard}`)

/** The size limit for an encoded event, including its key. Events are hints; large data is fetched from its source. */
export const EVENT_BYTES_MAX = 65_536

export function topicOf(key: string): string {
  return TOPICS[hash('sha256', key, 'buffer').readUInt32BE() % TOPICS_COUNT]!
}
