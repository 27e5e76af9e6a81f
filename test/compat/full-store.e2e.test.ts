import { afterAll, expect, test } from 'vitest'
import { until } from '../support/machine.ts'
import { GridNode } from './grid.ts'
import { buildRelease, CURRENT } from './release.ts'

const [current, released] = [new GridNode('n1', '4MiB'), new GridNode('n2')]
afterAll(() => Promise.all([current.end(), released.end()]))

test('a released node can write to a volume whose full store freed space in its absence', async () => {
  await current.start(CURRENT)
  await current.text('fs mk home --copies 1')
  await current.text('fs chmod 777 home:/')
  await current.text('fs put - home:/first', 'first'.repeat(600_000))
  await current.text('fs rm home:/first')
  // This fits only after a fence.
  await current.text('fs put - home:/again', 'again'.repeat(600_000))

  await released.start(buildRelease(), '--join', (await current.json('invite')).ticket)
  await until('the volume is found', async () => (await released.run('fs', 'ls', 'home:/')).status === 0)
  await released.text('fs put - home:/old', 'written')
  await released.text('fs put --append - home:/old', ' and appended')
  expect(await current.text('fs cat home:/old')).toBe('written and appended')
})
