import { expect, test } from 'vitest'
import type { BorrowedVolume } from '../../../overlay/contract/index.ts'
import type { CatalogQuery } from '../../../xfs/protocol/index.ts'
import { gridFiles, type GrantedVolumeDependencies } from '../../../xfs/service/granted-volume.ts'
import { CatalogFixture, MIB, OTHER, OWNER, STORE } from '../protocol/catalog/catalog-fixture.ts'

/** The file service for other plugins, backed by a real catalog. */

const grant = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }

function openGranted(fixture: CatalogFixture, member = OWNER): BorrowedVolume {
  const volume = {
    query: async (_type: string, query: CatalogQuery) => fixture.query(query),
    clientFor: () => volume,
    withRecall: (_by: string, send: () => unknown) => send(),
  }
  const parts = { host: { runtime: { wallMs: 0 } }, volumes: { of: () => volume } }
  return gridFiles(parts as unknown as GrantedVolumeDependencies).borrow(member, grant)
}

async function namesBelow(volume: BorrowedVolume, path: string): Promise<string[]> {
  const names: string[] = []
  for await (const { name, isDirectory } of volume.below(path)) names.push(`${name}${isDirectory ? '/' : ''}`)
  return names
}

test('lists a tree with each directory before its contents, and omits links that do not resolve to files', async () => {
  const fixture = new CatalogFixture()
  for (const path of ['/d', '/d/more']) fixture.execute({ type: 'make-directory', place: { path }, mode: 0o700 })
  for (let count = 0; count < 150; count++) fixture.write(`/d/more/${String(count).padStart(3, '0')}`, 1)
  for (const [name, target] of Object.entries({ a: 'more/007', b: '/nowhere', c: '/d' }))
    fixture.execute({ type: 'make-link', place: { path: `/d/${name}` }, target })
  const names = await namesBelow(openGranted(fixture), '/d')
  expect(names.slice(0, 3)).toEqual(['a', 'more/', 'more/000'])
  expect(names).toHaveLength(152)
  expect(await namesBelow(openGranted(fixture), '/d/a')).toEqual([''])
  await expect(namesBelow(openGranted(fixture, OTHER), '/d/more')).rejects.toMatchObject({ code: 'EACCES' })
})

test('reports the stores of a file, or of the largest file in a directory', async () => {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'make-directory', place: { path: '/d' }, mode: 0o700 })
  fixture.write('/d/small', 5)
  fixture.write('/d/large', 2 * MIB)
  expect(await openGranted(fixture).storesOf('/d/small')).toEqual(new Map([[STORE, 5]]))
  expect(await openGranted(fixture).storesOf('/d')).toEqual(new Map([[STORE, 2 * MIB]]))
})
