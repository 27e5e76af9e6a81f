import { setFlagsFromString } from 'node:v8'

/** What V8 is told for large grids: when to collect garbage, which decides how large a one fits, and how to compile. Each holds for the rest of the process. */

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

/**
 * For a crowd. One of its events passes through some forty small functions, and V8 stops putting them in place of their calls after a few: with
 * all of them in place it takes a sixth less time, for a second or two of compiling.
 */
export function inlineWholeEvents(): void {
  setFlagsFromString(
    '--max-inlined-bytecode-size=1000 --max-inlined-bytecode-size-cumulative=20000 --max-inlined-bytecode-size-absolute=40000',
  )
}
