import fc from 'fast-check'
import { expect, test } from 'vitest'
import { elementsInOrder } from '../../../../aem/commands/results/element-order.ts'
import type { JobEvent } from '../../../../aem/protocol/index.ts'

const INDEXES = [0, 2, 3, 7, 8, 9, 20]

/** Returns the log of an array in which each element's second event is its end. */
function logOf(elements: readonly number[]): JobEvent[] {
  const batches = elements.map((element, at) => {
    const type = elements.indexOf(element) < at ? 'ended' : 'unit-started'
    return { type: 'elements', events: [{ element, event: { type } }] }
  })
  return [...batches, { type: 'ended' }].map((event, at) => ({ ...event, number: at + 1 }) as JobEvent)
}

test('yields every event once and by element, whatever the order of the log and the size of the window', () =>
  fc.assert(
    fc.asyncProperty(
      fc.shuffledSubarray([...INDEXES, ...INDEXES]),
      fc.integer({ min: 1, max: 8 }),
      async (elements, size) => {
        const follow = async function* (from: number): AsyncGenerator<JobEvent> {
          yield* logOf(elements).slice(from - 1)
        }
        const found = await Array.fromAsync(elementsInOrder(follow, Uint32Array.from(INDEXES), size))
        expect(found.flatMap(({ element, events }) => events.map(() => element))).toEqual(
          elements.toSorted((one, other) => one - other),
        )
      },
    ),
  ))

test('yields an element as soon as it and those before it have ended', async () => {
  let readCount = 0
  const follow = async function* (): AsyncGenerator<JobEvent> {
    for (const event of logOf([2, 0, 2, 0, 3, 3])) {
      readCount++
      yield event
    }
  }
  const seen: number[][] = []
  for await (const { element } of elementsInOrder(follow, Uint32Array.of(0, 2, 3))) seen.push([element, readCount])
  expect(seen).toEqual([
    [0, 4],
    [2, 4],
    [3, 6],
  ])
})
