import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { RoostError } from '../../../overlay/index.ts'
import { copyJournaledFiles, Journal } from '../../../xfs/mount/journal/index.ts'
import { frameOf } from '../../../xfs/mount/journal/frames.ts'
import { parseJournal } from '../../../xfs/mount/journal/records.ts'
import { DELEGATION_MS } from '../../../xfs/protocol/index.ts'
import { OWNER } from '../protocol/catalog/catalog-fixture.ts'
import { MemoryVolume, type MemoryMount } from './memory-mount.ts'

const TREE = { 'tree/a': 'one', 'tree/empty': '', 'tree/sub/b': 'two' }
const DAY_MS = 24 * 3_600_000

async function write(mount: MemoryMount, directory: number, name: string, text: string) {
  const file = await mount.open(name, directory)
  if (text) await file.write(0, text)
  await file.close()
  return file
}

const journalOf = ({ journals }: MemoryVolume): string => join(journals, readdirSync(journals)[0]!)

/** Writes `TREE` through a mount that dies on the way to the catalog, and returns what it leaves on disk. */
async function crash(moment: 'uploading' | 'sending' | 'awaiting the reply' = 'uploading') {
  const [volume, died] = [new MemoryVolume(), Promise.withResolvers<() => unknown>()]
  let isDead = false
  const mount = await volume.mount(OWNER, async (deliver, call) => {
    const hasFiles = call?.type === 'mount-batch' && call.changes.some((change) => 'contents' in change)
    if (!isDead && (moment === 'uploading' ? call : !hasFiles)) return deliver()
    if (!isDead && moment === 'awaiting the reply') deliver()
    isDead = true
    died.resolve(deliver)
    return new Promise(() => {})
  })
  const created = vi.spyOn(Journal, 'create')
  const tree = await mount.mkdir('tree')
  const journal: Journal = await created.mock.results[0]!.value
  created.mockRestore()
  await write(mount, tree, 'a', 'one')
  await write(mount, tree, 'empty', '')
  const sub = (await mount.call('mkdir', tree, { name: 'sub', mode: 0o755 })).readUInt32LE()
  await (await write(mount, sub, 'b', 'two')).call('setattr', { metadata: { mode: 0o400 } })
  await mount.call('setattr', sub, { metadata: { modifiedMs: 5 } })
  if (moment === 'uploading') await (await mount.open('unclosed', tree)).write(0, 'half')
  const deliverLate = await died.promise
  await journal.close()
  return { volume, path: journal.path, deliverLate }
}

const entryOf = ({ fixture }: MemoryVolume, path: string) =>
  fixture.query({ type: 'look', place: { path }, isLink: true })

test.for(['uploading', 'sending', 'awaiting the reply'] as const)(
  'closed files survive a mount that dies %s',
  async (moment) => {
    for (const delayMs of [0, 2 * DAY_MS]) {
      const { volume, path, deliverLate } = await crash(moment)
      expect(volume.texts()).toEqual(moment === 'awaiting the reply' ? TREE : {})
      if (delayMs > 0) volume.fixture.advance(delayMs)
      await volume.replay(path)
      deliverLate()
      expect(volume.texts()).toEqual(TREE)
      expect(entryOf(volume, 'tree/sub/b')).toMatchObject({ entry: { mode: 0o400 } })
      expect(entryOf(volume, 'tree/sub')).toMatchObject({ entry: { modifiedMs: 5 } })
      expect(existsSync(path)).toBe(false)
    }
  },
)

test('a replay does not bring back a file that was committed and then deleted', async () => {
  const { volume, path } = await crash('awaiting the reply')
  volume.fixture.advance(DELEGATION_MS)
  volume.fixture.execute({ type: 'remove', place: { path: 'tree/a' }, isDirectory: false })
  await volume.replay(path)
  expect(volume.texts()).toEqual({ ...TREE, 'tree/a': undefined })
})

test('a replay that is interrupted after each of its batches saves every file once', async () => {
  const { volume, path } = await crash()
  let attemptsCount = 0
  while (existsSync(path) && ++attemptsCount < 10)
    await volume
      .replay(path, async (deliver, call) => {
        const reply = deliver()
        if (call?.type === 'mount-batch' && call.changes.length > 0) throw new Error('killed')
        return reply
      })
      .catch(() => {})
  expect([attemptsCount, volume.texts()]).toEqual([4, TREE])
})

test('a file whose name has been taken gets another, which is listed', async () => {
  const { volume, path } = await crash()
  volume.fixture.advance(DELEGATION_MS)
  volume.put('tree/a', 'newer')
  await volume.replay(path)
  const [, name] = /^\/tree\/a -> \/(tree\/a\.recovered-\w+)\n$/.exec(readFileSync(`${path}.recovered`, 'utf8'))!
  expect(volume.texts()).toEqual({ ...TREE, 'tree/a': 'newer', [name!]: 'one' })
})

