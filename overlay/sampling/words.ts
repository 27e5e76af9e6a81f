/**
 * The layout of a node's row, in 32-bit words. The most used fields come first to share a cache line, followed by the
 * view. An entry packs a descriptor number (low bits) with the cycle of its creation, so ageing needs no writes.
 *
 * Hot modules copy these values into local constants, because V8 reloads an import on each use.
 */
export const ROW = {
  /** The view's size, the number of leading entries on offer, and whether an offer is pending. */
  count: 0,
  onOffer: 1,
  isOffering: 2,
  /** Cycles since the start. */
  cycle: 3,
  /** The number of the node's own descriptor, and whether it must be re-read on each use. */
  own: 4,
  isOwnRead: 5,
  /** The round of the latest shuffle. */
  round: 6,
  /** The pending shuffle's partner, round and remaining retries. */
  asked: 7,
  askedRound: 8,
  retriesLeft: 9,
  /** The number of incoming shuffles counted in this cycle. */
  takenCount: 10,
  /** A copy of the passive view's size. */
  passiveCount: 11,
  /** Whether the passive view has unsaved changes. */
  isPassiveDirty: 12,
  /** The current bootstrap backoff, or 0 if not bootstrapping. */
  searchMs: 13,
  /** The peers with an unanswered bootstrap hello, indexed by round modulo `HELLO_COUNT`. */
  pendingHellos: 14,
  /** The words reserved for the host; see `BatchedProtocol`. */
  host: 20,
  entries: 24,
} as const

/** The limit on unanswered hello messages, equal to the number sent in one bootstrap attempt. */
export const HELLO_COUNT = ROW.host - ROW.pendingHellos

/** The layout of a packed message. Each entry holds a descriptor number (low bits) and its age in cycles. */
export const MESSAGE = { type: 0, round: 1, from: 2, count: 3, entries: 4 } as const

/** The descriptor number's bits in an entry, enough for two million nodes with two numbers each. */
export const NUMBER_MASK = (1 << 22) - 1
const CYCLE_SHIFT = 22
/**
 * Incoming ages are capped at this value. Ages wrap at 1,024 cycles, which no entry reaches because the oldest is
 * removed in every cycle.
 */
const AGE_KNOWN_MAX = 511

/** The number that represents no peer. */
export const NO_PEER = -2

/** Returns whether two descriptor numbers refer to the same peer. */
export function isSamePeer(one: number, other: number): boolean {
  return (one ^ other) >>> 1 === 0
}

export function entryOf(number: number, age: number): number {
  return number | (Math.min(age, AGE_KNOWN_MAX) << CYCLE_SHIFT)
}

export function ageIn(entry: number): number {
  return entry >>> CYCLE_SHIFT
}

/** Converts an entry between message form (age) and view form (creation cycle). It is its own inverse. */
export function convertAge(entry: number, cycle: number): number {
  const time = entry >>> CYCLE_SHIFT
  return entry ^ ((time ^ (cycle - time)) << CYCLE_SHIFT)
}

export const SHUFFLE = 0
export const REPLY = 1
