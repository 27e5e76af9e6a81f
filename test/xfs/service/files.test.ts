import { expect, onTestFinished, test, vi } from 'vitest'
import { VOLUME } from '../../../sim/files/index.ts'
import { Catalog } from '../../../xfs/protocol/catalog/index.ts'
import { Files } from '../../../xfs/service/files.ts'
import { VolumeFixture } from '../protocol/data/volume-fixture.ts'

/** Makes catalogs reject a query type, as older versions do. */
function forgetQuestion(type: string): void {
  const { read } = Catalog.prototype
  const spy = vi.spyOn(Catalog.prototype, 'read').mockImplementation(function (this: Catalog, query, peer) {
    return read.call(this, query.type === type ? this.query({ ...query, type: 'unknown' }, 'query') : query, peer)
  })
  onTestFinished(() => spy.mockRestore())
}

test('falls back to a full listing if an older catalog does not support the names query', async () => {
  const fixture = await VolumeFixture.begin()
  for (const name of ['c', 'a', 'b']) await fixture.write(`/${name}`, 0)
  const namesIn = (path: string, after: string): Promise<unknown> =>
    fixture.do(({ parts, volumes, reader, writer, member }) =>
      new Files({ ...parts, volumes, reader, writer }).names(VOLUME, path, { member, after }),
    )
  forgetQuestion('names')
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
