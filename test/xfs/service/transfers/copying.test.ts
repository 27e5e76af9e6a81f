import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, fstatSync, readdirSync, statSync } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { copy, type CopyOptions } from '../../../../xfs/service/transfers/copying.ts'
import { DiskSite } from '../../../../xfs/service/transfers/sites/index.ts'
import { temporaryDirectory } from '../../../node/data/temporary.ts'
import { readTree } from '../../conflicting-trees.ts'

const progress = { size() {}, bytes() {}, file() {}, skip() {} }

function prepare(script: string): string {
  const cwd = temporaryDirectory()
  execFileSync('sh', ['-ec', script], { cwd })
  return cwd
}

/** Moves the directory `from` to `to`. */
function move(home: string, options: Partial<CopyOptions> = {}): Promise<void> {
  const end = (name: string) => ({ site: new DiskSite(), path: join(home, name), displayName: name })
  return copy(end('from'), end('to'), {
    isRecursive: true,
    isMove: true,
    isForced: false,
    isNameDerived: true,
    temporaryPath: join(home, '.part'),
    progress,
    signal: new AbortController().signal,
    ...options,
  })
}

test('a move keeps modes, times and both kinds of link', async () => {
  const home = prepare(`mkdir -p from/d; cd from; printf x >a; ln a d/b; ln a z; ln -s a link
    chmod 440 a; chmod 770 d; touch -t 200101010000 a d .`)
  const metadataIn = (top: string): number[][] =>
    ['', 'a', 'd', 'd/b'].map((name) => statSync(join(home, top, name))).map((at) => [at.mode, at.mtimeMs, at.nlink])
  const before = metadataIn('from')
  await move(home)
  expect(readTree(home)).toEqual({ to: { a: 'x', d: { b: 'x' }, link: '-> a', z: 'x' } })
  expect(metadataIn('to')).toEqual(before)
})

test('a move continues after failed entries, names them, and keeps only them', async () => {
  const home = prepare('mkdir -p from/a/b from/z to/a/b/one/old to/two/old; touch from/a/b/one from/two from/z/fine')
  await expect(move(home)).rejects.toMatchObject({
    code: 'ENOTEMPTY',
    message: expect.stringMatching(/^2 entries failed(?=.*to\/a\/b\/one)(?=.*to\/two)/),
  })
  expect(readTree(join(home, 'from'))).toEqual({ a: { b: { one: '' } }, two: '' })
  await move(home, { isForced: true })
  expect(readTree(home)).toEqual({ to: { a: { b: { one: '' } }, two: '', z: { fine: '' } } })
})

test('a move keeps a source that is written to while it is copied, under all its names', async () => {
  const home = prepare('mkdir from; printf first >from/log; ln from/log from/other')
  const bytes = vi.fn().mockImplementationOnce(() => appendFileSync(join(home, 'from/log'), ' second'))
  await expect(move(home, { progress: { ...progress, bytes } })).rejects.toMatchObject({
    code: 'ESTALE',
    message: expect.stringContaining('from/log changed while it was copied'),
    hint: expect.stringContaining('roost fs mv -T '),
  })
  expect(readTree(join(home, 'from'))).toEqual({ log: 'first second', other: 'first second' })
})

test('a copy moves aside the journal of a database that it replaces, and reports that', async () => {
  const home = prepare(
    'mkdir from to; printf new | tee from/a from/b from/b-wal; printf old | tee to/a to/a-wal to/b to/b-wal',
  )
  await expect(move(home, { isMove: false })).rejects.toThrow(/kept .*a-wal as /)
  expect(readTree(join(home, 'to'))).toEqual({ a: 'new', 'a-wal.replaced': 'old', b: 'new', 'b-wal': 'new' })
})

test('a cancelled move stops, and loses no file', async () => {
  const home = prepare('mkdir from; touch from/a from/b from/c')
  const ending = new AbortController()
  const moving = move(home, { signal: ending.signal, progress: { ...progress, file: () => ending.abort() } })
  await expect(moving).rejects.toThrow('aborted')
  const places = ['a', 'b', 'c'].flatMap((name) => ['from', 'to'].filter((top) => existsSync(join(home, top, name))))
  expect(places.toSorted()).toEqual(['from', 'from', 'to'])
})

