/**
 * What sampling keeps and says as whole numbers, word by word.
 *
 * The row of a node: first what nearly every event needs, as in one line of memory, then the entries of its view. An entry is one word:
 * the number of a descriptor in the book, and above it the cycle of its birth, so that growing older costs nothing.
 *
 * Modules that use these in each event copy them into constants of their own: what is imported V8 reads from memory at each use.
 */
export const ROW = {
  /** Entries in the view; how many at its front are lent; whether any are being lent. */
  count: 0,
  lent: 1,
  lending: 2,
  /** Cycles since the start. */
  cycle: 3,
  /** The own descriptor; and whether it is to be asked for anew each time. */
  own: 4,
  isOwnRead: 5,
  /** The latest shuffle. */
  round: 6,
  /** The shuffle that waits for its reply: whom it went to, and how often another may be asked. */
  asked: 7,
  askedRound: 8,
  retriesLeft: 9,
  /** Shuffles of others that were taken in since the last cycle began. */
  takenCount: 10,
  /** The same as the reserve's own count. */
  reserveCount: 11,
  /** Whether there is something new in it to be stored. */
  isReserveChanged: 12,
  /** The wait before the next try of seeds and reserve; 0 while none is under way. */
  searchMs: 13,
  /** Who was greeted in each of the latest rounds and may still answer, by the round's remainder. */
  greeted: 14,
  /** What the host keeps here (see `Crowd`). */
  host: 20,
  entries: 24,
} as const

/** Greetings whose replies are still welcome: as many as one try of a search sends. */
export const GREETED_COUNT = ROW.host - ROW.greeted

/**
 * A message: its type, its round, the number of who says it, and how many entries follow: each the number of a descriptor, and above it
 * its age in cycles.
 */
export const MESSAGE = { type: 0, round: 1, from: 2, count: 3, entries: 4 } as const

/** The bits of an entry that are a number: two million nodes have two each. */
export const NUMBER_MASK = (1 << 22) - 1
const CYCLE_SHIFT = 22
/**
 * What is said to be older is taken for as old as this. Ages begin anew after 1,024 cycles, which no entry lives to see: the oldest of
 * a view goes in each.
 */
const AGE_KNOWN_MAX = 511

/** No peer's number. */
export const NOBODY = -2

/** Whether two numbers are of the same peer. */
export function isSamePeer(one: number, other: number): boolean {
  return (one ^ other) >>> 1 === 0
}

export function entryOf(number: number, age: number): number {
  return number | (Math.min(age, AGE_KNOWN_MAX) << CYCLE_SHIFT)
}

export function ageIn(entry: number): number {
  return entry >>> CYCLE_SHIFT
}

/** The entry of a message as one of a view, with its birth in place of its age; and the other way round, which is the same. */
export function turned(entry: number, cycle: number): number {
  const time = entry >>> CYCLE_SHIFT
  return entry ^ ((time ^ (cycle - time)) << CYCLE_SHIFT)
}

export const SHUFFLE = 0
export const REPLY = 1
