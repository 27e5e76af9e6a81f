/**
 * An event that waits is a row of so many whole numbers. Who uses these names in each event copies them into constants of its own: what is imported V8
 * reads from memory at each use, which was a tenth of what an event of sampling cost.
 */
export const ROW = 6

/** Its fields. First ticks within the turn of the top wheel; in a chain of the current millisecond, the row that follows. */
export const AT = 0
export const WHAT = 1
export const TARGET = 2
export const LIFE = 3
export const ORIGIN = 4
export const CELL = 5

/** No row, block or cell. */
export const NONE = -1

/** What an event is. The numbers stand in trace hashes. */
export const KIND = {
  message: 0,
  timer: 1,
  sleep: 2,
  request: 3,
  reply: 4,
  callEnd: 5,
  act: 6,
  fault: 7,
  /** A message between nodes of a crowd (see crowd-desk.ts). Traces know it as any other. */
  letter: 8,
} as const
