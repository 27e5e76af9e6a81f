import { expect, test } from 'vitest'
import { gridNodes } from '../../monitor/shared/index.ts'
import type { Host } from '../../overlay/contract/index.ts'

test('nodes of other cells are asked, forgotten ones count as dead, and removed ones do not count', async () => {
  const node = (id: string, state?: string) => ({ id, name: id, state })
  const host = {
    nodes: {
      list: () => [node('near', 'alive'), node('removed', 'left')],
      find: async () => ({ candidates: [node('far')] }),
    },
    trust: {
      isNodeRemoved: (id: string) => id === 'removed',
      members: { nodes: () => [node('near'), node('far'), node('forgotten')] },
    },
  }
  expect(await gridNodes(host as unknown as Host, 1_000)).toMatchObject([
    node('far', 'alive'),
    node('forgotten', 'dead'),
    node('near', 'alive'),
  ])
})
