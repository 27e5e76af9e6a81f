import { expect, test } from 'vitest'
import { Grouping, keyOf, mintDescriptor, SELECTION_DEFAULTS } from '../../../overlay/index.ts'
import { ExchangePace } from '../../../overlay/selection/exchange-pace.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'

const USUAL_MS = 3_000
const NO_JITTER = 0.5

function paceOf(memberCount: number): ExchangePace {
  const members = peerIds(memberCount).map((id) =>
    mintDescriptor({ name: 'n', sequence: 1, addresses: [], attributes: {} }, new ManualEnv(id)),
  )
  const grouping = new Grouping(members[0]!, keyOf, { ...SELECTION_DEFAULTS, mergeCooldownCycles: 1 })
  for (const member of members) grouping.putMember(member, 0)
  return new ExchangePace(grouping, USUAL_MS, SELECTION_DEFAULTS)
}

test('a small grid never rests', () => {
  const pace = paceOf(5)
  for (let count = 0; count < 5; count++) expect(pace.next(0, NO_JITTER)).toBe(USUAL_MS)
})

test('a cell in sync rests for longer each time, up to a limit', () => {
  const pace = paceOf(40)
  for (const restMs of [12_000, 18_000, 18_000]) {
    expect(pace.next(0, NO_JITTER)).toBeUndefined()
    expect([restMs - 1, restMs, restMs].map((nowMs) => pace.wake(nowMs))).toEqual([false, true, false])
  }
})

test.each([
  ['missed updates', (pace: ExchangePace) => pace.noteGained(2)],
  ['a dispute', (pace: ExchangePace) => pace.disturb()],
])('the rest ends after %s', (_cause, upset) => {
  const pace = paceOf(40)
  pace.next(0, NO_JITTER)
  upset(pace)
  expect(pace.wake(1)).toBe(true)
  expect(pace.next(1, NO_JITTER)).toBe(USUAL_MS)
})
