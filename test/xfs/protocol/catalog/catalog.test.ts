import { describe, expect, test } from 'vitest'
import { COMMAND_WEIGHT_MAX, weigh, type DefinedValue } from '../../../../overlay/index.ts'
import { BLOCK_EXTENTS_COUNT, type CatalogReply, type Word } from '../../../../xfs/protocol/index.ts'
import { RETIRED_MS, UPLOAD_MS } from '../../../../xfs/protocol/catalog/file-maps.ts'
import { VOUCHED_MS } from '../../../../xfs/protocol/catalog/node-authorizations.ts'
import { foundIn, KeptCatalog, MIB, OTHER, OWNER, STORE, wordOf } from './catalog-fixture.ts'

const at = (path: string) => ({ place: { path } })
const fails = (code: string) => expect.objectContaining({ code })
const makeDirectory = (kept: KeptCatalog, path: string, mode = 0o755): CatalogReply =>
  kept.tell({ type: 'make-directory', ...at(path), mode })
const makeLink = (kept: KeptCatalog, path: string, target: string): CatalogReply =>
  kept.tell({ type: 'make-link', ...at(path), target })
const sizeOf = (reply: CatalogReply): number | undefined => ('entry' in reply ? reply.entry.sizeBytes : undefined)

describe('symbolic links', () => {
  test('resolve relative and absolute targets, and are not followed with isLink or on removal', () => {
    const kept = new KeptCatalog()
    makeDirectory(kept, '/a')
    kept.write('/a/file', 7)
    makeLink(kept, '/a/near', 'file')
    makeLink(kept, '/far', '/a/near')
    makeLink(kept, '/directory', 'a')
    for (const path of ['/far', '/directory/near', '/directory/../far'])
      expect(sizeOf(kept.ask({ type: 'look', ...at(path), isLink: false }))).toBe(7)
    expect(kept.ask({ type: 'look', ...at('/far'), isLink: true })).toMatchObject({ entry: { target: '/a/near' } })
    kept.tell({ type: 'remove', ...at('/far'), isDirectory: false })
    expect(sizeOf(kept.ask({ type: 'look', ...at('/a/file'), isLink: false }))).toBe(7)
  })

  test('fail with ELOOP if they form a cycle', () => {
    const kept = new KeptCatalog()
    makeLink(kept, '/one', 'other')
    makeLink(kept, '/other', 'one')
    expect(() => kept.ask({ type: 'look', ...at('/one'), isLink: false })).toThrow(fails('ELOOP'))
    expect(() => kept.write('/one', 1)).toThrow(fails('ELOOP'))
  })
})

describe('rejects a path', () => {
  test.each([
    ['256 bytes', `/${'ä'.repeat(128)}`, 'ENAMETOOLONG'],
    ['4,200 bytes', 'a/'.repeat(2_100), 'ENAMETOOLONG'],
    ['a NUL byte', '/a\0b', 'EINVAL'],
    ['a lone surrogate', '/\ud800', 'EINVAL'],
  ])('with %s', (_what, path, code) => {
    expect(() => makeDirectory(new KeptCatalog(), path)).toThrow(fails(code))
  })
})

describe('another member', () => {
  test('can read and write only as the modes allow', () => {
    const kept = new KeptCatalog()
    kept.write('/open', 1)
    kept.write('/secret', 1)
    kept.tell({ type: 'set', ...at('/secret'), mode: 0o600 })
    expect(kept.ask({ type: 'open', by: OTHER, ...at('/open') })).toMatchObject({ type: 'file' })
    expect(() => kept.ask({ type: 'open', by: OTHER, ...at('/secret') })).toThrow(fails('EACCES'))
    expect(() => kept.write('/open', 2, { by: OTHER })).toThrow(fails('EACCES'))
    expect(() => kept.write('/new', 2, { by: OTHER })).toThrow(fails('EACCES'))
    expect(() => kept.tell({ type: 'set', by: OTHER, ...at('/open'), mode: 0o777 })).toThrow(fails('EPERM'))
    kept.tell({ type: 'set', ...at('/'), mode: 0o700 })
    expect(() => kept.ask({ type: 'look', by: OTHER, ...at('/open'), isLink: false })).toThrow(fails('EACCES'))
  })

  test('can remove only their own files from a sticky directory', () => {
    const kept = new KeptCatalog()
    makeDirectory(kept, '/tmp', 0o1777)
    kept.write('/tmp/mine', 1)
    expect(kept.write('/tmp/theirs', 1, { by: OTHER })).toMatchObject({ entry: { owner: OTHER } })
    const remove = (path: string) => kept.tell({ type: 'remove', by: OTHER, ...at(path), isDirectory: false })
    expect(() => remove('/tmp/mine')).toThrow(fails('EPERM'))
    remove('/tmp/theirs')
  })
})

