import { execFileSync } from 'node:child_process'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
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
