/** Parameters that both ends of an object connection share. */

/**
 * The TLS options for object connections. This cipher is fast on CPUs with AES instructions. Each connection gets fresh
 * keys; the pre-shared key authenticates it.
 */
export const TLS = { ciphers: 'TLS_AES_128_GCM_SHA256', minVersion: 'TLSv1.3' } as const

/** The connection limit from one node to another. Each carries one object, or one batch of small ones, at a time. */
export const CONNECTIONS_PER_PEER_MAX = 8

/** The maximum number of small objects in a batch. Together they use as much memory as one full-size object. */
export const PUTS_COUNT_MAX = 64

/** The overall timeout for one object. It allows for a very busy disk or a 17 KB/s link. */
export const REQUEST_MS = 60_000
