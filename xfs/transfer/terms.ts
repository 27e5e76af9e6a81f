/** What both ends of a connection for objects go by. */

/** Fast wherever processors know AES, with fresh keys for each connection; the key that both sides know before is the proof of who is there. */
export const TLS = { ciphers: 'TLS_AES_128_GCM_SHA256', minVersion: 'TLSv1.3' } as const

/** Connections of one node to another. Each carries one object at a time, or one batch of small ones. */
export const CONNECTIONS_PER_PEER_MAX = 8

/** Small objects that are put together: they take the memory of one large one. */
export const PUTS_COUNT_MAX = 64

/** How long one object may take, all in all: a disk that is very busy, or a line of 17 KB/s. */
export const REQUEST_MS = 60_000
