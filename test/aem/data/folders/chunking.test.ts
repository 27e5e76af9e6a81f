import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { cutChunks, type Chunking } from '../../../../aem/data/folders/index.ts'
import { WorkingCopy } from '../../../../aem/execution/folders/working-copy.ts'
import { readDescription } from '../../../../aem/protocol/jobspec/index.ts'
import { folderWith, noise, openStore, upload } from './fixture.ts'

const MIB = 1024 ** 2
const DATA = noise(2 * MIB)

function sizesOf(data: Buffer, chunking: Chunking, readBytes = data.length): number[] {
  const chunks = cutChunks(data.length, chunking, (into, at) => data.copy(into, 0, at, at + readBytes))
  return Array.from(chunks, ({ length }) => length)
}

test('boundaries never change, and do not depend on how a file is read', () => {
  expect(sizesOf(DATA, 'content-defined').join(' ')).toMatchInlineSnapshot(
    `"310206 366936 289728 214118 210010 214475 260161 197365 34153"`,
  )
  expect(sizesOf(DATA, 'content-defined', 99_999)).toEqual(sizesOf(DATA, 'content-defined'))
  expect(sizesOf(DATA.subarray(0, MIB), 'content-defined')).toEqual([MIB])
  expect(sizesOf(Buffer.alloc(9 * MIB), 'fixed')).toEqual([4 * MIB, 4 * MIB, MIB])
})

test('an insertion costs one chunk, and the copy keeps its holes', async () => {
  const [store, sandbox] = [openStore(), folderWith({})]
  const sparse = Buffer.concat([DATA, Buffer.alloc(3 * MIB)])
  const edited = Buffer.concat([Buffer.from('id\n'), sparse])
  await upload(store, folderWith({ a: sparse }), 'owner', 'content-defined')
  const name = await upload(store, folderWith({ a: edited }), 'owner', 'content-defined')
  expect(name.sentBytes).toBe(sizesOf(DATA, 'content-defined')[0]! + 3)
  await WorkingCopy.checkOut(sandbox, await store.manifest(name), { read: (chunk) => store.read(name, chunk) })
  expect(readFileSync(join(sandbox, 'a')).equals(edited)).toBe(true)
  expect(512 * statSync(join(sandbox, 'a')).blocks).toBeLessThan(4 * MIB)
})

test('a snapshot may have a manifest of version 2, but of no later one', () => {
  const readWith = (version: number): unknown =>
    readDescription({ run: 'true', stage: { snapshot: { sha256: 'a'.repeat(64), files: 1, bytes: 1, version } } }).stage
      .snapshot
  expect(readWith(2)).toMatchObject({ version: 2 })
  expect(() => readWith(3)).toThrow('version')
})
