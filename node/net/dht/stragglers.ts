import type { QueryEvent } from '@libp2p/kad-dht'

/** The minimum silence that ends a query. On a slow network, it is twice the time that the answers have taken. */
const QUIET_MS_MIN = 500

/**
 * Yields a kad-dht query's events, and aborts it if at least half of the nodes asked have answered and the others stay
 * silent. kad-dht itself waits until the request to a sleeping node times out.
 */
export async function* withoutStragglers(
  query: (options: { signal: AbortSignal }) => AsyncIterable<QueryEvent>,
  limit: AbortSignal,
): AsyncGenerator<QueryEvent> {
  const startMs = performance.now()
  const quiet = new AbortController()
  const waiting = new Set<string>()
  let answersCount = 0
  let timer: NodeJS.Timeout | undefined
  try {
    for await (const event of query({ signal: AbortSignal.any([limit, quiet.signal]) })) {
      if (event.name === 'DIAL_PEER') waiting.add(event.peer.toString())
      if (event.name === 'PEER_RESPONSE' && waiting.has(event.from.toString())) answersCount++
      if (event.name === 'PEER_RESPONSE' || event.name === 'QUERY_ERROR') waiting.delete(event.from.toString())
      clearTimeout(timer)
      if (answersCount > 0 && answersCount >= waiting.size)
        timer = setTimeout(() => quiet.abort(), Math.max(QUIET_MS_MIN, 2 * (performance.now() - startMs)))
      yield event
    }
  } finally {
    clearTimeout(timer)
  }
}
