import { expect, test } from 'vitest'
import { VOLUME } from '../../../sim/files/index.ts'
import { Files } from '../../../xfs/service/files.ts'
import { VolumeMaintenance } from '../../../xfs/service/maintenance.ts'
import type { Policy } from '../../../xfs/service/maintenance-schemas.ts'
import { VolumeFixture } from '../protocol/data/volume-fixture.ts'

/** Numbers the machines from 0 in the label `Shelf`, and creates a volume with one file. */
async function placedOn(where: string): Promise<VolumeFixture> {
  const fixture = new VolumeFixture()
  for (const [Shelf, id] of fixture.grid.ids.entries()) fixture.grid.machines.get(id)!.labels = { Shelf }
  await fixture.simulation.run(5_000)
  await fixture.do(({ parts, volumes, reader, writer, member }) =>
    new Files({ ...parts, volumes, reader, writer }).make({ name: VOLUME, where }, member),
  )
  await fixture.write('/a', 3)
  return fixture
}

const setPolicy = (fixture: VolumeFixture, policy: Policy): Promise<unknown> =>
  fixture.do(({ parts, volumes, copies, member }) =>
    new VolumeMaintenance({ ...parts, volumes, copies }).setPolicy(VOLUME, policy, member),
  )

const shelvesOf = async (fixture: VolumeFixture): Promise<string[]> =>
  (await fixture.storesOf('/a')).map((stores) =>
    stores
      .map((id) => fixture.grid.ids.indexOf(id))
      .sort()
      .join(''),
  )

test('writes, growth and the catalog stay on matching machines, and follow a change', async () => {
  const fixture = await placedOn('Shelf < 2 // the cellar')
  const { grid, simulation } = fixture
  expect(await shelvesOf(fixture)).toEqual(['01', '01', '01'])
  await simulation.run(20_000)
  expect(grid.catalog!.volume).toMatchObject({ copiesCount: 2 })
  await expect(fixture.do(({ copies, volume }) => copies.add(volume, '/a', grid.ids[4]!))).rejects.toThrow(
    'may not be stored',
  )
  await setPolicy(fixture, { where: 'Shelf > 2' })
  await simulation.run(60_000)
  expect(await shelvesOf(fixture)).toEqual(['345', '345', '345'])
  expect(grid.underReplicated).toBeUndefined()
  const { signers } = await fixture.do(({ volume }) => volume.query('signers', { type: 'signers' }))
  expect(signers.toSorted()).toEqual(grid.ids.slice(3).sort())
  await setPolicy(fixture, { where: 'Shelf == 1', copiesCount: 1, quorumCount: 1 })
  await simulation.run(60_000)
  expect(await shelvesOf(fixture)).toEqual(['1', '1', '1'])
  expect(await setPolicy(fixture, { where: '' })).not.toHaveProperty('where')
})

test('refuses a placement that cannot work, and keeps the data if the last machine stops matching', async () => {
  const fixture = await placedOn('Shelf < 2')
  for (const [where, message] of [
    ['Shelf > 9', 'no machine that stores files matches'],
    ['Shelf < 2 || Shlef == 3', 'the attribute shlef, which no machine has'],
    ['Shelf == 4', '2 copies need as many machines'],
    ['random(2) == 1', 'time or chance'],
    ['true) || (true', 'expected'],
  ] as const)
    await expect(setPolicy(fixture, { where })).rejects.toThrow(message)
  for (const machine of fixture.grid.machines.values()) machine.labels = {}
  await fixture.simulation.run(70_000)
  expect(await shelvesOf(fixture)).toEqual(['01', '01', '01'])
  await expect(fixture.write('/b')).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
})
