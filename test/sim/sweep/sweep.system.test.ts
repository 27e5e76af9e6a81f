import { expect, onTestFinished, test } from 'vitest'
import { NO_OWNERS, OwnersGrid } from '../../support/owners.ts'

test.skipIf(NO_OWNERS)(
  "a sweep runs on another member's machine, where isolation hides roost and its Node.js",
  { timeout: 180_000 },
  async () => {
    const grid = new OwnersGrid()
    onTestFinished(() => grid.end())
    const alice = await grid.add('alice')
    await grid.add('bob')
    const sweep = ['sim', 'sweep', 'smoke', '--nodes', '20', '--seeds', '1']
    const onGrid = await alice.json(...sweep, '--on-grid', '--where', 'Name == "bob-pc"')
    expect(onGrid.points).toMatchObject([{ runs: 1 }])
    expect(onGrid).toEqual(await alice.json(...sweep, '--fresh'))
  },
)
