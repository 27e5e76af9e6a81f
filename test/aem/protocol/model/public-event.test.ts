import { expect, test } from 'vitest'
import {
  hideEventFailure,
  isRangeEvent,
  parseJobEvent,
  publicEvent,
  type JobEvent,
} from '../../../../aem/protocol/index.ts'
import { goldenProtocols } from '../../../golden/examples.ts'

const logged = goldenProtocols
  .filter(({ parse }) => parse === parseJobEvent)
  .flatMap(({ examples }) => Object.values(examples).map(parseJobEvent))
const ofElements = logged
  .filter((event) => event.type !== 'submitted' && event.type !== 'elements' && !isRangeEvent(event))
  .map((event): JobEvent => ({ type: 'elements', events: [{ element: 3, event }], number: 9, atMs: 1 }))

test('another node can read the public form of every event, also in an element', () => {
  expect(logged.map(({ type }) => type)).toContain('leased')
  for (const event of [...logged, ...ofElements].map(publicEvent))
    for (const shown of [event, hideEventFailure(event)])
      expect(parseJobEvent(JSON.parse(JSON.stringify(shown)))).toEqual(shown)
})

test('batches do not nest', () => {
  const batch = ofElements[0]!
  expect(() => parseJobEvent({ ...batch, events: [{ element: 3, event: batch }] })).toThrow('an event of an element')
})
