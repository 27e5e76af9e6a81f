import { writeFileSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Flusher } from '../../../lib/common/disk/index.ts'
import { temporaryDirectory } from '../../aem/execution/fixture.ts'

/** Creates three files, and counts the syncs of single files. */
async function setUp() {
  const root = temporaryDirectory()
  const paths = ['a', 'b', 'c'].map((name) => join(root, name)) as [string, string, string]
  for (const path of paths) writeFileSync(path, 'data')
  await using handle = await open(root)
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync')
  onTestFinished(() => sync.mockRestore())
  return { paths, sync }
}

test('concurrent requests flush a path once, and only the one that names a failing path fails', async () => {
  const { paths, sync } = await setUp()
  const [[one, other], flusher] = [paths, new Flusher()]
  const requests = [
    [one, `${one}-missing`],
    [`${one}/not-a-directory`, one, other],
  ]
  const outcomes = await Promise.allSettled(requests.map((request) => flusher.flush(request)))
  expect(outcomes).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'ENOTDIR' } }])
  expect(sync).toHaveBeenCalledTimes(2)
})

test.runIf(process.platform === 'linux')('requests that together have many paths flush the file system', async () => {
  const [{ paths, sync }, flusher] = [await setUp(), new Flusher(2)]
  await Promise.all(paths.map((path) => flusher.flush([path])))
  expect(sync).not.toHaveBeenCalled()
})