describe('a node', () => {
  const look = { type: 'look', place: { path: '/' }, isLink: false } as const

  test('can act only for members who have authorised it, and only for one day', () => {
    const kept = new KeptCatalog()
    const vouch = (word: Word) => kept.tell({ type: 'vouch', word }, OTHER)
    expect(() => kept.ask(look, OTHER)).toThrow(fails('SIGNATURE_REQUIRED'))
    expect(() => kept.tell({ type: 'make-directory', ...at('/d'), mode: 0o755 }, OTHER)).toThrow(
      fails('SIGNATURE_REQUIRED'),
    )
    for (const word of [
      wordOf(OWNER),
      wordOf(OTHER, { node: OTHER }),
      wordOf(OWNER, { node: OTHER, volume: 'work' }),
      { ...wordOf(OWNER, { node: OTHER }), atMs: 2 },
    ])
      expect(() => vouch(word)).toThrow(fails('SIGNATURE_INVALID'))
    vouch(wordOf(OWNER, { node: OTHER }))
    expect(kept.ask(look, OTHER)).toMatchObject({ entry: { inode: 1 } })
    kept.advance(VOUCHED_MS)
    expect(() => kept.ask(look, OTHER)).toThrow(fails('SIGNATURE_REQUIRED'))
    expect(() => vouch(wordOf(OWNER, { node: OTHER }))).toThrow(fails('STATEMENT_STALE'))
  })

  test("can read a map's blocks only with the key from opening the file", () => {
    const kept = new KeptCatalog()
    kept.write('/f', 1)
    const opened = kept.ask({ type: 'open', ...at('/f') })
    const { map, key } = (opened.type === 'file' && opened.map) || { map: 0, key: new Uint8Array(32) }
    expect(kept.ask({ type: 'block', map, key, block: 0 }, OTHER)).toMatchObject({ extents: [{ bytes: 1 }] })
    expect(() => kept.ask({ type: 'block', map: map + 1, key, block: 0 })).toThrow(fails('EACCES'))
  })
})

test('a conditional write succeeds only if the version matches', () => {
  const kept = new KeptCatalog()
  const write = (ifVersion: number) =>
    kept.tell({ type: 'write', ...at('/f'), mode: 0o644, sizeBytes: 0, stores: [], extents: [], ifVersion })
  const reply = write(0)
  const version = 'entry' in reply ? reply.entry.version : 0
  expect(() => write(0)).toThrow(fails('EEXIST'))
  write(version)
  expect(() => write(version)).toThrow(fails('ESTALE'))
})

test('enforces the quota, and frees it when a file shrinks', () => {
  const kept = new KeptCatalog({ quotaBytes: 10 })
  kept.write('/a', 6)
  expect(() => kept.write('/b', 5)).toThrow(fails('EDQUOT'))
  expect(() => kept.ask({ type: 'look', ...at('/b'), isLink: false })).toThrow(fails('ENOENT'))
  expect(() => kept.tell({ type: 'copy', from: { path: '/a' }, to: { path: '/b' } })).toThrow(fails('EDQUOT'))
  kept.write('/a', 5)
  kept.write('/b', 5)
})

describe('a large file', () => {
  const extent = { hash: '1'.repeat(64), bytes: MIB, stores: [0] }
  const block = { stores: [STORE], extents: Array.from({ length: BLOCK_EXTENTS_COUNT }, () => extent) }
  const last = { stores: [STORE], extents: [extent] }
  const sizeBytes = (2 * BLOCK_EXTENTS_COUNT + 1) * MIB
  const stage = (kept: KeptCatalog, map?: number): number => {
    const reply = kept.tell({ type: 'stage', ...(map !== undefined && { map }), ...block })
    return reply.type === 'staged' ? reply.map : Number.NaN
  }

  const keyTo = (kept: KeptCatalog): Uint8Array => {
    const opened = kept.ask({ type: 'open', ...at('/big') })
    return (opened.type === 'file' && opened.map?.key) || new Uint8Array(0)
  }
  const blockOf = (kept: KeptCatalog, map: number, key: Uint8Array, block: number): CatalogReply =>
    kept.ask({ type: 'block', map, key, block })

  test('is staged block by block and appears atomically', () => {
    const kept = new KeptCatalog()
    const map = stage(kept, stage(kept))
    expect(() => kept.ask({ type: 'open', ...at('/big') })).toThrow(fails('ENOENT'))
    const write = { type: 'write', ...at('/big'), mode: 0o644, map, ...last } as const
    expect(() => kept.tell({ ...write, sizeBytes: MIB })).toThrow(fails('EINVAL'))
    kept.tell({ ...write, sizeBytes })
    expect(kept.ask({ type: 'open', ...at('/big') })).toMatchObject({ entry: { sizeBytes }, map: { map }, ...block })
    expect(blockOf(kept, map, keyTo(kept), 2)).toMatchObject(last)
  })

  test('expires if its upload stalls', () => {
    const kept = new KeptCatalog()
    const map = stage(kept)
    kept.advance(UPLOAD_MS)
    stage(kept)
    expect(() => stage(kept, map)).toThrow(fails('ESTALE'))
  })

  test('stays readable for open readers for a while after deletion', () => {
    const kept = new KeptCatalog()
    const map = stage(kept)
    kept.tell({ type: 'write', ...at('/big'), mode: 0o644, map, ...last, sizeBytes: (BLOCK_EXTENTS_COUNT + 1) * MIB })
    const key = keyTo(kept)
    kept.tell({ type: 'remove', ...at('/big'), isDirectory: false })
    expect(blockOf(kept, map, key, 1)).toMatchObject(last)
    kept.advance(RETIRED_MS)
    makeDirectory(kept, '/later')
    expect(() => blockOf(kept, map, key, 1)).toThrow(fails('ESTALE'))
    expect(kept.catalog.rows.blocks.size).toBe(0)
  })

  test('reads as zeros in a range that was truncated and extended again', () => {
    const kept = new KeptCatalog()
    kept.write('/f', 3 * MIB)
    kept.tell({ type: 'set', ...at('/f'), sizeBytes: MIB + 5 })
    kept.tell({ type: 'set', ...at('/f'), sizeBytes: 3 * MIB })
    expect(kept.ask({ type: 'open', ...at('/f') })).toMatchObject({ extents: [{ bytes: MIB }, { bytes: 5 }] })
  })
})

