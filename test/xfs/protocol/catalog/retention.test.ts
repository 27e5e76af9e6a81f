import { describe, expect, test } from 'vitest'
import { foundIn, KeptCatalog, OTHER, OWNER } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const moving = (from: string, to: string) => ({ from: { path: from }, to: { path: to } })
const fails = (code: string) => expect.objectContaining({ code })

/** Advances time, collects garbage and returns the remaining paths. */
function namesAfter(kept: KeptCatalog, ms: number): string[] {
  kept.advance(ms)
  kept.tell({ type: 'tidy' })
  return foundIn(kept, 'true')
}

describe('a pin', () => {
  test.each([0, 7])(
    'protects a file of %i bytes from all members until it expires, even after a rename',
    (sizeBytes) => {
      const kept = new KeptCatalog()
      kept.write('/before', sizeBytes)
      kept.write('/other', 1)
      kept.tell({ type: 'pin', by: OTHER, ...place('/before'), forMs: 100 })
      kept.tell({ type: 'pin', by: OTHER, ...place('/before'), forMs: 5 })
      kept.tell({ type: 'rename', ...moving('/before', '/f') })
      kept.advance(99)
      for (const change of [
        () => kept.write('/f', 1),
        () => kept.tell({ type: 'set', ...place('/f'), sizeBytes: 3 }),
        () => kept.tell({ type: 'copy', ...moving('/other', '/f') }),
        () => kept.tell({ type: 'rename', ...moving('/other', '/f') }),
        () => kept.tell({ type: 'remove', ...place('/f'), isDirectory: false }),
      ])
        expect(change).toThrow(fails('EBUSY'))
      expect(kept.ask({ type: 'look', ...place('/f'), isLink: false })).toMatchObject({
        entry: { pins: [{ member: OTHER, leftMs: 1 }] },
      })
      kept.advance(1)
      expect(kept.write('/f', 1)).toMatchObject({ entry: { sizeBytes: 1 } })
    },
  )

  test("protects the file's replicas, but not those of a copy of the file", () => {
    const kept = new KeptCatalog()
    kept.write('/f', 1)
    kept.tell({ type: 'pin', ...place('/f'), forMs: 100 })
    kept.tell({ type: 'copy', ...moving('/f', '/copy') })
    const { tree } = kept.catalog
    const mapOf = (path: string): number => tree.inode(tree.findExisting({ path }, 0).inode).map!
    expect(() => kept.tell({ type: 'drop-copy', map: mapOf('/f'), block: 0, at: 0, store: OTHER, kept: [] })).toThrow(
      fails('EBUSY'),
    )
    expect(kept.catalog.isPinned(mapOf('/copy'))).toBe(false)
  })

  test("needs read permission, and can be removed by its member or the file's owner", () => {
    const kept = new KeptCatalog()
    kept.write('/f', 1)
    for (const by of [OWNER, OTHER]) kept.tell({ type: 'pin', by, ...place('/f'), forMs: 100 })
    expect(() => kept.tell({ type: 'unpin', by: OTHER, ...place('/f'), isAll: true })).toThrow(fails('EPERM'))
    expect(kept.tell({ type: 'unpin', ...place('/f'), isAll: false })).toMatchObject({
      entry: { pins: [{ member: OTHER }] },
    })
    expect(kept.tell({ type: 'unpin', ...place('/f'), isAll: true })).not.toHaveProperty('entry.pins')
    kept.tell({ type: 'set', ...place('/f'), mode: 0o600 })
    expect(() => kept.tell({ type: 'pin', by: OTHER, ...place('/f'), forMs: 1 })).toThrow(fails('EACCES'))
  })
})

