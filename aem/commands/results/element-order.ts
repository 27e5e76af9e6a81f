import type { JobEvent } from '../../protocol/index.ts'

/** How many elements' events are held. Those of later elements are read again, so a larger window saves only requests. */
const WINDOW_COUNT = 4_096

export interface ElementEvents {
  readonly element: number
  readonly events: readonly JobEvent[]
}

/**
 * Yields the events of an array's elements in the order of `indexes`, each once it or the array has ended. `follow` streams
 * the array's events from a number on. Stops early if that stream does.
 */
export async function* elementsInOrder(
  follow: (from: number) => AsyncIterable<JobEvent>,
  indexes: Uint32Array,
  windowCount = WINDOW_COUNT,
): AsyncGenerator<ElementEvents, void, void> {
  let resumeAt: number | undefined = 1
  for (let first = 0; first < indexes.length && resumeAt !== undefined; first += windowCount) {
    const window = indexes.subarray(first, first + windowCount)
    const last = window.at(-1)!
    const held = new Map([...window].map((element): [number, JobEvent[]] => [element, []]))
    const batches = follow(resumeAt)
    resumeAt = undefined
    for await (const batch of batches) {
      for (const { element, event } of batch.type === 'elements' ? batch.events : []) {
        held.get(element)?.push(event)
        if (element > last) resumeAt ??= batch.number
      }
      for (const [element, events] of held) {
        if (batch.type !== 'ended' && events.at(-1)?.type !== 'ended') break
        held.delete(element)
        yield { element, events }
      }
      if (held.size > 0) continue
      if (batch.type !== 'ended') resumeAt ??= batch.number
      break
    }
    if (held.size > 0) return
  }
}
