import { expect, test } from 'vitest'
import { OBJECT_BYTES_MAX, type MountedVolume } from '../../../xfs/protocol/index.ts'
import { describeVolume } from '../../../xfs/service/mounts/calls.ts'
import { VolumeFixture } from '../protocol/data/volume-fixture.ts'

const AUTO = { isQuorumAuto: true, goal: { copiesCount: 2, quorumCount: 2 } }

async function describeAfter(fixture: VolumeFixture, pauseMs = 20_000): Promise<MountedVolume> {
  await fixture.simulation.run(pauseMs)
  return fixture.do(({ parts, volume }) => describeVolume(parts as never, volume))
}

test('a full store counts towards an automatic quorum while it is up, as it does for a writer', async () => {
  const fixture = await VolumeFixture.begin(AUTO, 4)
  const { grid } = fixture
  grid.machines.get(grid.ids[1]!)!.disk.isFull = true
  expect((await describeAfter(fixture)).storableBytes).toBe(0)
  await expect(fixture.write('/a')).rejects.toMatchObject({ code: 'ENOSPC' })
  grid.crash(grid.ids[1]!)
  expect((await describeAfter(fixture)).storableBytes).toBeGreaterThan(0)
  await fixture.write('/a')
})

test.each([1, 2])('the trash that fills %i stores is available to df and to a write', async (storesCount) => {
  const fixture = await VolumeFixture.begin(
    { ...AUTO, copiesCount: storesCount, quorumCount: storesCount },
    6 - storesCount,
  )
  for (const { disk } of fixture.grid.machines.values()) disk.capacityBytes = 2 * OBJECT_BYTES_MAX
  await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', trashMs: 86_400_000 }))
  await fixture.write('/a', 2)
  await fixture.do(({ volume }) =>
    volume.execute('done', { type: 'remove', place: { path: '/a' }, isDirectory: false }),
  )
  expect(await describeAfter(fixture)).toMatchObject({ freeBytes: 0, availableBytes: 2 * OBJECT_BYTES_MAX })
  await fixture.write('/b', 2)
  expect(await describeAfter(fixture)).toMatchObject({ availableBytes: 0 })
})
