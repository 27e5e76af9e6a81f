import fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { ChangeLog } from '../../../../xfs/protocol/catalog/history/index.ts'
import type { ReplyOf } from '../../../../xfs/protocol/index.ts'
import { SEED, sweep } from '../../../support/seed.ts'
import { CatalogFixture, foundIn, MIB, OTHER, STORE } from './catalog-fixture.ts'

const note = { tag: 'tag' }
const failure = (code: string): Error => expect.objectContaining({ code })
const byBytes = (one: string, other: string): number => Buffer.compare(Buffer.from(one), Buffer.from(other))

function dataOf(sizeBytes: number, digit = 0) {
  const extents = Array.from({ length: Math.ceil(sizeBytes / MIB) }, (_, at) => ({
    hash: String(digit).repeat(64),
    bytes: Math.min(MIB, sizeBytes - at * MIB),
    stores: [0],
  }))
  return { type: 'data', stores: [STORE], extents } as const
}

class BucketFixture extends CatalogFixture {
  put(key: string, sizeBytes = 0, more = {}): void {
    this.execute({ type: 'put-key', key, sizeBytes, source: dataOf(sizeBytes), note, ...more })
  }

  open(key: string): ReplyOf<'file'> {
    return this.query({ type: 'open-key', key }) as ReplyOf<'file'>
  }

  list({ after: first = '', ...options }: Record<string, any> = {}): string[] {
    const keys: string[] = []
    for (let after = first; after !== undefined;) {
      const page = this.query({
        type: 'keys',
        prefix: '',
        delimiter: '',
        count: 1_000,
        ...options,
        after,
      }) as ReplyOf<'keys'>
      keys.push(...page.keys.map(({ key, file }) => (file ? key : `${key}*`)))
      after = page.next
    }
    return keys
  }

  /** Starts an upload to `big`, with parts of these sizes. */
  upload(...sizes: number[]): { key: string; upload: number } {
    const key = 'big'
    const { upload } = this.execute({ type: 'start-multipart', key, details: '' }) as ReplyOf<'multipart'>
    for (const [at, sizeBytes] of sizes.entries())
      this.execute({
        type: 'put-part',
        key,
        upload,
        number: at + 1,
        sizeBytes,
        data: dataOf(sizeBytes, at + 1),
        tag: '',
      })
    return { key, upload }
  }

  complete(upload: { key: string; upload: number }, sizeBytes: number, chosen: number): void {
    const { version } = this.query({ type: 'parts', ...upload, after: 0 }) as ReplyOf<'parts'>
    this.put(upload.key, sizeBytes, { ...upload, source: { type: 'parts', version, chosen: Uint8Array.of(chosen) } })
  }
}

test('a copy out of a snapshot brings back the ETag and metadata', () => {
  const bucket = new BucketFixture()
  bucket.put('a', 1)
  bucket.execute({ type: 'make-snapshot', name: 's' })
  bucket.put('a', 2, { note: { tag: 'later' } })
  bucket.execute({ type: 'copy', from: { path: '/.snap/s/a' }, to: { path: '/a' } })
  expect(bucket.open('a')).toMatchObject({ entry: { sizeBytes: 1 }, note })
})

