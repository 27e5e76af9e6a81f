import { describe, expect, test } from 'vitest'
import { weigh } from '../../../../overlay/index.ts'
import {
  ALLOWANCE_MS,
  DELEGATION_MS,
  FILE_TYPE,
  STAT_WEIGHT_MAX,
  type Aspect,
  type MountChange,
  type MountPlace,
  type ReplyOf,
  type Stat,
} from '../../../../xfs/protocol/index.ts'
import { CatalogFixture, OTHER, OWNER, STORE } from './catalog-fixture.ts'

const volume = 'home-000000000000'
const withCode = (code: string) => expect.objectContaining({ code })

/** Returns a function that sends one mount's batches. */
function mountOf(fixture: CatalogFixture, mount = 1, by = OWNER) {
  let sequence = 0
  return (...changes: MountChange[]) =>
    fixture.execute({
      type: 'mount-batch',
      by,
      volume,
      mount,
      sequence: ++sequence,
      changes,
    }) as ReplyOf<'mount-outcomes'>
}

const create = (path: string, more: object = {}): MountChange => ({
  type: 'create',
  place: { at: 1, path },
  atMs: 1,
  mode: FILE_TYPE.file | 0o444,
  ...more,
})
const write = ({ inode, version, key = 0 }: Stat, sizeBytes: number, untilMs = 1e9): MountChange => ({
  type: 'amend',
  place: { at: inode, path: '', key },
  atMs: 2,
  ifVersion: version,
  keptBytes: 0,
  sizeBytes,
  metadata: {},
  untilMs,
  pieces: [0],
  stores: [STORE],
  extents: [{ hash: String(sizeBytes).padStart(64, '0'), bytes: sizeBytes, stores: [0] }],
})
const filesIn = ({ stats }: ReplyOf<'mount-outcomes'>): Stat[] => stats.filter(({ inode }) => inode !== 1)
const look = (fixture: CatalogFixture, path: string) => fixture.query({ type: 'look', place: { path }, isLink: true })
const view = (fixture: CatalogFixture, place: MountPlace, aspect: Aspect = { type: 'stat' }) =>
  fixture.query({ type: 'mount-view', by: OTHER, volume, mount: 2, place, aspect }) as ReplyOf<'mount-view'>

test('an inode number does not lead past a closed directory', () => {
  const fixture = new CatalogFixture()
  mountOf(fixture)(
    create('closed', { mode: FILE_TYPE.directory | 0o744 }),
    create('closed/open', { mode: FILE_TYPE.directory | 0o755 }),
    create('closed/file'),
    create('public'),
  )
  const key = view(fixture, { path: 'public' }).stat!.key!
  expect(view(fixture, { at: 5, path: '', key }).stat).toMatchObject({ inode: 5 })
  expect(() => view(fixture, { at: 3, path: '' })).toThrow(withCode('EACCES'))
  for (const from of [
    { at: 4, path: '' },
    { at: 4, path: '', key },
  ]) {
    expect(() => view(fixture, from)).toThrow(withCode('ESTALE'))
    expect(mountOf(fixture, from.key ?? 2, OTHER)({ type: 'link', from, to: { path: 'mine' } })).toMatchObject({
      outcomes: ['ESTALE'],
      stats: [],
    })
  }
  expect(view(fixture, { path: 'closed' }, { type: 'list', after: '' }).page!.entries[0]!.stat).not.toHaveProperty(
    'key',
  )
})

test('a repeated batch does not describe an inode that it named in advance', () => {
  const fixture = new CatalogFixture()
  const send = mountOf(fixture)
  send(create('open', { mode: FILE_TYPE.file | 0o666 }), create('closed', { mode: FILE_TYPE.directory | 0o700 }))
  const touch = () =>
    mountOf(fixture, 2, OTHER)({ type: 'set', place: { at: 4, path: '/open' }, atMs: 1, metadata: {} })
  touch()
  expect(send(create('closed/file')).outcomes).toEqual([4])
  expect(touch().stats).toEqual([])
})

