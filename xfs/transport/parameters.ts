/** Parameters that both ends of an object connection share. */

/** The connection limit from one node to another. Each carries one object, or one batch of small ones, at a time. */
export const CONNECTIONS_PER_PEER_MAX = 8

/** The maximum number of small objects in a batch. Together they use as much memory as one full-size object. */
export const PUTS_COUNT_MAX = 64

/** The overall timeout for one object. It allows for a very busy disk or a 17 KB/s link. */
export const REQUEST_MS = 60_000