test('puts, deletes and paged listings agree with a flat set of keys sorted by their bytes', () => {
  const text = (maxLength: number) => fc.string({ unit: fc.constantFrom(...'aaa///-!0\uff21\uffff😀😁'), maxLength })
  const listing = fc.record({
    prefix: text(2),
    delimiter: fc.oneof(fc.constantFrom('', '/'), text(2)),
    after: fc.oneof(fc.constant(''), text(4)),
    count: fc.integer({ min: 1, max: 4 }),
  })
  const changes = fc.array(fc.tuple(text(6), fc.nat(200)), { minLength: 60 })
  const agrees = fc.property(changes, fc.array(listing, { minLength: 10 }), (steps, listings) => {
    const [bucket, model] = [new BucketFixture(), new Set<string>()]
    for (const [key, deletedAt] of steps) {
      if (/^$|^\/|\/\//.test(key)) continue
      if ([...model].some((other) => other.startsWith(`${key}/`) || key.startsWith(`${other}/`)))
        expect(() => bucket.put(key)).toThrow(/a directory/)
      else {
        bucket.put(key)
        model.add(key)
      }
      const deleted = [...model][deletedAt] ?? key.slice(0, -2).toWellFormed()
      bucket.execute({ type: 'delete-key', key: deleted })
      model.delete(deleted)
    }
    for (const options of listings) {
      const { prefix, delimiter, after } = options
      const expected = [...model]
        .filter((key) => key.startsWith(prefix))
        .sort(byBytes)
        .flatMap((key) => {
          const at = delimiter ? key.indexOf(delimiter, prefix.length) : -1
          const shown = at < 0 ? key : key.slice(0, at + delimiter.length)
          return byBytes(shown, after) > 0 ? shown + (at < 0 ? '' : '*') : []
        })
      expect(bucket.list(options)).toEqual([...new Set(expected)])
    }
    for (const key of model) bucket.execute({ type: 'delete-key', key })
    expect(bucket.catalog.rows.inodes.size).toBe(1)
  })
  fc.assert(agrees, { seed: SEED, numRuns: sweep(100, 2_000) })
}, 600_000)

test('a refused put leaves no directories behind', () => {
  const bucket = new BucketFixture({ quotaBytes: 5 })
  expect(() => bucket.put('a/b/c', 6)).toThrow(failure('EDQUOT'))
  expect(() => bucket.put('a/b/c', 1, { ifVersion: 7 })).toThrow(failure('ESTALE'))
  expect(() => bucket.put('a/b/c', 1, { by: OTHER })).toThrow(failure('EACCES'))
  expect(() => bucket.put('.snap/b')).toThrow(failure('EROFS'))
  for (const key of ['a//b', '/a', 'a/../b', 'a/.', 'a/\0', 'a/'])
    expect(() => bucket.put(key, 1)).toThrow(failure('EINVAL'))
  expect(foundIn(bucket, 'true')).toEqual([])
})

test('a delete keeps directories that were made or changed outside S3', () => {
  const bucket = new BucketFixture()
  bucket.execute({ type: 'make-directory', place: { path: '/made' }, mode: 0o755 })
  const keys = ['made/a/b', 'private/c', 'other/d']
  for (const key of keys) bucket.put(key)
  bucket.execute({ type: 'set', place: { path: '/private' }, mode: 0o700 })
  for (const key of keys) bucket.execute({ type: 'delete-key', key })
  expect(bucket.list()).toEqual(['made/', 'private/'])
})

test('every other way to change a file drops its note', () => {
  const bucket = new BucketFixture()
  const place = { path: '/a' }
  bucket.write('/b', 3)
  for (const change of [
    () => bucket.write('/a', 3),
    () => bucket.execute({ type: 'set', place, sizeBytes: 1 }),
    () => bucket.execute({ type: 'copy', from: { path: '/b' }, to: place }),
    () =>
      bucket.execute({
        ...dataOf(3),
        type: 'amend',
        place,
        keptBytes: 3,
        sizeBytes: 3,
        pieces: [0],
        ifVersion: bucket.open('a').entry.version,
      }),
  ]) {
    bucket.put('a', 3)
    expect(bucket.open('a').note).toEqual(note)
    change()
    expect(bucket.open('a').note).toBeUndefined()
  }
})

test('links to files are keys, and a put replaces them without changing the file', () => {
  const bucket = new BucketFixture()
  bucket.put('file', 3)
  bucket.execute({ type: 'link', from: { path: '/file' }, to: { path: '/hard' } })
  for (const [path, target] of Object.entries({ soft: 'file', loop: '.', dangling: 'nowhere' }))
    bucket.execute({ type: 'make-link', place: { path }, target })
  expect(bucket.list({ count: 1 })).toEqual(['file', 'hard', 'soft'])
  for (const key of ['hard', 'soft']) bucket.put(key, 5)
  expect(bucket.list().map((key) => bucket.open(key).entry.sizeBytes)).toEqual([3, 5, 5])
})

test('neither lists nor deletes below a link to a directory', () => {
  const bucket = new BucketFixture()
  for (const key of ['raw/d', 'raw/sub/e', 'raw/sub/']) bucket.put(key)
  bucket.execute({ type: 'make-link', place: { path: '/in' }, target: 'raw' })
  const keys = bucket.list()
  for (const key of ['in/', 'in/d', 'in/sub/', 'in/sub/e']) {
    expect(() => bucket.list({ prefix: key })).toThrow(failure('ENOTDIR'))
    expect(() => bucket.execute({ type: 'delete-key', key })).toThrow(failure('ENOTDIR'))
  }
  expect(bucket.open('in/d').entry.inode).toBe(bucket.open('raw/d').entry.inode)
  bucket.execute({ type: 'delete-key', key: 'in' })
  expect([bucket.list(), bucket.list({ prefix: 'in/' })]).toEqual([keys, []])
})

test("a key's time advances if a rename or a link gives it other contents, and not with its neighbours", () => {
  const bucket = new BucketFixture()
  const rename = (from: string, to: string) =>
    bucket.execute({ type: 'rename', from: { path: from }, to: { path: to } })
  const link = (path: string, target: string) => bucket.execute({ type: 'make-link', place: { path }, target })
  const timeOf = (key: string): number => {
    const { changedMs } = bucket.open(key).entry
    for (const prefix of ['', key]) {
      const { keys } = bucket.query({ type: 'keys', prefix, delimiter: '', after: '', count: 99 }) as ReplyOf<'keys'>
      expect(keys.find((one) => one.key === key)?.file?.changedMs).toBe(changedMs)
    }
    return changedMs
  }
  for (const key of ['other', 'new/sub/f', 'cur/sub/f']) bucket.put(key, 3)
  link('/soft', 'cur/sub/f')
  const [before, other] = [timeOf('soft'), timeOf('other')]
  rename('/cur', '/old')
  rename('/new', '/cur')
  const after = timeOf('cur/sub/f')
  expect(after).toBeGreaterThan(before)
  for (const key of ['g', 'cur/g', 'cur/sub/g']) bucket.put(key, 3)
  expect(['cur/sub/f', 'soft', 'other'].map(timeOf)).toEqual([after, after, other])
  link('/next', 'other')
  rename('/next', '/soft')
  expect(timeOf('soft')).toBeGreaterThan(after)
})

test("a key's time ignores changes of metadata", () => {
  const bucket = new BucketFixture()
  const place = { path: '/d/f' }
  const timeOf = (key = 'd/f'): number => {
    const { keys } = bucket.query({ type: 'keys', prefix: key, delimiter: '', after: '', count: 1 }) as ReplyOf<'keys'>
    expect(bucket.open(key).entry.changedMs).toBe(keys[0]?.file?.changedMs)
    return bucket.open(key).entry.changedMs
  }
  const advances = (command: Parameters<BucketFixture['execute']>[0]): boolean => {
    const before = timeOf()
    bucket.execute(command)
    return timeOf() > before
  }
  for (const key of ['other', 'linked', 'next/f', 'd/f']) bucket.put(key, 3)
  bucket.execute({ type: 'link', from: place, to: { path: '/backup' } })
  for (const command of [
    { type: 'set', place, mode: 0o644 },
    { type: 'set', place, modifiedMs: 1 },
    { type: 'set-attributes', place, given: { a: new Uint8Array(1) }, gone: [] },
    { type: 'set-access', place: { path: '/d' }, changes: [{ of: 'group', isDefault: false, rights: 5 }] },
    { type: 'remove', place: { path: '/backup' }, isDirectory: false },
  ] as const)
    expect([command, advances(command)]).toEqual([command, false])
  for (const command of [
    { type: 'put-key', key: 'd/f', sizeBytes: 3, source: dataOf(3, 1), note, modifiedMs: 1 },
    { type: 'set', place, sizeBytes: 2 },
    { type: 'copy', from: { path: '/other' }, to: place },
    { type: 'rename', from: { path: '/other' }, to: place },
  ] as const) {
    for (const path of [place.path, '/other']) bucket.execute({ type: 'set', place: { path }, mode: 0o600 })
    expect([command, advances(command)]).toEqual([command, true])
  }
  const before = timeOf()
  bucket.execute({ type: 'set', place: { path: '/linked' }, mode: 0o600 })
  bucket.execute({ type: 'remove', place, isDirectory: false })
  bucket.execute({ type: 'link', from: { path: '/linked' }, to: place })
  const linked = timeOf()
  expect(linked).toBeGreaterThan(before)

  bucket.execute({ type: 'rename', from: { path: '/d' }, to: { path: '/old' } })
  bucket.execute({ type: 'rename', from: { path: '/next' }, to: { path: '/d' } })
  // The change log has forgotten the renames.
  using _ = vi.spyOn(ChangeLog.prototype, 'arrivalMsOf').mockReturnValue(0)
  expect(timeOf()).toBeGreaterThan(linked)
  expect(advances({ type: 'set', place: { path: '/d' }, mode: 0o700 })).toBe(false)
})

test('a put to a private file with several names keeps it private', () => {
  const bucket = new BucketFixture()
  bucket.put('file', 3)
  bucket.execute({ type: 'set', place: { path: '/file' }, mode: 0o600 })
  bucket.execute({ type: 'link', from: { path: '/file' }, to: { path: '/backup' } })
  bucket.put('file', 5)
  expect(() => bucket.query({ type: 'open-key', by: OTHER, key: 'file' })).toThrow(failure('EACCES'))
})

test('other members see neither private directories, nor the tags of private files, nor uploads', () => {
  const bucket = new BucketFixture()
  for (const key of ['closed/a', 'secret']) bucket.put(key, 1)
  for (const path of ['closed', 'secret']) bucket.execute({ type: 'set', place: { path }, mode: 0o700 })
  const by = OTHER
  expect(() => bucket.list({ by })).toThrow(failure('EACCES'))
  const page = bucket.query({ type: 'keys', by, prefix: '', delimiter: '/', after: '', count: 9 })
  expect(page).toMatchObject({ keys: [{ key: 'closed/' }, { key: 'secret', file: expect.not.objectContaining(note) }] })
  expect(() => bucket.query({ type: 'open-key', by, key: 'secret' })).toThrow(failure('EACCES'))
  expect(() => bucket.execute({ type: 'abort-multipart', by, ...bucket.upload(1) })).toThrow(
    failure('UPLOAD_NOT_FOUND'),
  )
  expect(bucket.query({ type: 'multiparts', by, prefix: '', after: 0 })).toMatchObject({ uploads: [] })
})

test('an upload survives a Raft snapshot, and completing it reuses the chunks and quota of its parts', () => {
  const bucket = new BucketFixture({ quotaBytes: 3 * MIB + 1 })
  const upload = bucket.upload(2 * MIB, MIB, 1)
  expect(() => bucket.upload(1)).toThrow(failure('EDQUOT'))
  const chunks = [...bucket.catalog.snapshot()]
  chunks.forEach(bucket.catalog.restore())
  bucket.complete(upload, 2 * MIB + 1, 0b1010)
  expect(bucket.open('big').extents.map(({ hash }) => hash[0])).toEqual(['1', '1', '3'])
  expect(bucket.catalog.chargedBytes).toBe(2 * MIB + 1)
})

test('parts that end within a chunk are not joined, and an abandoned upload is dropped after a week', () => {
  const bucket = new BucketFixture()
  const upload = bucket.upload(MIB + 1, 1)
  expect(() => bucket.complete(upload, MIB + 2, 0b110)).toThrow(failure('EINVAL'))
  const usage = [6, 1, 1].map((days) => {
    bucket.advance(days * 86_400_000)
    if (bucket.catalog.hasGarbage) bucket.execute({ type: 'tidy' })
    return bucket.catalog.chargedBytes
  })
  expect(usage).toEqual([MIB + 2, 0, 0])
  expect(bucket.catalog.rows.blocks.size).toBe(0)
})

test('an upload is not completed if a part has been replaced since its parts were listed', () => {
  const bucket = new BucketFixture()
  const upload = bucket.upload(MIB, 1)
  const { version } = bucket.query({ type: 'parts', ...upload, after: 0 }) as ReplyOf<'parts'>
  bucket.execute({ type: 'put-part', ...upload, number: 2, sizeBytes: 1, data: dataOf(1, 9), tag: '' })
  const source = { type: 'parts', version, chosen: Uint8Array.of(0b110) }
  expect(() => bucket.put('big', MIB + 1, { ...upload, source })).toThrow(failure('EAGAIN'))
  expect(() => bucket.complete(upload, MIB + 2, 0b110)).toThrow(failure('EINVAL'))
  expect([bucket.list(), bucket.catalog.chargedBytes]).toEqual([[], MIB + 1])
  bucket.complete(upload, MIB + 1, 0b110)
  expect(bucket.open('big').extents.map(({ hash }) => hash[0])).toEqual(['1', '9'])
})

test('a copy leaves its target alone if the source has been overwritten since it was opened', () => {
  const bucket = new BucketFixture()
  bucket.put('from', 3)
  bucket.put('to', 5)
  const source = { type: 'copy', key: 'from', version: bucket.open('from').entry.version }
  bucket.put('from', 3, { source: dataOf(3, 9) })
  expect(() => bucket.put('to', 3, { source })).toThrow(failure('ESTALE'))
  expect([bucket.open('to').extents, bucket.catalog.chargedBytes]).toEqual([dataOf(5).extents, 8])
})

test('a deleted key can be listed in a snapshot and copied back', () => {
  const bucket = new BucketFixture()
  bucket.put('a/b', 3)
  bucket.execute({ type: 'make-snapshot', name: 'monday' })
  bucket.execute({ type: 'delete-key', key: 'a/b' })
  const key = '.snap/monday/a/b'
  expect([bucket.list(), bucket.list({ prefix: '.snap/monday/' })]).toEqual([[], [key]])
  bucket.put('a/b', 3, { source: { type: 'copy', key, version: bucket.open(key).entry.version } })
  expect(bucket.open('a/b').extents).toEqual(dataOf(3).extents)
})

test('a page from the middle of a large directory reads only its own entries', () => {
  const bucket = new BucketFixture()
  const keys = Array.from({ length: 2_000 }, (_, at) => `many/${1_000 + at}`)
  for (const key of keys) bucket.put(key)
  expect(bucket.list()).toEqual(keys)
  const reads = vi.spyOn(bucket.catalog.tree, 'inode')
  const page = bucket.query({ type: 'keys', prefix: '', delimiter: '', after: 'many/1999', count: 5 })
  expect(page).toMatchObject({ next: 'many/2004' })
  expect(reads.mock.calls.length).toBeLessThan(50)
})

test("records an object's parts and a volume's bucket name", () => {
  const bucket = new BucketFixture()
  bucket.put('a', 1, { note: { ...note, parts: 'parts' } })
  bucket.execute({ type: 'set-policy', bucket: 'a.b' })
  expect([bucket.open('a').note?.parts, bucket.catalog.volume?.bucket]).toEqual(['parts', 'a.b'])
})