test('a move deletes no source before the name of its copy is synced', async () => {
  const home = prepare('mkdir from; touch from/file; ln from/file from/hard; ln -s file from/link')
  await using handle = await open(home)
  let synced: string[] = []
  using _sync = vi.spyOn(Object.getPrototypeOf(handle), 'sync').mockImplementation(async function (this: unknown) {
    if (fstatSync((this as FileHandle).fd).ino === statSync(join(home, 'to')).ino)
      synced = readdirSync(join(home, 'to'))
  })
  const { remove } = DiskSite.prototype
  using _remove = vi.spyOn(DiskSite.prototype, 'remove').mockImplementation((path, type) => {
    if (type !== 'directory') expect(synced).toContain(basename(path))
    return remove(path, type)
  })
  await move(home)
  expect(readTree(home)).toEqual({ to: { file: '', hard: '', link: '-> file' } })
})

test('a move that cannot replace an entry keeps both sides, and leaves no temporary file', async () => {
  const home = prepare('mkdir from to; printf new >from/a; ln -s old to/a')
  using _ = vi.spyOn(DiskSite.prototype, 'rename').mockRejectedValueOnce(new RoostError('DISK_FULL', 'full'))
  await expect(move(home)).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(readTree(home)).toEqual({ from: { a: 'new' }, to: { a: '-> old' } })
  await move(home)
  expect(readTree(home)).toEqual({ to: { a: 'new' } })
})

test('a move keeps a directory that it cannot create at the destination, and those above it', async () => {
  const home = prepare('mkdir -p from/a/b to/a; touch from/a/b/kept from/z')
  using _ = vi.spyOn(DiskSite.prototype, 'makeDirectory').mockRejectedValueOnce(new RoostError('EACCES', 'denied'))
  await expect(move(home)).rejects.toMatchObject({ code: 'EACCES', data: { paths: [join(home, 'from/a/b')] } })
  expect(readTree(home)).toEqual({ from: { a: { b: { kept: '' } } }, to: { a: {}, z: '' } })
  await move(home)
  expect(readTree(home)).toEqual({ to: { a: { b: { kept: '' } }, z: '' } })
})

test('a move to a disk without hard links keeps every name as a file, and reports that', async () => {
  const home = prepare('mkdir from; printf x >from/a; ln from/a from/b')
  using _ = vi.spyOn(DiskSite.prototype, 'makeHardLink').mockRejectedValue(new RoostError('EPERM', 'not permitted'))
  await expect(move(home)).rejects.toThrow('is a separate file')
  expect(readTree(home)).toEqual({ to: { a: 'x', b: 'x' } })
})

test('a forced move keeps its source if the directory in its way cannot be emptied', async () => {
  const home = prepare('mkdir -p from to/a; printf new >from/a; printf old >to/a/stuck')
  using _ = vi.spyOn(DiskSite.prototype, 'remove').mockRejectedValueOnce(new RoostError('EBUSY', 'in use'))
  await expect(move(home, { isForced: true })).rejects.toThrow(/in use.*cannot replace directory/)
  expect(readTree(home)).toEqual({ from: { a: 'new' }, to: { a: { stuck: 'old' } } })
  await move(home, { isForced: true })
  expect(readTree(home)).toEqual({ to: { a: 'new' } })
})

test('a copy fails if a stale journal cannot be moved aside, and a retry moves it', async () => {
  const home = prepare('mkdir from to; printf new >from/a; printf old | tee to/a to/a-wal')
  using _ = vi.spyOn(DiskSite.prototype, 'rename').mockRejectedValueOnce(new RoostError('EPERM', 'not permitted'))
  await expect(move(home, { isMove: false })).rejects.toMatchObject({ data: { paths: [join(home, 'to/a-wal')] } })
  await expect(move(home, { isMove: false })).rejects.toThrow(/kept .*a-wal as /)
  expect(readTree(join(home, 'to'))).toEqual({ a: 'new', 'a-wal.replaced': 'old' })
})
