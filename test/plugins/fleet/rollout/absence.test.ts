import { expect, test } from 'vitest'
import { AVAILABILITY_ATTRIBUTE, type NodeInfo } from '../../../../overlay/index.ts'
import { isSwitchedOff } from '../../../../plugins/fleet/protocol/index.ts'

const MINUTE_MS = 60_000
const CLOCK = { nowMs: 60 * MINUTE_MS, wallMs: 600 * MINUTE_MS }

test.each([
  ['unknown', 'left', 0, true],
  ['unknown', 'dead', 4, false],
  ['unknown', 'dead', 5, true],
  ['unknown', 'alive', 60, false],
  ['sometimes', 'dead', 0, true],
  ['always', 'dead', 60, false],
  ['always', 'left', 60, false],
])(
  'a machine of availability %s that has been %s for %i minutes is switched off: %s',
  (kind, state, minutes, isOff) => {
    const attributes = { [AVAILABILITY_ATTRIBUTE]: `${kind} 50% learned` }
    const node = { state, attributes, sinceMs: CLOCK.nowMs - minutes * MINUTE_MS } as unknown as NodeInfo
    expect(isSwitchedOff(node, CLOCK)).toBe(isOff)
  },
)
