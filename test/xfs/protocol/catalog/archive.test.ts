import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { CatalogInspector, type ReplyOf } from '../../../../xfs/protocol/index.ts'
import { archive, archiveCommand, listForArchive } from './archive-fixture.ts'
import { CatalogFixture, foundIn, MIB, OTHER, OWNER, STORE } from './catalog-fixture.ts'
import { DAY_MS, History } from './history-fixture.ts'

const place = { path: '/a' }
const volume = 'home-000000000000'
const withCode = (code: string) => expect.objectContaining({ code })
const open = (fixture: CatalogFixture, path = '/a') =>
  fixture.query({ type: 'open', place: { path } }) as ReplyOf<'file'>

/** Returns a catalog whose file `/a` has two chunks and is freed. */
function freed(): History {
  const fixture = new History()
  fixture.write('/a', 2 * MIB)
  archive(fixture, '/a')
  return fixture
}

/** Returns the command that brings back some chunks of a file that the fixture has written. */
function recallOf(fixture: CatalogFixture, path = '/a', indexes = [0, 1]) {
  const { map } = listForArchive(fixture, path).entries[0]!.contents!
  const extents = indexes.map((index) => ({ hash: String(index).padStart(64, '0'), bytes: MIB, stores: [0] }))
  const chunks = indexes.map((index) => ({ map, index }))
  return { type: 'unarchive', chunks, stores: [STORE], extents, finished: [map] } as const
}

test('refuses every use of the contents of a freed file', () => {
  const fixture = freed()
  const [{ inode, version }, { contents }] = [fixture.stat('/a'), listForArchive(fixture, '/a').entries[0]!]
  const aspect = { type: 'open', isRead: true, isWrite: false, keepsContents: true } as const
  const unchanged = { pieces: [], stores: [], extents: [] }
  const source = { type: 'copy', key: 'a', version } as const
  for (const use of [
    () => open(fixture),
    () => fixture.query({ type: 'block', ...contents!, block: 0 }),
    () => fixture.query({ type: 'open-key', key: 'a' }),
    () => fixture.query({ type: 'mount-view', volume, mount: 1, place: { at: inode, path: '' }, aspect }),
    () => fixture.execute({ type: 'copy', from: place, to: { path: '/b' } }),
    () => fixture.execute({ type: 'put-key', key: 'b', sizeBytes: 2 * MIB, source, note: { tag: 't' } }),
    () => fixture.execute({ type: 'set', place, sizeBytes: 1 }),
    () => fixture.execute({ type: 'amend', place, keptBytes: 1, sizeBytes: 9, ifVersion: version, ...unchanged }),
    () => fixture.execute({ type: 'pin', place, forMs: 1 }),
    () => [...new CatalogInspector({} as never, {} as never, {} as never).files(fixture.catalog, -1)][0]!.read(),
  ])
    expect(use, String(use)).toThrow(withCode('FILE_ARCHIVED'))
  expect(fixture.stat('/a')).toMatchObject({ version, sizeBytes: 2 * MIB, archived: 'freed' })
  expect(foundIn(fixture, 'roost_archived')).toEqual(['a'])
})

test("leaves a freed map out of a mount's listing, of damage, and of what stores must keep", () => {
  const fixture = new CatalogFixture({ host: { losses: () => () => true } })
  fixture.write('/a', 1)
  archive(fixture, '/a')
  const aspect = { type: 'list', after: '', hasContents: true } as const
  const view = fixture.query({ type: 'mount-view', volume, mount: 1, place: { path: '/' }, aspect })
  expect((view as ReplyOf<'mount-view'>).page!.entries.map(Object.keys)).toEqual([['name', 'stat']])
  expect(foundIn(fixture, 'roost_damaged')).toEqual([])
  expect([...fixture.catalog.maps.extentsFrom('')]).toEqual([])
  fixture.query({ type: 'open-references', fence: 1 })
  expect(fixture.query({ type: 'references', fence: 1, from: '', isAnyStore: true })).toMatchObject({ prefixes: [] })
})

test('gives new contents no copy, and forgets the old one with its map', () => {
  const fixture = freed()
  fixture.write('/b', 1)
  archive(fixture, '/b')
  fixture.execute({ type: 'set', place, sizeBytes: 0 })
  fixture.write('/b', 2)
  for (const path of ['/a', '/b']) expect(open(fixture, path).entry.archived).toBeUndefined()
  fixture.advance(2 * DAY_MS)
  fixture.tidy()
  expect(fixture.catalog.rows.archived.size).toBe(0)
})

test('recalls only the same objects, and then changes nothing else', () => {
  const fixture = new History()
  fixture.write('/a', 2 * MIB)
  const before = open(fixture)
  archive(fixture, '/a')
  fixture.reload()
  const recall = recallOf(fixture)
  expect(() => fixture.execute({ ...recall, extents: recall.extents.toReversed() })).toThrow(withCode('EINVAL'))
  expect(() => fixture.execute({ ...recall, stores: [] })).toThrow(withCode('USAGE'))
  expect(() => fixture.execute(recall, OTHER)).toThrow(withCode('EPERM'))
  expect(() => fixture.execute(recallOf(fixture, '/a', [0]))).toThrow(withCode('CONFLICT'))
  expect(() => open(fixture)).toThrow(withCode('FILE_ARCHIVED'))
  fixture.execute(recallOf(fixture, '/a', [1]))
  expect(open(fixture)).toEqual({ ...before, entry: { ...before.entry, archived: 'copied' } })
})

