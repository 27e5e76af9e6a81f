import { expect, test } from 'vitest'
import { VOLUME } from '../../../sim/files/index.ts'
import { Repair } from '../../../xfs/protocol/index.ts'
import { Files } from '../../../xfs/service/files.ts'
import { checkVolumes } from '../../../xfs/service/start.ts'
import { VolumeFixture } from '../protocol/data/volume-fixture.ts'

/** Creates a volume with one file while only the first machine is up. */
async function madeAlone(chosen: { copiesCount?: number; quorumCount?: number } = {}): Promise<VolumeFixture> {
  const fixture = new VolumeFixture()
  for (const id of fixture.grid.ids.slice(1)) fixture.grid.crash(id)
  await fixture.simulation.run(5_000)
  await fixture.do(({ parts, volumes, reader, writer, member }) =>
    new Files({ ...parts, volumes, reader, writer }).make({ name: VOLUME, isShared: true, ...chosen }, member),
  )
  await fixture.write('/a')
  return fixture
}

async function growTo({ grid, simulation }: VolumeFixture, machinesCount: number): Promise<unknown> {
  for (const id of grid.ids.slice(0, machinesCount)) grid.restart(id)
  await simulation.run(30_000)
  return grid.catalog?.volume
}

const warningsOf = (fixture: VolumeFixture): Promise<unknown> =>
  fixture.do(({ volumes, parts }) => checkVolumes(volumes, new Repair(parts as never), parts.stores))

test('a volume made on one machine gains copies, catalog replicas and its write quorum as machines arrive', async () => {
  const fixture = await madeAlone()
  expect(await growTo(fixture, 2)).toMatchObject({ copiesCount: 2, quorumCount: 2, isQuorumAuto: true })
  expect((await fixture.storesOf('/a'))[0]).toHaveLength(2)
  expect(await growTo(fixture, 4)).toMatchObject({ copiesCount: 3, quorumCount: 2 })
  expect(fixture.grid.underReplicated).toBeUndefined()
  expect(await warningsOf(fixture)).toEqual([])
  fixture.grid.crash(fixture.grid.ids[0]!)
  expect((await fixture.storesOf('/a'))[0]).toHaveLength(3)
})

test('a number of copies or a quorum that the owner chose stays, without a warning', async () => {
  const [atOnce, later] = [await madeAlone({ copiesCount: 1 }), await madeAlone()]
  await later.do(({ volume }) => volume.execute('done', { type: 'set-policy', copiesCount: 1 }))
  for (const fixture of [atOnce, later]) {
    expect(await growTo(fixture, 3)).toMatchObject({ copiesCount: 1 })
    expect(fixture.grid.underReplicated).toBeUndefined()
    expect(await warningsOf(fixture)).toEqual([])
  }
  expect(await growTo(await madeAlone({ quorumCount: 1 }), 3)).toMatchObject({ copiesCount: 3, quorumCount: 1 })
})

test('a volume of an older version, which records no choice, keeps its copies and gets a warning', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 }, 5)
  expect(await growTo(fixture, 3)).toMatchObject({ copiesCount: 1 })
  expect(await warningsOf(fixture)).toMatchObject([{ detail: 'keeps 1 copy, but the grid could hold 3' }])
})