test('a symbolic link cannot be given contents', () => {
  const fixture = new CatalogFixture()
  mountOf(fixture)(create('link', { mode: FILE_TYPE.link | 0o777, target: 'a' }))
  expect(mountOf(fixture, 2, OTHER)(write(view(fixture, { path: 'link' }).stat!, 9)).outcomes).toEqual(['EINVAL'])
})

test('catalogs that are rebuilt from one state reuse neither inode numbers nor versions', () => {
  const files = [0, 1, 2].flatMap((generation) => {
    const fixture = new CatalogFixture()
    const send = mountOf(fixture)
    send(create('kept'))
    if (generation > 0) fixture.startGeneration(generation)
    return filesIn(send(create('a'), create('b')))
  })
  for (const field of ['inode', 'version'] as const) expect(new Set(files.map((file) => file[field])).size).toBe(6)
})

describe('a batch', () => {
  test('reports each outcome, and is applied once even by a replica restored from a snapshot', () => {
    const [first, second] = [new CatalogFixture(), new CatalogFixture()]
    const changes = [create('a'), create('a'), create('b', { mode: 0o010644, uid: 7 })]
    const { outcomes, stats } = mountOf(first)(...changes)
    expect(outcomes).toEqual([2, 'EEXIST', 3])
    Array.from(first.catalog.snapshot(), second.catalog.restore())
    expect(mountOf(second)(...changes)).toMatchObject({ outcomes, stats })
  })

  test('gives each file its own map, which the next snapshot keeps', () => {
    const fixture = new CatalogFixture()
    const send = mountOf(fixture)
    const names = [...'abcde']
    send(...filesIn(send(...names.map((name) => create(name)))).map((stat, at) => write(stat, at + 1)))
    fixture.execute({ type: 'make-snapshot', name: 's' })
    for (const path of names) fixture.execute({ type: 'remove', place: { path }, isDirectory: false })
    fixture.advance(2 * 3_600_000)
    fixture.execute({ type: 'tidy' })
    for (const [at, name] of names.entries())
      expect(fixture.query({ type: 'open', place: { path: `/.snap/s/${name}` } })).toMatchObject({
        extents: [{ bytes: at + 1 }],
      })
  })

  test("lets members write their own read-only files, but not change others' files", () => {
    const fixture = new CatalogFixture()
    const other = mountOf(fixture, 2, OTHER)
    expect(other(create('own')).outcomes).toEqual(['EACCES'])
    fixture.execute({ type: 'set', place: { path: '/' }, mode: 0o1777 })
    const [own, foreign] = [other(create('own')), mountOf(fixture)(create('foreign'))].flatMap(filesIn)
    const place = { path: 'foreign' }
    const { outcomes } = other(
      write(own!, 1),
      write(view(fixture, place).stat!, 1),
      { type: 'set', place, atMs: 1, metadata: { mode: 0o777 } },
      { type: 'remove', place, isDirectory: false, keep: foreign!.inode },
    )
    expect(outcomes).toEqual([expect.any(Number), 'EACCES', 'EPERM', 'EPERM'])
    expect(look(fixture, '/foreign')).toMatchObject({ entry: { linksCount: 1 } })
    expect(() => fixture.write('/own', 1, { by: OTHER })).toThrow(withCode('EACCES'))
  })

  test('refuses chunks that may have been collected, and a volume that was removed', () => {
    const fixture = new CatalogFixture()
    const send = mountOf(fixture)
    expect(send(write(filesIn(send(create('a')))[0]!, 1, 5)).outcomes).toEqual(['TIMEOUT'])
    fixture.execute({ type: 'remove-volume', id: volume })
    expect(() => send(create('b'))).toThrow(withCode('ESTALE'))
  })

  test('needs the signatures of stores, whatever it claims', () => {
    const send = mountOf(new CatalogFixture({ isAttested: true }))
    const unsigned = { ...write(filesIn(send(create('a')))[0]!, 1), isVerified: true }
    expect(() => send(unsigned)).toThrow(withCode('SIGNATURE_INVALID'))
  })

  test('can size its reply from the largest attributes', () => {
    const largest: Required<Stat> = {
      inode: 1,
      mode: 1,
      linksCount: 1,
      sizeBytes: 1,
      modifiedMs: 1,
      changedMs: 1,
      accessedMs: 1,
      version: 1,
      generation: 1,
      uid: 1,
      gid: 1,
      device: 1,
      isForeign: true,
      key: 1,
      hasDefaultAcl: true,
    }
    expect(weigh(largest)).toBeLessThanOrEqual(STAT_WEIGHT_MAX)
  })
})

