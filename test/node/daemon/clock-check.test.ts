import { expect, test } from 'vitest'
import { judgeClocks } from '../../../node/daemon/health/clock-check.ts'

function judge(...seconds: number[]) {
  const readings = seconds.map((offset, index) => ({ name: `n${index + 1}`, offsetMs: offset * 1000 }))
  return judgeClocks(readings).map(({ state, name, detail }) => `${state} ${name}: ${detail}`)
}

test('accepts small differences', () => {
  expect(judge(2, -20)).toEqual(['ok clock: agrees with 2 of 2 peers'])
  expect(judge()).toEqual(['ok clock: no peers to compare with'])
})

test.each([
  [200, 'ahead of'],
  [-200, 'behind'],
])('names the one peer that is off by %i s', (offset, direction) => {
  expect(judge(0, offset)).toEqual([
    'ok clock: agrees with 1 of 2 peers',
    `warning clock n2: 200 s ${direction} the other machines`,
  ])
})

test('blames itself only if more of the others agree', () => {
  expect(judge(200, 201)).toEqual(['failed clock: 200 s behind 2 of 2 peers'])
  expect(judge(-60, -60)).toEqual(['warning clock: 60 s ahead of 2 of 2 peers'])
  expect(judge(0, 200, 400, 600)[0]).toBe('ok clock: agrees with 1 of 4 peers')
})

test('blames neither of two machines', () => {
  expect(judge(200)).toEqual(['warning clock: the clock of n1 is 200 s ahead of this one; either may be wrong'])
})
