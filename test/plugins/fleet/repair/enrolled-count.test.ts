import { expect, test } from 'vitest'
import { createWholeGrid } from '../../../../node/daemon/whole-grid.ts'
import type { NodeInfo } from '../../../../overlay/contract/index.ts'
import { EnrolledCount } from '../../../../plugins/fleet/service/repair/enrolled-count.ts'

test('counts the enrolled machines of other cells until the census is too old', async () => {
  const rest = { state: 'alive', sinceMs: 0, addresses: [], sequence: 1 } as const
  const all = ['a', 'b', 'c', 'd'].map((id): NodeInfo => ({
    id,
    name: id,
    attributes: { Enrolled: id !== 'd' },
    ...rest,
  }))
  const runtime = { nowMs: 0 }
  const nodes = { list: () => all.slice(0, 1), hasSeveralCells: () => true }
  const sweep = async () => ({ nodes: all, isComplete: true })
  const grid = createWholeGrid({ runtime, nodes, sweep, enrolled: () => all, fetchCell: async () => all.slice(1) })
  const count = new EnrolledCount({ runtime, nodes, grid } as never)
  expect(count.get()).toBe(1)
  await count.countOtherCells()
  expect(count.get()).toBe(3)
  runtime.nowMs += 3_600_000
  expect(count.get()).toBe(1)
})
