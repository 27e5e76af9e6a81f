import { describe, expect, test } from 'vitest'
import { COMMAND_WEIGHT_MAX, weigh, type DefinedValue } from '../../../../overlay/index.ts'
import { BLOCK_EXTENTS_COUNT, type CatalogReply, type SignedAuthorization } from '../../../../xfs/protocol/index.ts'
import { RETIRED_MS, UPLOAD_MS } from '../../../../xfs/protocol/catalog/file-maps.ts'
import { AUTHORIZATION_MS } from '../../../../xfs/protocol/catalog/node-authorizations.ts'
import { foundIn, CatalogFixture, MIB, OTHER, OWNER, STORE, signAuthorization } from './catalog-fixture.ts'

const at = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })
const makeDirectory = (fixture: CatalogFixture, path: string, mode = 0o755): CatalogReply =>
  fixture.execute({ type: 'make-directory', ...at(path), mode })
const makeLink = (fixture: CatalogFixture, path: string, target: string): CatalogReply =>
  fixture.execute({ type: 'make-link', ...at(path), target })
const sizeOf = (reply: CatalogReply): number | undefined => ('entry' in reply ? reply.entry.sizeBytes : undefined)

describe('symbolic links', () => {
  test('resolve relative and absolute targets, and are not followed with isLink or on removal', () => {
    const fixture = new CatalogFixture()
    makeDirectory(fixture, '/a')
    fixture.write('/a/file', 7)
    makeLink(fixture, '/a/near', 'file')
    makeLink(fixture, '/far', '/a/near')
    makeLink(fixture, '/directory', 'a')
    for (const path of ['/far', '/directory/near', '/directory/../far'])
      expect(sizeOf(fixture.query({ type: 'look', ...at(path), isLink: false }))).toBe(7)
    expect(fixture.query({ type: 'look', ...at('/far'), isLink: true })).toMatchObject({ entry: { target: '/a/near' } })
    fixture.execute({ type: 'remove', ...at('/far'), isDirectory: false })
    expect(sizeOf(fixture.query({ type: 'look', ...at('/a/file'), isLink: false }))).toBe(7)
  })

  test('fail with ELOOP if they form a cycle', () => {
    const fixture = new CatalogFixture()
    makeLink(fixture, '/one', 'other')
    makeLink(fixture, '/other', 'one')
    expect(() => fixture.query({ type: 'look', ...at('/one'), isLink: false })).toThrow(fails('ELOOP'))
    expect(() => fixture.write('/one', 1)).toThrow(fails('ELOOP'))
  })
})

describe('rejects a path', () => {
  test.each([
    ['256 bytes', `/${'ä'.repeat(128)}`, 'ENAMETOOLONG'],
    ['4,200 bytes', 'a/'.repeat(2_100), 'ENAMETOOLONG'],
    ['a NUL byte', '/a\0b', 'EINVAL'],
    ['a lone surrogate', '/\ud800', 'EINVAL'],
  ])('with %s', (_what, path, code) => {
    expect(() => makeDirectory(new CatalogFixture(), path)).toThrow(fails(code))
  })
})

describe('another member', () => {
  test('can read and write only as the modes allow', () => {
    const fixture = new CatalogFixture()
    fixture.write('/open', 1)
    fixture.write('/secret', 1)
    fixture.execute({ type: 'set', ...at('/secret'), mode: 0o600 })
    expect(fixture.query({ type: 'open', by: OTHER, ...at('/open') })).toMatchObject({ type: 'file' })
    expect(() => fixture.query({ type: 'open', by: OTHER, ...at('/secret') })).toThrow(fails('EACCES'))
    expect(() => fixture.write('/open', 2, { by: OTHER })).toThrow(fails('EACCES'))
    expect(() => fixture.write('/new', 2, { by: OTHER })).toThrow(fails('EACCES'))
    expect(() => fixture.execute({ type: 'set', by: OTHER, ...at('/open'), mode: 0o777 })).toThrow(fails('EPERM'))
    fixture.execute({ type: 'set', ...at('/'), mode: 0o700 })
    expect(() => fixture.query({ type: 'look', by: OTHER, ...at('/open'), isLink: false })).toThrow(fails('EACCES'))
  })

  test('can remove only their own files from a sticky directory', () => {
    const fixture = new CatalogFixture()
    makeDirectory(fixture, '/tmp', 0o1777)
    fixture.write('/tmp/mine', 1)
    expect(fixture.write('/tmp/theirs', 1, { by: OTHER })).toMatchObject({ entry: { owner: OTHER } })
    const remove = (path: string) => fixture.execute({ type: 'remove', by: OTHER, ...at(path), isDirectory: false })
    expect(() => remove('/tmp/mine')).toThrow(fails('EPERM'))
    remove('/tmp/theirs')
  })
})