describe('a lifetime', () => {
  function withExpiring(...paths: string[]): KeptCatalog {
    const kept = new KeptCatalog()
    for (const path of paths) {
      kept.write(path, 1)
      kept.tell({ type: 'set-lifetime', ...place(path), forMs: 100 })
    }
    return kept
  }

  test('follows a renamed file, and never applies to another file that takes its name', () => {
    const kept = withExpiring('/moved', '/removed', '/replaced', '/spared')
    kept.tell({ type: 'rename', ...moving('/moved', '/there') })
    kept.tell({ type: 'link', ...moving('/there', '/link') })
    kept.tell({ type: 'remove', ...place('/removed'), isDirectory: false })
    for (const path of ['/moved', '/removed', '/new']) kept.write(path, 1)
    kept.tell({ type: 'rename', ...moving('/new', '/replaced') })
    kept.tell({ type: 'set-lifetime', ...place('/spared') })
    expect(namesAfter(kept, 99)).toContain('there')
    expect(namesAfter(kept, 1)).toEqual(['link', 'moved', 'removed', 'replaced', 'spared'])
  })

  test('waits for pins, survives a Raft snapshot, and leaves no rows behind', () => {
    const first = withExpiring(`/${'n'.repeat(255)}`, '/f')
    first.tell({ type: 'pin', by: OTHER, ...place('/f'), forMs: 200 })
    const kept = new KeptCatalog()
    const take = kept.catalog.restore()
    for (const chunk of first.catalog.snapshot()) take(chunk)
    expect(namesAfter(kept, 199)).toEqual(['f'])
    expect(namesAfter(kept, 1)).toEqual([])
    namesAfter(kept, 3_600_000)
    expect([kept.catalog.volume!.usedBytes, kept.catalog.hasRemains]).toEqual([0, false])
  })

  test('applies only to files, and needs permission to remove them', () => {
    const kept = withExpiring('/f')
    expect(() => kept.tell({ type: 'set-lifetime', by: OTHER, ...place('/f'), forMs: 1 })).toThrow(fails('EACCES'))
    expect(() => kept.tell({ type: 'set-lifetime', ...place('/'), forMs: 1 })).toThrow(fails('EISDIR'))
  })
})

describe('a reservation', () => {
  const reserve = (kept: KeptCatalog, by: string, bytes: number) =>
    kept.tell({ type: 'reserve', by, ...place('/'), bytes, forMs: 100 })

  function withReserved(): KeptCatalog {
    const kept = new KeptCatalog({ quotaBytes: 10 })
    kept.tell({ type: 'set', ...place('/'), mode: 0o777 })
    reserve(kept, OTHER, 6)
    return kept
  }

  test('is protected from other writes, other reservations and a lower quota until it expires', () => {
    const kept = withReserved()
    kept.advance(99)
    expect(() => kept.write('/f', 5)).toThrow(fails('EDQUOT'))
    expect(() => reserve(kept, OWNER, 5)).toThrow(fails('EDQUOT'))
    expect(() => kept.tell({ type: 'set-policy', quotaBytes: 5 })).toThrow(fails('EDQUOT'))
    kept.advance(1)
    expect(kept.write('/f', 10)).toMatchObject({ entry: { sizeBytes: 10 } })
  })

  test("is consumed by its member's writes", () => {
    const kept = withReserved()
    kept.write('/theirs', 2, { by: OTHER })
    kept.write('/f', 4)
    expect(kept.ask({ type: 'volume' })).toMatchObject({ reservations: [{ member: OTHER, bytes: 4, leftMs: 100 }] })
    kept.write('/theirs', 6, { by: OTHER })
    expect(kept.ask({ type: 'volume' })).not.toHaveProperty('reservations')
  })

  test("needs a quota and write permission, and only the volume's owner can release it for others", () => {
    expect(() => reserve(new KeptCatalog(), OWNER, 1)).toThrow(fails('EINVAL'))
    expect(() => reserve(new KeptCatalog({ quotaBytes: 10 }), OTHER, 1)).toThrow(fails('EACCES'))
    const kept = withReserved()
    expect(() => kept.tell({ type: 'unreserve', by: OTHER, ...place('/'), isAll: true })).toThrow(fails('EPERM'))
    kept.tell({ type: 'unreserve', ...place('/'), isAll: false })
    expect(kept.ask({ type: 'volume' })).toHaveProperty('reservations')
    kept.tell({ type: 'unreserve', ...place('/'), isAll: true })
    expect(kept.ask({ type: 'volume' })).not.toHaveProperty('reservations')
  })
})
