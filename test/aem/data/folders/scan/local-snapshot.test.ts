import { appendFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { HashCache, LocalSnapshot, selectFiles } from '../../../../../aem/data/folders/scan/index.ts'
import { localFile } from '../../../../../aem/data/folders/scan/selection.ts'
import { sha256Of } from '../../../../../aem/data/folders/index.ts'
import { folderWith } from '../fixture.ts'

const CHUNK = { sha256: sha256Of('old'), bytes: 3 }
const CONTENT = { size: 3, chunks: [CHUNK.sha256] }

test('caches hashes only for files that were not just written, and until they change', () => {
  const [path, directory] = [join(folderWith({ a: 'old' }), 'a'), folderWith({})]
  const [file, cache] = [localFile('a', path, statSync(path)), new HashCache(directory, 'key')]
  cache.set(file, CONTENT, file.ctimeMs + 1)
  expect(cache.get(file, 'fixed')).toBeUndefined()
  cache.set(file, CONTENT, file.ctimeMs + 5_000)
  cache.save()
  expect(new HashCache(directory, 'key').get(file, 'fixed')).toEqual(CONTENT)
  expect(cache.get({ ...file, ctimeMs: file.ctimeMs + 1 }, 'fixed')).toBeUndefined()
  writeFileSync(join(directory, readdirSync(directory)[0]!), '[[')
  expect(new HashCache(directory, 'key').get(file, 'fixed')).toBeUndefined()
})

test('writes the cache of a large folder only if that is less work than hashing the edits again', () => {
  const [path, directory] = [join(folderWith({ a: 'old' }), 'a'), folderWith({})]
  const files = Array.from({ length: 5_000 }, (_, at) => ({ ...localFile('a', path, statSync(path)), file: `/${at}` }))
  const isSavedAfter = (editedCount: number, ctimeMs: number): boolean => {
    const cache = new HashCache(directory, 'key')
    for (const [at, file] of files.entries())
      if (at < editedCount) cache.set({ ...file, ctimeMs }, CONTENT, Infinity)
      else cache.get(file, 'fixed')
    cache.save()
    return new HashCache(directory, 'key').has({ ...files[0]!, ctimeMs }, 'fixed')
  }
  const saved = [isSavedAfter(files.length, files[0]!.ctimeMs), isSavedAfter(100, 1), isSavedAfter(130, 1)]
  expect(saved).toEqual([true, false, true])
})

test('still sends a file that grew after it was hashed, and notices one that was rewritten', async () => {
  const file = join(folderWith({ a: 'old' }), 'a')
  const [known, cache] = [localFile('a', file, statSync(file)), new HashCache(undefined, '')]
  cache.set(known, CONTENT, Infinity)
  const local = new LocalSnapshot(cache)
  await local.take(await selectFiles([{ name: 'a', file }]))
  appendFileSync(file, 'er')
  expect(String(local.read(CHUNK))).toBe('old')
  writeFileSync(file, 'new')
  expect(() => local.read(CHUNK)).toThrow('keeps changing')
  expect(cache.get(known, 'fixed')).toBeUndefined()
})

test('keeps the content of a busy file, and omits a file that has vanished', async () => {
  const root = folderWith({ a: 'old', b: 'temporary' })
  const selection = await selectFiles([{ name: '.', file: root }])
  rmSync(join(root, 'b'))
  const local = new LocalSnapshot(new HashCache(undefined, ''))
  expect(await local.take(selection)).toMatchObject({ files: 1, bytes: 3 })
  writeFileSync(join(root, 'a'), 'new')
  expect(String(local.read(CHUNK))).toBe('old')
})

test('does not take cached chunks of one kind for the other', () => {
  const [path, directory] = [join(folderWith({ a: '' }), 'a'), folderWith({})]
  const [file, cache] = [{ ...localFile('a', path, statSync(path)), size: 5e6 }, new HashCache(directory, 'key')]
  const fixed = { size: 5e6, chunks: [CHUNK.sha256, CHUNK.sha256] }
  cache.set(file, fixed, Infinity)
  expect(cache.get(file, 'content-defined')).toBeUndefined()
  cache.set(file, { ...fixed, sizes: [2e6, 3e6] }, Infinity)
  cache.save()
  expect(cache.get(file, 'fixed')).toBeUndefined()
  expect(new HashCache(directory, 'key').get(file, 'content-defined')?.sizes).toEqual([2e6, 3e6])
})
