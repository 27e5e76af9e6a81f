import { expect, test } from 'vitest'
import type { JobEvent } from '../../../../aem/protocol/index.ts'
import {
  NOTICES_COUNT_MAX,
  noticesIn,
  INITIAL_CURSOR,
  type NoticeCursor,
} from '../../../../aem/protocol/watch/notices.ts'

const at = (number: number) => ({ number, atMs: 1_000 * number })
const placed = { type: 'placed', attempt: 1 } as const
const ended = { type: 'ended', state: 'failed', exitCode: 3, reason: 'unit 0: exited with 3' } as const

function noticesFor(on: readonly string[], ...events: readonly JobEvent[]) {
  let cursor: NoticeCursor = INITIAL_CURSOR
  const notices = events.flatMap((event) => {
    const next = noticesIn(event, { on }, cursor)
    cursor = next.cursor
    return next.notices
  })
  return notices
}

test('a restarted job sends one begin and one end notification', () => {
  const log = [
    { ...placed, ...at(1) },
    { ...placed, ...at(2) },
    { ...ended, ...at(3) },
  ] as const
  const end = { state: 'failed', exitCode: 3, reason: 'unit 0: exited with 3', ...at(3) }
  expect(noticesFor(['begin', 'end', 'fail'], ...log)).toEqual([
    { event: 'begin', ...at(1) },
    { event: 'fail', ...end },
  ])
  expect(noticesFor(['end'], ...log)).toEqual([{ event: 'end', ...end }])
  expect(noticesFor(['fail'], { ...ended, state: 'done', exitCode: 0, ...at(1) })).toEqual([])
})

test('notifications include the array index, and repeated alerts are capped', () => {
  const sent = { type: 'sent', name: 'hot', data: 'true', fromUnit: 1, ...at(1) } as const
  const elements: JobEvent = { type: 'elements', events: [{ element: 7, event: sent }], ...at(2) }
  const hot = { event: 'hot', data: 'true', unit: 1 }
  expect(noticesFor(['hot'], sent, elements)).toEqual([
    { ...hot, ...at(1) },
    { ...hot, element: 7, ...at(2) },
  ])
  const many = Array.from({ length: NOTICES_COUNT_MAX + 5 }, () => sent)
  const cursor = noticesFor(['hot', 'end'], ...many, { ...ended, ...at(9) })
  expect(cursor).toHaveLength(NOTICES_COUNT_MAX + 1)
  expect(cursor.at(-1)!.event).toBe('end')
})