describe('a node', () => {
  const look = { type: 'look', place: { path: '/' }, isLink: false } as const

  test('can act only for members who have authorised it, and only for one day', () => {
    const fixture = new CatalogFixture()
    const authorize = (word: SignedAuthorization) => fixture.execute({ type: 'vouch', word }, OTHER)
    expect(() => fixture.query(look, OTHER)).toThrow(fails('SIGNATURE_REQUIRED'))
    expect(() => fixture.execute({ type: 'make-directory', ...at('/d'), mode: 0o755 }, OTHER)).toThrow(
      fails('SIGNATURE_REQUIRED'),
    )
    for (const word of [
      signAuthorization(OWNER),
      signAuthorization(OTHER, { node: OTHER }),
      signAuthorization(OWNER, { node: OTHER, volume: 'work' }),
      { ...signAuthorization(OWNER, { node: OTHER }), atMs: 2 },
    ])
      expect(() => authorize(word)).toThrow(fails('SIGNATURE_INVALID'))
    authorize(signAuthorization(OWNER, { node: OTHER }))
    expect(fixture.query(look, OTHER)).toMatchObject({ entry: { inode: 1 } })
    fixture.advance(AUTHORIZATION_MS)
    expect(() => fixture.query(look, OTHER)).toThrow(fails('SIGNATURE_REQUIRED'))
    expect(() => authorize(signAuthorization(OWNER, { node: OTHER }))).toThrow(fails('STATEMENT_STALE'))
  })

  test("can read a map's blocks only with the key from opening the file", () => {
    const fixture = new CatalogFixture()
    fixture.write('/f', 1)
    const opened = fixture.query({ type: 'open', ...at('/f') })
    const { map, key } = (opened.type === 'file' && opened.map) || { map: 0, key: new Uint8Array(32) }
    expect(fixture.query({ type: 'block', map, key, block: 0 }, OTHER)).toMatchObject({ extents: [{ bytes: 1 }] })
    expect(() => fixture.query({ type: 'block', map: map + 1, key, block: 0 })).toThrow(fails('EACCES'))
  })
})

test('a conditional write succeeds only if the version matches', () => {
  const fixture = new CatalogFixture()
  const write = (ifVersion: number) =>
    fixture.execute({ type: 'write', ...at('/f'), mode: 0o644, sizeBytes: 0, stores: [], extents: [], ifVersion })
  const reply = write(0)
  const version = 'entry' in reply ? reply.entry.version : 0
  expect(() => write(0)).toThrow(fails('EEXIST'))
  write(version)
  expect(() => write(version)).toThrow(fails('ESTALE'))
})

test('enforces the quota, and frees it when a file shrinks', () => {
  const fixture = new CatalogFixture({ quotaBytes: 10 })
  fixture.write('/a', 6)
  expect(() => fixture.write('/b', 5)).toThrow(fails('EDQUOT'))
  expect(() => fixture.query({ type: 'look', ...at('/b'), isLink: false })).toThrow(fails('ENOENT'))
  expect(() => fixture.execute({ type: 'copy', from: { path: '/a' }, to: { path: '/b' } })).toThrow(fails('EDQUOT'))
  fixture.write('/a', 5)
  fixture.write('/b', 5)
})

describe('a large file', () => {
  const extent = { hash: '1'.repeat(64), bytes: MIB, stores: [0] }
  const block = { stores: [STORE], extents: Array.from({ length: BLOCK_EXTENTS_COUNT }, () => extent) }
  const last = { stores: [STORE], extents: [extent] }
  const sizeBytes = (2 * BLOCK_EXTENTS_COUNT + 1) * MIB
  const stage = (fixture: CatalogFixture, map?: number): number => {
    const reply = fixture.execute({ type: 'stage', ...(map !== undefined && { map }), ...block })
    return reply.type === 'staged' ? reply.map : Number.NaN
  }

  const keyTo = (fixture: CatalogFixture): Uint8Array => {
    const opened = fixture.query({ type: 'open', ...at('/big') })
    return (opened.type === 'file' && opened.map?.key) || new Uint8Array(0)
  }
  const blockOf = (fixture: CatalogFixture, map: number, key: Uint8Array, block: number): CatalogReply =>
    fixture.query({ type: 'block', map, key, block })

  test('is staged block by block and appears atomically', () => {
    const fixture = new CatalogFixture()
    const map = stage(fixture, stage(fixture))
    expect(() => fixture.query({ type: 'open', ...at('/big') })).toThrow(fails('ENOENT'))
    const write = { type: 'write', ...at('/big'), mode: 0o644, map, ...last } as const
    expect(() => fixture.execute({ ...write, sizeBytes: MIB })).toThrow(fails('EINVAL'))
    fixture.execute({ ...write, sizeBytes })
    expect(fixture.query({ type: 'open', ...at('/big') })).toMatchObject({
      entry: { sizeBytes },
      map: { map },
      ...block,
    })
    expect(blockOf(fixture, map, keyTo(fixture), 2)).toMatchObject(last)
  })

  test('expires if its upload stalls', () => {
    const fixture = new CatalogFixture()
    const map = stage(fixture)
    fixture.advance(UPLOAD_MS)
    stage(fixture)
    expect(() => stage(fixture, map)).toThrow(fails('ESTALE'))
  })

  test('stays readable for open readers for a while after deletion', () => {
    const fixture = new CatalogFixture()
    const map = stage(fixture)
    fixture.execute({
      type: 'write',
      ...at('/big'),
      mode: 0o644,
      map,
      ...last,
      sizeBytes: (BLOCK_EXTENTS_COUNT + 1) * MIB,
    })
    const key = keyTo(fixture)
    fixture.execute({ type: 'remove', ...at('/big'), isDirectory: false })
    expect(blockOf(fixture, map, key, 1)).toMatchObject(last)
    fixture.advance(RETIRED_MS)
    makeDirectory(fixture, '/later')
    expect(() => blockOf(fixture, map, key, 1)).toThrow(fails('ESTALE'))
    expect(fixture.catalog.rows.blocks.size).toBe(0)
  })

  test('reads as zeros in a range that was truncated and extended again', () => {
    const fixture = new CatalogFixture()
    fixture.write('/f', 3 * MIB)
    fixture.execute({ type: 'set', ...at('/f'), sizeBytes: MIB + 5 })
    fixture.execute({ type: 'set', ...at('/f'), sizeBytes: 3 * MIB })
    expect(fixture.query({ type: 'open', ...at('/f') })).toMatchObject({ extents: [{ bytes: MIB }, { bytes: 5 }] })
  })
})