test('keeps the copy through a snapshot, the trash and an undelete', async () => {
  const fixture = freed()
  fixture.execute({ type: 'make-snapshot', name: 's' })
  fixture.remove('/a')
  await fixture.undelete('/a')
  for (const path of ['/a', '/.snap/s/a']) {
    expect(listForArchive(fixture, path).entries).toMatchObject([{ path, copy: { isFreed: true, node: STORE } }])
    fixture.execute(recallOf(fixture, path))
    expect(open(fixture, path).extents).toMatchObject([{ stores: [0] }, { stores: [0] }])
  }
})

test("frees only an owner's unchanged and unpinned files, and a snapshot's only for the volume's owner", () => {
  const fixture = new History()
  fixture.mkdir('/d', 0o777)
  fixture.write('/d/1-old', 1, { by: OTHER })
  fixture.execute({ type: 'make-snapshot', name: 's' })
  for (const name of ['2-changed', '3-pinned', '4-plain']) fixture.write(`/d/${name}`, 1, { by: OTHER })
  fixture.write('/d/5-foreign', 1)
  fixture.execute({ type: 'pin', place: { path: '/d/3-pinned' }, forMs: 1_000 })
  const command = archiveCommand(listForArchive(fixture, '/d'))
  fixture.write('/d/2-changed', 1, { by: OTHER })
  expect(fixture.execute({ ...command, by: OTHER })).toMatchObject({
    outcomes: ['snapshot', 'changed', 'pinned', 'done', 'foreign'],
  })
  expect(foundIn(fixture, 'roost_archived')).toEqual(['d/4-plain'])
  expect(archive(fixture, '/d/1-old')).toEqual(['done'])
  expect(archive(fixture, '/d/1-old', { by: OTHER, frees: false })).toEqual(['snapshot'])
})

test('frees neither a locked file nor its SQLite journals, until the lock ends', () => {
  const fixture = new History()
  for (const path of ['/db', '/db-wal', '/other-wal']) fixture.write(path, 1)
  fixture.execute({ type: 'make-snapshot', name: 's' })
  fixture.execute({ type: 'lock', place: { path: '/db' }, handle: 1, from: 0, isExclusive: false })
  expect(archive(fixture, '/', { frees: false })).toEqual(['done', 'done', 'done'])
  for (const path of ['/', '/.snap/s']) expect(archive(fixture, path)).toEqual(['locked', 'locked', 'done'])
  fixture.advance(60_000)
  expect(archive(fixture, '/')).toEqual(['done', 'done', 'done'])
})

test('lists freed files in pages and through links, with keys only for their readers', () => {
  const fixture = freed()
  fixture.mkdir('/d')
  for (let count = 0; count < 300; count++)
    fixture.execute({ type: 'make-link', place: { path: `/d/${count}` }, target: '../a' })
  fixture.execute({ type: 'make-link', place: { path: '/d/broken' }, target: 'nowhere' })
  const pages = [listForArchive(fixture, '/d', { isFreedOnly: true })]
  for (let after = pages[0]!.next; after !== undefined; after = pages.at(-1)!.next)
    pages.push(listForArchive(fixture, '/d', { isFreedOnly: true, after }))
  expect(pages.length).toBeGreaterThan(1)
  expect(pages.flatMap(({ entries }) => entries.map(({ sizeBytes }) => sizeBytes))).toEqual(Array(300).fill(2 * MIB))
  fixture.execute({ type: 'set', place, mode: 0o600 })
  const [closed] = listForArchive(fixture, '/', { by: OTHER, isFreedOnly: true }).entries
  expect([closed?.isClosed, closed?.contents]).toEqual([true, undefined])
})

test('lets a node store objects for no member only while it has a freed map to recall', () => {
  const authorize = ({ member }: { member: string }): void => {
    if (member !== OWNER) throw new RoostError('DENIED', 'not a member')
  }
  const fixture = new CatalogFixture({ authorize, host: { members: () => [] } })
  const permit = (right: 'read' | 'write') => () => fixture.query({ type: 'permit', by: STORE, right })
  fixture.write('/a', 2 * MIB)
  archive(fixture, '/a')
  expect(permit('write')).not.toThrow()
  expect(permit('read')).toThrow()
  fixture.execute({ ...recallOf(fixture), by: STORE })
  expect(permit('write')).toThrow()
})

test('adds nothing to the Raft snapshots of other catalogs', () => {
  const tablesOf = ({ catalog }: CatalogFixture) => Array.from(catalog.snapshot(), (chunk: any) => chunk.table)
  const fixture = new CatalogFixture()
  fixture.write('/a', 1)
  expect(Math.max(...tablesOf(fixture))).toBeLessThan(Math.max(...tablesOf(freed())))
})
