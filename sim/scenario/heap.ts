import { setFlagsFromString } from 'node:v8'

/** When garbage is collected, which decides how large a grid fits. Each holds for the rest of the process. */

/**
 * For nodes that make typed arrays whenever a table grows. V8 marks its whole heap for every 64 MiB of those, whatever the size of the heap: among
 * 64,000 nodes that was every fifteen seconds, and took eighteen.
 */
export function collectByHeapSize(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
}

/** For nodes that leave little garbage. Left to itself V8 lets it gather until it is three times what lives. */
export function collectEarly(): void {
  setFlagsFromString('--heap-growing-percent=20')
}