test('rejects a file with an object below the write quorum', () => {
  const fixture = new CatalogFixture({ quorumCount: 2 })
  expect(() => fixture.write('/f', 1)).toThrow(fails('USAGE'))
})

test('a names-only listing is paginated and needs read permission', () => {
  const fixture = new CatalogFixture()
  const names = Array.from({ length: 300 }, (_, at) => String(at).padStart(255, '0'))
  for (const name of names) fixture.write(`/${name}`, 1)
  expect(['', names[229]!].map((after) => fixture.query({ type: 'names', ...at('/'), after }))).toEqual([
    { type: 'names', names: names.slice(0, 230), isWhole: false },
    { type: 'names', names: names.slice(230), isWhole: true },
  ])
  expect(() => fixture.query({ type: 'names', ...at(`/${names[0]}`), after: '' })).toThrow(fails('ENOTDIR'))
  fixture.execute({ type: 'make-directory', ...at('/own'), mode: 0o711 })
  expect(() => fixture.query({ type: 'names', ...at('/own'), after: '', by: OTHER })).toThrow(fails('EACCES'))
})

test.each([4, 255])('lists names of %i bytes in order, in pages close to the reply size limit', (length) => {
  const fixture = new CatalogFixture()
  const names = Array.from({ length: 500 }, (_, at) => String(at).padStart(4, '0').padEnd(length, 'n'))
  for (const name of names.toReversed()) fixture.write(`/${name}`, 1)
  const listed: string[] = []
  for (let after = '', isWhole = false; !isWhole; after = listed.at(-1)!) {
    const page = fixture.query({ type: 'list', ...at('/'), after })
    if (page.type !== 'entries') throw new Error(page.type)
    expect(JSON.stringify(page).length).toBeLessThan(60_000)
    expect(weigh(page)).toBeLessThan(COMMAND_WEIGHT_MAX)
    if (!page.isWhole) expect(weigh(page)).toBeGreaterThan(0.9 * COMMAND_WEIGHT_MAX)
    listed.push(...page.entries.map(({ name }) => name))
    isWhole = page.isWhole
  }
  expect(listed).toEqual(names)
})

test('a replica restored from a Raft snapshot behaves like the original', () => {
  const fixture = new CatalogFixture()
  makeDirectory(fixture, '/a')
  fixture.write('/a/f', 3 * MIB)
  fixture.write('/a/f', 2 * MIB)
  const drawing = fixture.catalog.snapshot()[Symbol.iterator]()
  const chunks: DefinedValue[] = []
  for (let next = drawing.next(); !next.done; next = drawing.next()) {
    chunks.push(next.value)
    fixture.write(`/later-${chunks.length}`, 1)
  }
  const other = new CatalogFixture()
  const take = other.catalog.restore()
  for (const chunk of chunks) take(chunk)
  expect(other.query({ type: 'list', ...at('/'), after: '' })).toMatchObject({ entries: [{ name: 'a' }] })
  expect(other.query({ type: 'open', ...at('/a/f') })).toEqual(fixture.query({ type: 'open', ...at('/a/f') }))
  expect(other.write('/new', 1)).toMatchObject({ entry: { inode: 4, owner: OWNER } })
})

test("applies a batch in order with the caller's permissions, and stops at the first failure", () => {
  const fixture = new CatalogFixture()
  const changes = ['/a', '/a/b', '/none/c', '/d'].map(
    (path) => ({ type: 'make-directory', place: { path }, mode: 0o755 }) as const,
  )
  expect(() => fixture.execute({ type: 'batch', by: OTHER, changes })).toThrow('/a: permission denied')
  expect(() => fixture.execute({ type: 'batch', changes })).toThrow('/none/c: no such file')
  expect(foundIn(fixture, 'true')).toEqual(['a', 'a/b'])
})
