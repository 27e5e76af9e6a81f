import { expect, test } from 'vitest'
import { VolumeFixture } from './volume-fixture.ts'

test("a schedule skips idle periods, spares the owner's snapshots and, like a cursor, survives failover", async () => {
  const fixture = await VolumeFixture.begin()
  const { simulation, grid } = fixture
  const afterTwoPeriods = async (): Promise<number[]> => {
    await simulation.run(60_000)
    const { snapshots } = await fixture.do(({ volume }) => volume.query('snapshots', { type: 'snapshots', from: '' }))
    return snapshots.map(({ inodesCount }) => inodesCount - 1)
  }
  const mkdir = (path: string): Promise<unknown> =>
    fixture.do(({ volume }) => volume.execute('entry', { type: 'make-directory', place: { path }, mode: 0o755 }))
  const { cursor } = await fixture.do(async ({ volume }) => {
    await volume.execute('entry', { type: 'set', place: { path: '/' }, mode: 0o777 })
    await volume.execute('done', { type: 'make-snapshot', name: 'auto-mine' })
    await volume.execute('done', { type: 'set-policy', schedule: { everyMs: 30_000, keptCount: 2 } })
    return volume.query('changes', { type: 'changes', path: '/' })
  })
  expect(await afterTwoPeriods()).toEqual([0, 0])
  await mkdir('/a')
  expect(await afterTwoPeriods()).toEqual([1, 0, 0])
  grid.crash(grid.daemons.find(({ volumes }) => volumes.led().length > 0)!.self)
  expect(await afterTwoPeriods()).toEqual([1, 0, 0])
  await mkdir('/b')
  expect(await afterTwoPeriods()).toEqual([2, 1, 0])
  const { events } = await fixture.do(({ volume }) => volume.query('changes', { type: 'changes', path: '/', cursor }))
  expect(events.map(({ path }) => path)).toEqual(['/a', '/b'])
})
