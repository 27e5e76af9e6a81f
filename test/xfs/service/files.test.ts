import { expect, test } from 'vitest'
import { VOLUME } from '../../../sim/files/index.ts'
import { Files } from '../../../xfs/service/files.ts'
import { VolumeFixture } from '../protocol/data/volume-fixture.ts'

test('lists the names in a directory, from any of them on', async () => {
  const fixture = await VolumeFixture.begin()
  for (const name of ['c', 'a', 'b']) await fixture.write(`/${name}`, 0)
  const namesIn = (path: string, after: string): Promise<unknown> =>
    fixture.do(({ parts, volumes, reader, writer, member }) =>
      new Files({ ...parts, volumes, reader, writer }).names(VOLUME, path, { member, after }),
    )
  expect(await namesIn('/', '')).toEqual({ names: ['a', 'b', 'c'], isWhole: true })
  expect(await namesIn('/', 'a')).toEqual({ names: ['b', 'c'], isWhole: true })
  await expect(namesIn('/a', '')).rejects.toMatchObject({ code: 'ENOTDIR' })
})

test("a new volume's default number of copies counts the stores that have appeared since the last search", async () => {
  const fixture = new VolumeFixture()
  const { grid, simulation } = fixture
  const later = grid.ids.slice(1)
  for (const id of later) grid.crash(id)
  await simulation.run(5_000)
  expect(await fixture.do(({ parts }) => parts.stores.offers())).toHaveLength(1)
  for (const id of later) grid.restart(id)
  await simulation.run(60_000)
  const made = await fixture.do(({ parts, volumes, reader, writer, member }) =>
    new Files({ ...parts, volumes, reader, writer }).make({ name: VOLUME }, member),
  )
  expect(made).toMatchObject({ copiesCount: 3, quorumCount: 2 })
})
