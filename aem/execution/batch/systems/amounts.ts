/** Bytes per mebibyte, the unit in which batch systems take memory sizes. */

export const MIB = 1_048_576

export function mebibytesOf(bytes: number): number {
  return Math.ceil(bytes / MIB)
}

/** Rounds up to whole minutes, so that the unit's own limit fires first. */
export function minutesOf(timeMs: number): number {
  return Math.ceil(timeMs / 60_000)
}

/** Rounds up to whole minutes and returns seconds. */
export function secondsOf(timeMs: number): number {
  return minutesOf(timeMs) * 60
}

const UNITS = ['', 'K', 'M', 'G', 'T', 'P']

/** Parses a size such as `16333764kb`, `7.6G` or a number of bytes. Returns 0 if it is invalid. */
export function bytesOf(amount = ''): number {
  const [, number, unit] = /^([\d.]+)([kmgtp]?)b?$/i.exec(amount) ?? []
  return number === undefined ? 0 : Math.round(Number(number) * 1024 ** UNITS.indexOf(unit!.toUpperCase()))
}