test('files whose directory has been deleted go to a private one', async () => {
  const { volume, path } = await crash()
  volume.fixture.advance(DELEGATION_MS)
  volume.fixture.execute({ type: 'remove', place: { path: 'tree' }, isDirectory: true })
  await volume.replay(path)
  const [shelter] = /recovered-\w+/.exec(readFileSync(`${path}.recovered`, 'utf8'))!
  expect(volume.texts()).toEqual({
    [`${shelter}/1-a`]: 'one',
    [`${shelter}/2-empty`]: '',
    [`${shelter}/3-sub/b`]: 'two',
  })
  expect(entryOf(volume, shelter)).toMatchObject({ entry: { mode: 0o700 } })
})

test('a file that does not fit stays in the journal until it does', async () => {
  const { volume, path } = await crash()
  volume.fixture.advance(DELEGATION_MS)
  volume.fixture.execute({ type: 'set-policy', quotaBytes: 4 })
  await expect(volume.replay(path)).rejects.toThrow('cannot save /tree/sub/b (EDQUOT)')
  expect(volume.texts()).toEqual({ ...TREE, 'tree/sub/b': undefined })
  await copyJournaledFiles(path, join(volume.stateDir, 'recovered'), 'full')
  expect(volume.recovered()).toMatchObject([{ volume: 'home', path: '/tree/sub/b', text: 'two' }])
  volume.fixture.execute({ type: 'set-policy', quotaBytes: 6 })
  await volume.replay(path)
  expect(volume.texts()).toEqual(TREE)
})

test('a running mount keeps its journal private and trimmed, and hands over a refused file', async () => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const [tree, path] = [await mount.mkdir('tree'), journalOf(volume)]
  await write(mount, tree, 'a', 'one')
  await volume.replay(path)
  await mount.call('fsyncdir', tree)
  expect([statSync(path).mode & 0o777, parseJournal(readFileSync(path)).records]).toEqual([0o600, []])
  volume.uploadError = new RoostError('ENOSPC', 'full')
  await write(mount, tree, 'b', 'two')
  await expect(mount.call('fsyncdir', tree)).rejects.toMatchObject({ code: 'ENOSPC' })
  volume.uploadError = undefined
  await expect.poll(() => volume.replay(path).then(() => existsSync(path)), { timeout: 10_000 }).toBe(false)
  await write(mount, tree, 'c', 'three')
  expect(volume.texts()).toEqual({ 'tree/a': 'one', 'tree/b': 'two', 'tree/c': 'three' })
})

test('close commits if no journal can be written', async () => {
  const volume = new MemoryVolume()
  rmSync(volume.journals, { recursive: true })
  const mount = await volume.mount()
  await write(mount, await mount.mkdir('tree'), 'a', 'one')
  expect(volume.texts()).toEqual({ 'tree/a': 'one' })
})

test('a journal that fills up loses no closed file, and later closes commit', async () => {
  const volume = new MemoryVolume()
  const mount = await volume.mount()
  const tree = await mount.mkdir('tree')
  await write(mount, tree, 'a', 'one')
  using _ = vi.spyOn(Journal.prototype, 'append').mockImplementation(() => {
    throw new RoostError('DISK_FULL', 'full')
  })
  await write(mount, tree, 'empty', '')
  expect(volume.texts()).toEqual({ 'tree/a': 'one', 'tree/empty': '' })
  await write(mount, tree, 'b', 'two')
  expect(volume.texts()).toEqual({ 'tree/a': 'one', 'tree/empty': '', 'tree/b': 'two' })
  expect((await mount.fileSystem.stop()).lostCount).toBe(0)
  expect(readdirSync(volume.journals)).toEqual([])
})

test('a replay that cannot write to its journal keeps it, and a retry saves every file once', async () => {
  for (const step of ['noteSending', 'noteOutcomes'] as const) {
    const { volume, path } = await crash()
    using _ = vi.spyOn(Journal.prototype, step).mockRejectedValueOnce(new RoostError('DISK_FULL', 'full'))
    await expect(volume.replay(path)).rejects.toMatchObject({ code: 'DISK_FULL' })
    await volume.replay(path)
    expect([volume.texts(), readdirSync(volume.journals)]).toEqual([TREE, []])
  }
})

test('a torn tail is ignored, and any other damage is noticed and set aside', async () => {
  const { volume, path } = await crash()
  const bytes = readFileSync(path)
  for (let at = 0; at < bytes.length; at++) {
    for (const length of [at, bytes.length])
      expect(parseJournal(Buffer.concat([bytes.subarray(0, at)], length)).isDamaged).toBe(false)
    expect(parseJournal(Buffer.from(bytes.with(at, bytes[at]! ^ 16))).isDamaged, `byte ${at}`).toBe(true)
  }
  bytes.write('T', bytes.indexOf('two'))
  writeFileSync(path, bytes)
  await volume.replay(path)
  expect(volume.texts()).toEqual({ ...TREE, 'tree/sub/b': undefined })
  expect(readFileSync(`${path}.damaged`)).toEqual(bytes)
})

test('a journal of a newer version is left as it is', async () => {
  const volume = new MemoryVolume()
  const [path, bytes] = [
    join(volume.journals, 'new'),
    Buffer.concat([frameOf({ version: 2 } as never), Buffer.from('?')]),
  ]
  writeFileSync(path, bytes)
  await expect(volume.replay(path)).rejects.toThrow('a newer roost wrote it')
  expect(readFileSync(path)).toEqual(bytes)
})