test('rejects a file with an object below the write quorum', () => {
  const kept = new KeptCatalog({ quorumCount: 2 })
  expect(() => kept.write('/f', 1)).toThrow(fails('USAGE'))
})

test('a names-only listing is paginated and needs read permission', () => {
  const kept = new KeptCatalog()
  const names = Array.from({ length: 300 }, (_, at) => String(at).padStart(255, '0'))
  for (const name of names) kept.write(`/${name}`, 1)
  expect(['', names[229]!].map((after) => kept.ask({ type: 'names', ...at('/'), after }))).toEqual([
    { type: 'names', names: names.slice(0, 230), isWhole: false },
    { type: 'names', names: names.slice(230), isWhole: true },
  ])
  expect(() => kept.ask({ type: 'names', ...at(`/${names[0]}`), after: '' })).toThrow(fails('ENOTDIR'))
  kept.tell({ type: 'make-directory', ...at('/own'), mode: 0o711 })
  expect(() => kept.ask({ type: 'names', ...at('/own'), after: '', by: OTHER })).toThrow(fails('EACCES'))
})

test.each([4, 255])('lists names of %i bytes in order, in pages close to the reply size limit', (length) => {
  const kept = new KeptCatalog()
  const names = Array.from({ length: 500 }, (_, at) => String(at).padStart(4, '0').padEnd(length, 'n'))
  for (const name of names.toReversed()) kept.write(`/${name}`, 1)
  const listed: string[] = []
  for (let after = '', isWhole = false; !isWhole; after = listed.at(-1)!) {
    const page = kept.ask({ type: 'list', ...at('/'), after })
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
  const kept = new KeptCatalog()
  makeDirectory(kept, '/a')
  kept.write('/a/f', 3 * MIB)
  kept.write('/a/f', 2 * MIB)
  const drawing = kept.catalog.snapshot()[Symbol.iterator]()
  const chunks: DefinedValue[] = []
  for (let next = drawing.next(); !next.done; next = drawing.next()) {
    chunks.push(next.value)
    kept.write(`/later-${chunks.length}`, 1)
  }
  const other = new KeptCatalog()
  const take = other.catalog.restore()
  for (const chunk of chunks) take(chunk)
  expect(other.ask({ type: 'list', ...at('/'), after: '' })).toMatchObject({ entries: [{ name: 'a' }] })
  expect(other.ask({ type: 'open', ...at('/a/f') })).toEqual(kept.ask({ type: 'open', ...at('/a/f') }))
  expect(other.write('/new', 1)).toMatchObject({ entry: { inode: 4, owner: OWNER } })
})

test("applies a batch in order with the caller's permissions, and stops at the first failure", () => {
  const kept = new KeptCatalog()
  const changes = ['/a', '/a/b', '/none/c', '/d'].map(
    (path) => ({ type: 'make-directory', place: { path }, mode: 0o755 }) as const,
  )
  expect(() => kept.tell({ type: 'batch', by: OTHER, changes })).toThrow('/a: permission denied')
  expect(() => kept.tell({ type: 'batch', changes })).toThrow('/none/c: no such file')
  expect(foundIn(kept, 'true')).toEqual(['a', 'a/b'])
})
