import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { objectHash, openStore, type ObjectStore } from '../../../xfs/store/index.ts'

const DATA = Buffer.alloc(902_000, 'a line of a log\n')
const VERSIONS = Array.from({ length: 21 }, (_, count) => {
  const bytes = DATA.subarray(0, 900_000 + 100 * count)
  return { name: { volume: 'home', hash: objectHash(bytes) }, bytes }
})
/** The blocks of the pack, and one for its log. */
const USED_BYTES = 222 * 4_096
let directory: string
let store: ObjectStore

const open = (): Promise<ObjectStore> => openStore({ directory, capacityBytes: 1_000_000 })

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'roost-appends-'))
  store = await open()
  for (const [at, { name, bytes }] of VERSIONS.entries())
    await store.put(name, bytes, { base: VERSIONS[at - 1]?.name.hash })
})
afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

test.each([
  ['oldest', VERSIONS],
  ['newest', VERSIONS.toReversed()],
])('appends share their bytes, survive the loss of the index, and can be deleted %s first', async (_, versions) => {
  expect(store.usage.usedBytes).toBe(USED_BYTES)
  await store.close()
  rmSync(join(directory, 'index'), { recursive: true })
  store = await open()
  for (const { name, bytes } of versions) {
    await store.compact!()
    expect([store.usage.usedBytes, bytes.equals(await store.get(name))]).toEqual([USED_BYTES, true])
    await store.delete(name)
  }
  expect([store.usage.usedBytes, globSync(join(directory, '{appends,packs/*}/*'))]).toEqual([0, []])
})

test('quarantines shared bytes once', async () => {
  const [pack] = globSync(join(directory, 'packs/*/*'))
  writeFileSync(pack!, readFileSync(pack!).fill(0, 500, 501))
  for (const { name } of VERSIONS) await expect(store.get(name)).rejects.toMatchObject({ code: 'OBJECT_CORRUPT' })
  expect(globSync(join(directory, 'damaged/*'))).toHaveLength(1)
})
