import { describe, expect, test } from 'vitest'
import { foundIn, CatalogFixture, OTHER, OWNER } from './catalog-fixture.ts'

const place = (path: string) => ({ place: { path } })
const moving = (from: string, to: string) => ({ from: { path: from }, to: { path: to } })
const fails = (code: string) => expect.objectContaining({ code })

/** Advances time, collects garbage and returns the remaining paths. */
function namesAfter(fixture: CatalogFixture, ms: number): string[] {
  fixture.advance(ms)
  fixture.execute({ type: 'tidy' })
  return foundIn(fixture, 'true')
}

describe('a pin', () => {
  test.each([0, 7])(
    'protects a file of %i bytes from all members until it expires, even after a rename',
    (sizeBytes) => {
      const fixture = new CatalogFixture()
      fixture.write('/before', sizeBytes)
      fixture.write('/other', 1)
      fixture.execute({ type: 'pin', by: OTHER, ...place('/before'), forMs: 100 })
      fixture.execute({ type: 'pin', by: OTHER, ...place('/before'), forMs: 5 })
      fixture.execute({ type: 'rename', ...moving('/before', '/f') })
      fixture.advance(99)
      for (const change of [
        () => fixture.write('/f', 1),
        () => fixture.execute({ type: 'set', ...place('/f'), sizeBytes: 3 }),
        () => fixture.execute({ type: 'copy', ...moving('/other', '/f') }),
        () => fixture.execute({ type: 'rename', ...moving('/other', '/f') }),
        () => fixture.execute({ type: 'remove', ...place('/f'), isDirectory: false }),
      ])
        expect(change).toThrow(fails('EBUSY'))
      expect(fixture.query({ type: 'look', ...place('/f'), isLink: false })).toMatchObject({
        entry: { pins: [{ member: OTHER, leftMs: 1 }] },
      })
      fixture.advance(1)
      expect(fixture.write('/f', 1)).toMatchObject({ entry: { sizeBytes: 1 } })
    },
  )

  test("protects the file's replicas, but not those of a copy of the file", () => {
    const fixture = new CatalogFixture()
    fixture.write('/f', 1)
    fixture.execute({ type: 'pin', ...place('/f'), forMs: 100 })
    fixture.execute({ type: 'copy', ...moving('/f', '/copy') })
    const { tree } = fixture.catalog
    const mapOf = (path: string): number => tree.inode(tree.findExisting({ path }, 0).inode).map!
    expect(() =>
      fixture.execute({ type: 'drop-copy', map: mapOf('/f'), block: 0, at: 0, store: OTHER, kept: [] }),
    ).toThrow(fails('EBUSY'))
    expect(fixture.catalog.isPinned(mapOf('/copy'))).toBe(false)
  })

  test("needs read permission, and can be removed by its member or the file's owner", () => {
    const fixture = new CatalogFixture()
    fixture.write('/f', 1)
    for (const by of [OWNER, OTHER]) fixture.execute({ type: 'pin', by, ...place('/f'), forMs: 100 })
    expect(() => fixture.execute({ type: 'unpin', by: OTHER, ...place('/f'), isAll: true })).toThrow(fails('EPERM'))
    expect(fixture.execute({ type: 'unpin', ...place('/f'), isAll: false })).toMatchObject({
      entry: { pins: [{ member: OTHER }] },
    })
    expect(fixture.execute({ type: 'unpin', ...place('/f'), isAll: true })).not.toHaveProperty('entry.pins')
    fixture.execute({ type: 'set', ...place('/f'), mode: 0o600 })
    expect(() => fixture.execute({ type: 'pin', by: OTHER, ...place('/f'), forMs: 1 })).toThrow(fails('EACCES'))
  })
})

