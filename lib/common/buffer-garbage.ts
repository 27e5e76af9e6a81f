/**
 * Keeps bulk transfers from causing full garbage collections. Sockets, ciphers and parsers copy each byte into several
 * buffers that `free` cannot reach. These hardly fill V8's young generation, so they pile up until they make
 * V8 mark the whole heap, which takes 50 times as long as the minor collection that would free them.
 */

/** How much traffic passes between two measurements. */
const CHECK_BYTES = 256 * 1024
/** The growth that causes a minor collection. With less, buffers in use would survive two, and be promoted. */
const GROWTH_BYTES_MAX = 6 * 1024 ** 2

let uncheckedBytes = 0
let lowestBytes = Infinity
let collect: NodeJS.GCFunction | undefined

/** Counts bytes that have passed through short-lived buffers, and collects those once they add up. */
export function countBufferGarbage(bytes: number): void {
  uncheckedBytes += bytes
  if (uncheckedBytes < CHECK_BYTES) return
  uncheckedBytes = 0
  const usedBytes = process.getBuiltinModule('node:v8').getHeapStatistics().external_memory
  lowestBytes = Math.min(lowestBytes, usedBytes)
  if (usedBytes - lowestBytes < GROWTH_BYTES_MAX) return
  lowestBytes = usedBytes
  collect ??= globalThis.gc ?? exposeCollector()
  collect({ type: 'minor' })
}

function exposeCollector(): NodeJS.GCFunction {
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--expose-gc')
  const exposed = process.getBuiltinModule('node:vm').runInNewContext('gc') as NodeJS.GCFunction
  setFlagsFromString('--no-expose-gc')
  return exposed
}
