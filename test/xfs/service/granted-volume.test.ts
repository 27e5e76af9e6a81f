import { expect, test } from 'vitest'
import type { BorrowedVolume } from '../../../overlay/contract/index.ts'
import type { CatalogQuery } from '../../../xfs/protocol/index.ts'
import { gridFiles, type BorrowingDependencies } from '../../../xfs/service/granted-volume.ts'
import { KeptCatalog, MIB, OTHER, OWNER, STORE } from '../protocol/catalog/catalog-fixture.ts'

/** The file service for other plugins, backed by a real catalog. */

const loan = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }

function borrowed(kept: KeptCatalog, member = OWNER): BorrowedVolume {
  const volume = { ask: async (_type: string, query: CatalogQuery) => kept.ask(query) }
  const parts = { host: { runtime: { wallMs: 0 } }, volumes: { of: () => volume } }
  return gridFiles(parts as unknown as BorrowingDependencies).borrow(member, loan)
}

async function namesBelow(volume: BorrowedVolume, path: string): Promise<string[]> {
  const names: string[] = []
  for await (const { name, isDirectory } of volume.below(path)) names.push(`${name}${isDirectory ? '/' : ''}`)
  return names
}

test('lists a tree with each directory before its contents, and omits links that do not resolve to files', async () => {
  const kept = new KeptCatalog()
  for (const path of ['/d', '/d/more']) kept.tell({ type: 'make-directory', place: { path }, mode: 0o700 })
  for (let count = 0; count < 150; count++) kept.write(`/d/more/${String(count).padStart(3, '0')}`, 1)
  for (const [name, target] of Object.entries({ a: 'more/007', b: '/nowhere', c: '/d' }))
    kept.tell({ type: 'make-link', place: { path: `/d/${name}` }, target })
  const names = await namesBelow(borrowed(kept), '/d')
  expect(names.slice(0, 3)).toEqual(['a', 'more/', 'more/000'])
  expect(names).toHaveLength(152)
  expect(await namesBelow(borrowed(kept), '/d/a')).toEqual([''])
  await expect(namesBelow(borrowed(kept, OTHER), '/d/more')).rejects.toMatchObject({ code: 'EACCES' })
})

test('reports the stores of a file, or of the largest file in a directory', async () => {
  const kept = new KeptCatalog()
  kept.tell({ type: 'make-directory', place: { path: '/d' }, mode: 0o700 })
  kept.write('/d/small', 5)
  kept.write('/d/large', 2 * MIB)
  expect(await borrowed(kept).storesOf('/d/small')).toEqual(new Map([[STORE, 5]]))
  expect(await borrowed(kept).storesOf('/d')).toEqual(new Map([[STORE, 2 * MIB]]))
})