describe('a lifetime', () => {
  function withExpiring(...paths: string[]): CatalogFixture {
    const fixture = new CatalogFixture()
    for (const path of paths) {
      fixture.write(path, 1)
      fixture.execute({ type: 'set-lifetime', ...place(path), forMs: 100 })
    }
    return fixture
  }

  test('follows a renamed file, and never applies to another file that takes its name', () => {
    const fixture = withExpiring('/moved', '/removed', '/replaced', '/spared')
    fixture.execute({ type: 'rename', ...moving('/moved', '/there') })
    fixture.execute({ type: 'link', ...moving('/there', '/link') })
    fixture.execute({ type: 'remove', ...place('/removed'), isDirectory: false })
    for (const path of ['/moved', '/removed', '/new']) fixture.write(path, 1)
    fixture.execute({ type: 'rename', ...moving('/new', '/replaced') })
    fixture.execute({ type: 'set-lifetime', ...place('/spared') })
    expect(namesAfter(fixture, 99)).toContain('there')
    expect(namesAfter(fixture, 1)).toEqual(['link', 'moved', 'removed', 'replaced', 'spared'])
  })

  test('waits for pins, survives a Raft snapshot, and leaves no rows behind', () => {
    const first = withExpiring(`/${'n'.repeat(255)}`, '/f')
    first.execute({ type: 'pin', by: OTHER, ...place('/f'), forMs: 200 })
    const fixture = new CatalogFixture()
    const take = fixture.catalog.restore()
    for (const chunk of first.catalog.snapshot()) take(chunk)
    expect(namesAfter(fixture, 199)).toEqual(['f'])
    expect(namesAfter(fixture, 1)).toEqual([])
    namesAfter(fixture, 3_600_000)
    expect([fixture.catalog.volume!.usedBytes, fixture.catalog.hasGarbage]).toEqual([0, false])
  })

  test('applies only to files, and needs permission to remove them', () => {
    const fixture = withExpiring('/f')
    expect(() => fixture.execute({ type: 'set-lifetime', by: OTHER, ...place('/f'), forMs: 1 })).toThrow(
      fails('EACCES'),
    )
    expect(() => fixture.execute({ type: 'set-lifetime', ...place('/'), forMs: 1 })).toThrow(fails('EISDIR'))
  })
})

describe('a reservation', () => {
  const reserve = (fixture: CatalogFixture, by: string, bytes: number) =>
    fixture.execute({ type: 'reserve', by, ...place('/'), bytes, forMs: 100 })

  function withReserved(): CatalogFixture {
    const fixture = new CatalogFixture({ quotaBytes: 10 })
    fixture.execute({ type: 'set', ...place('/'), mode: 0o777 })
    reserve(fixture, OTHER, 6)
    return fixture
  }

  test('is protected from other writes, other reservations and a lower quota until it expires', () => {
    const fixture = withReserved()
    fixture.advance(99)
    expect(() => fixture.write('/f', 5)).toThrow(fails('EDQUOT'))
    expect(() => reserve(fixture, OWNER, 5)).toThrow(fails('EDQUOT'))
    expect(() => fixture.execute({ type: 'set-policy', quotaBytes: 5 })).toThrow(fails('EDQUOT'))
    fixture.advance(1)
    expect(fixture.write('/f', 10)).toMatchObject({ entry: { sizeBytes: 10 } })
  })

  test("is consumed by its member's writes", () => {
    const fixture = withReserved()
    fixture.write('/theirs', 2, { by: OTHER })
    fixture.write('/f', 4)
    expect(fixture.query({ type: 'volume' })).toMatchObject({
      reservations: [{ member: OTHER, bytes: 4, leftMs: 100 }],
    })
    fixture.write('/theirs', 6, { by: OTHER })
    expect(fixture.query({ type: 'volume' })).not.toHaveProperty('reservations')
  })

  test("needs a quota and write permission, and only the volume's owner can release it for others", () => {
    expect(() => reserve(new CatalogFixture(), OWNER, 1)).toThrow(fails('EINVAL'))
    expect(() => reserve(new CatalogFixture({ quotaBytes: 10 }), OTHER, 1)).toThrow(fails('EACCES'))
    const fixture = withReserved()
    expect(() => fixture.execute({ type: 'unreserve', by: OTHER, ...place('/'), isAll: true })).toThrow(fails('EPERM'))
    fixture.execute({ type: 'unreserve', ...place('/'), isAll: false })
    expect(fixture.query({ type: 'volume' })).toHaveProperty('reservations')
    fixture.execute({ type: 'unreserve', ...place('/'), isAll: true })
    expect(fixture.query({ type: 'volume' })).not.toHaveProperty('reservations')
  })
})