test.each(['closed', 'unmounted', 'abandoned'])('a deleted open file takes space until it is %s', (end) => {
  const fixture = new CatalogFixture()
  const send = mountOf(fixture)
  const [file] = filesIn(send(create('a'), { type: 'remove', place: { path: 'a' }, isDirectory: false, keep: 2 }))
  expect(filesIn(send(write(file!, 9)))).toMatchObject([{ linksCount: 0, sizeBytes: 9 }])
  mountOf(fixture, 2)({ type: 'drop', inode: 2 })
  expect(fixture.query({ type: 'volume' })).toMatchObject({ usedBytes: 9, inodesCount: 2 })
  if (end === 'abandoned') fixture.advance(25 * 3_600_000)
  else send(end === 'closed' ? { type: 'drop', inode: 2 } : { type: 'unmount' })
  fixture.execute({ type: 'tidy' })
  expect(fixture.query({ type: 'volume' })).toMatchObject({ usedBytes: 0, inodesCount: 1 })
})

describe('a delegation', () => {
  function delegated() {
    const fixture = new CatalogFixture()
    const send = mountOf(fixture)
    expect(send({ type: 'delegate' }, create('d', { inode: 2, mode: FILE_TYPE.directory | 0o755 }))).toMatchObject({
      outcomes: [2, 2],
      isDelegated: true,
    })
    return { fixture, send }
  }

  test('keeps other clients out of its directories, and only those', () => {
    const { fixture } = delegated()
    fixture.execute({ type: 'make-link', place: { path: '/link' }, target: 'd' })
    const mkdir = (path: string) => ({ type: 'make-directory', place: { path }, mode: 0o755 }) as const
    for (const request of [
      () => look(fixture, '/d/missing'),
      () => fixture.write('/link/a', 1),
      () => fixture.execute({ type: 'make-snapshot', name: 's' }),
      () => fixture.execute({ type: 'batch', changes: [mkdir('/first'), mkdir('/d/second')] }),
      () => fixture.query({ type: 'open-key', key: 'd/a' }),
      () =>
        fixture.query({ type: 'mount-view', volume, mount: 2, place: { at: 3, path: '' }, aspect: { type: 'stat' } }),
    ])
      expect(request).toThrow(withCode('DIRECTORY_BUSY'))
    expect(() => look(fixture, '/first')).toThrow(withCode('ENOENT'))
    expect(mountOf(fixture, 2)(create('d/a'), create('b', { inode: 3 })).outcomes).toEqual(['DIRECTORY_BUSY', 'ESTALE'])
  })

  test('cannot be renewed after a recall, but late changes are still saved', () => {
    const { fixture, send } = delegated()
    fixture.execute({ type: 'recall', by: OTHER })
    fixture.advance(DELEGATION_MS - 1)
    expect(send({ type: 'renew' }).isDelegated).toBe(false)
    fixture.advance(1)
    expect(look(fixture, '/d')).toMatchObject({ entry: { inode: 2 } })
    expect(send(create('d/a', { inode: 3 }), create('d/b', { inode: 3 })).outcomes).toEqual([3, 'ESTALE'])
  })

  test('returns only the inode numbers that it has not used', () => {
    const { fixture, send } = delegated()
    send({ type: 'undelegate', unusedFrom: 0 })
    expect(fixture.write('/d/a', 1)).toMatchObject({ entry: { inode: 3 } })
  })
})

