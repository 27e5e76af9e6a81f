import { expect, test } from 'vitest'
import { seemsCutOff } from '../../../../node/net/library/cut-off.ts'
import type { NodeState } from '../../../../overlay/index.ts'

const since = (state: NodeState, ...seconds: number[]) => seconds.map((at) => ({ state, sinceMs: at * 1_000 }))
const two = since('alive', 0, 0)

test.each([
  ['alone', since('alive', 0), true],
  ['one of three has crashed', [...two, ...since('dead', 900)], false],
  ['half have failed together', [...two, ...since('dead', 900), ...since('suspect', 910)], true],
  ['half have failed one by one', [...two, ...since('dead', 700, 900)], false],
  ['half have left', [...two, ...since('left', 900, 900)], false],
  ['half failed long ago', [...two, ...since('dead', 100, 100)], false],
])('%s', (_name, members, isCutOff) => {
  expect(seemsCutOff(members, 1_000_000)).toBe(isCutOff)
})
