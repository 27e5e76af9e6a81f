import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseUtc, utcText } from '../../../../aem/protocol/base/utc.ts'

test('formats times like Date and parses them back', () => {
  const moments = fc.integer({ min: 0, max: Date.UTC(9999, 11, 31) })
  fc.assert(
    fc.property(moments, (wallMs) => {
      const expected = new Date(wallMs).toISOString().replace('T', ' ').replace(/\..*/, ' UTC')
      expect(utcText(wallMs)).toBe(expected)
      expect(parseUtc(expected)).toBe(Math.floor(wallMs / 1_000) * 1_000)
    }),
  )
})

test('parses only valid times that are marked as UTC', () => {
  expect(parseUtc('2026-11-22T08:00Z')).toBe(Date.UTC(2026, 10, 22, 8))
  const none = ['2026-11-22T08:00', '2026-11-22', '2026-02-30T08:00Z', '2026-11-22T25:00Z', '2026-13-01T08:00Z', '']
  for (const text of none) expect(parseUtc(text)).toBeUndefined()
})