describe('an allowance', () => {
  function start() {
    const fixture = new CatalogFixture({ quotaBytes: 1_000 })
    const send = mountOf(fixture)
    const [file] = filesIn(send(create('a')))
    expect(send({ type: 'take-space', bytes: 200, spareBytes: 500 }).allowanceBytes).toBe(300)
    return { fixture, send, file: file! }
  }

  test('keeps its space from others, and holds if the quota is lowered', () => {
    const { fixture, send, file } = start()
    expect(() => fixture.write('/b', 701)).toThrow(withCode('EDQUOT'))
    expect(mountOf(fixture, 2)({ type: 'take-space', bytes: 701, spareBytes: 0 }).outcomes).toEqual(['EDQUOT'])
    fixture.write('/b', 700)
    fixture.execute({ type: 'set-policy', quotaBytes: 10 })
    expect(send(write(file, 301)).outcomes).toEqual(['EDQUOT'])
    expect(send(write(file, 250))).toMatchObject({ stats: [{ sizeBytes: 250 }], allowanceBytes: 50 })
  })

  test("counts against the owner's quota once", () => {
    const { fixture, file } = start()
    const batch = { type: 'mount-batch', by: OWNER, atMs: 1, volume, sequence: 9, changes: [write(file, 400)] } as const
    expect(fixture.catalog.chargedBytes).toBe(300)
    expect(fixture.catalog.growthOf({ ...batch, mount: 1 })).toMatchObject({ sizeBytes: 400, freedBytes: 300 })
    expect(fixture.catalog.growthOf({ ...batch, mount: 2 })).toMatchObject({ sizeBytes: 400, freedBytes: 0 })
  })

  test('expires once its mount is silent', () => {
    const { fixture, send } = start()
    for (const _ of [1, 2]) {
      fixture.advance(ALLOWANCE_MS - 1)
      expect(send({ type: 'renew' }).allowanceBytes).toBe(300)
    }
    fixture.advance(ALLOWANCE_MS)
    expect(fixture.catalog.chargedBytes).toBe(0)
  })
})

test('a file is created with its contents or not at all', () => {
  const fixture = new CatalogFixture({ quotaBytes: 10 })
  const sized = (path: string, sizeBytes: number, untilMs?: number): MountChange =>
    create(path, { contents: write({} as Stat, sizeBytes, untilMs) })
  const reply = mountOf(fixture)(sized('large', 11), sized('late', 1, 0), sized('fits', 10))
  expect(reply.outcomes).toEqual(['EDQUOT', 'TIMEOUT', 2])
  expect(filesIn(reply)).toMatchObject([{ sizeBytes: 10 }])
})

test('an append that has lost a race comes next, unless its mount falls silent', () => {
  const fixture = new CatalogFixture()
  const [quick, slow] = [mountOf(fixture), mountOf(fixture, 2)]
  const append = (file: Stat): MountChange => ({ ...write(file, file.sizeBytes + 1), isAppend: true }) as MountChange
  const [first] = filesIn(quick(create('a')))
  const [second] = filesIn(quick(append(first!)))
  expect([slow(append(first!)).outcomes, quick(append(second!)).outcomes]).toEqual([['ESTALE'], ['EAGAIN']])
  const [third] = filesIn(slow(append(second!)))
  expect([quick(append(second!)).outcomes, slow(append(third!)).outcomes]).toEqual([['ESTALE'], ['EAGAIN']])
  fixture.advance(60_000)
  expect(filesIn(slow(append(third!)))).toMatchObject([{ sizeBytes: 3 }])
})
