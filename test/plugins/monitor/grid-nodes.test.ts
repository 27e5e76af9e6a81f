import { expect, test } from 'vitest'
import { oneCellGrid } from '../../support/whole-grid.ts'
import { gridNodes } from '../../../plugins/monitor/shared/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'

test('forgotten nodes count as dead, and removed ones do not count', async () => {
  const node = (id: string, state?: string) => ({ id, name: id, state })
  const host = {
    grid: oneCellGrid(
      () => [node('near', 'alive'), node('new', 'alive'), node('removed', 'left'), node('revoked', 'alive')],
      { enrolled: () => [node('near'), node('forgotten')] },
    ),
    trust: {
      isNodeRemoved: (id: string) => ['new', 'removed', 'revoked'].includes(id),
      members: {
        sponsorOf: (id: string) => (id === 'new' ? undefined : 'member'),
      },
    },
  }
  expect(await gridNodes(host as unknown as Host)).toMatchObject([
    node('forgotten', 'dead'),
    node('near', 'alive'),
    node('new', 'alive'),
  ])
})
