import { expect, test } from 'vitest'
import { GridHealth, type GridHealthDependencies } from '../../../node/machines/grid-health.ts'

test("other members see the details of the grid's problems, but not of the owner's", async () => {
  const shown = ['quorum', 'retiring nodes', 'volume home', 'clock lab-2', 'versions']
  const hidden = ['identity', 'user keys', 'backup', 'restore', 'set-aside replicas', 'configuration', 'installation']
  const checks = [...shown, ...hidden].map((name) => ({ name, state: 'warning', detail: 'TEXT', hint: 'TEXT' }))
  const shared = await new GridHealth({ core: { doctor: async () => ({ checks }) } } as GridHealthDependencies).shared()
  expect(shared.checks.filter((check) => JSON.stringify(check).includes('TEXT')).map(({ name }) => name)).toEqual(shown)
})
