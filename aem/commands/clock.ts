/** Steady, from when the command began. `performance` says the same, and takes two milliseconds to load. */
export function nowMs(): number {
  return process.uptime() * 1_000
}
