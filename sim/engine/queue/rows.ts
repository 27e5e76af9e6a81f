/**
 * The number of integers in a pending event's row. Hot code copies this module's constants into local ones, because V8
 * reloads an imported binding at every use, which costs 10% of a sampling event.
 */
export const ROW = 6

/** The first field of a row: ticks within the top wheel's turn or, in the current millisecond, the next row. */
export const AT = 0
export const WHAT = 1
export const TARGET = 2
export const INCARNATION = 3
export const ORIGIN = 4
export const CELL = 5

/** No row, block or cell. */
export const NONE = -1

/** Event kinds. The numbers are part of trace hashes. */
export const KIND = {
  message: 0,
  timer: 1,
  sleep: 2,
  request: 3,
  reply: 4,
  callEnd: 5,
  act: 6,
  fault: 7,
  /** A compact message of a batched protocol (see batch-runner.ts). It is traced as an ordinary message. */
  compact: 8,
  /** A message leaves its sender's limited uplink. */
  departure: 9,
} as const
