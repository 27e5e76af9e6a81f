import { setFlagsFromString } from 'node:v8'
import { HeapCollector } from './heap-collector.ts'

/** What V8 is told for large grids: when to collect garbage, which decides how large a one fits, and how to compile. Each holds for the rest of the process. */

/**
 * For nodes that make typed arrays whenever a table grows. V8 marks its whole heap for every 64 MiB of those, whatever the size of the heap: among
 * 64,000 nodes that was every fifteen seconds, and took eighteen.
 */
export function collectByHeapSize(): void {
  setFlagsFromString('--external-memory-accounted-in-global-limit')
}

/**
 * Has every object begin young. What V8 expects to last it makes among the old ones at once, in their widest holes; what is moved there later
 * goes into the narrowest that fits.
 */
export function fillNarrowHolesFirst(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}

/**
 * How much garbage may gather, as a share of what lives. Left to itself V8 lets it become three times as much; with less than a seventh it
 * would do little but collect.
 */
const GARBAGE_SHARE_MIN = 0.15
const GARBAGE_SHARE_MAX = 1.5

/** Has V8 collect as early as makes sense. */
export function collectEarly(): void {
  letHeapGrowBy(GARBAGE_SHARE_MIN)
}

let collector: HeapCollector | undefined

/** For nodes whose messages are objects: collects when garbage has come to this share of what lives, or to the nearest that makes sense. */
export function collectIntoHoles(garbageShare: number): void {
  collector ??= HeapCollector.start()
  collector.garbageShare = Math.min(Math.max(garbageShare, GARBAGE_SHARE_MIN), GARBAGE_SHARE_MAX)
  // V8 is left with what gathers while the event loop stands still.
  letHeapGrowBy(collector.garbageShare + GARBAGE_SHARE_MIN)
}

function letHeapGrowBy(share: number): void {
  setFlagsFromString(`--heap-growing-percent=${Math.round(100 * share)}`)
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
