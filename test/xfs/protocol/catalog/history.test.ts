import { describe, expect, test } from 'vitest'
import { seededRng } from '../../../../overlay/index.ts'
import { CHANGES_COUNT_MAX } from '../../../../xfs/protocol/catalog/history/change-log.ts'
import { TRASH_COUNT_MAX } from '../../../../xfs/protocol/catalog/history/trash.ts'
import { SLOW } from '../../../support/long-test.ts'
import { CatalogFixture, foundIn, OTHER } from './catalog-fixture.ts'
import { DAY_MS, History } from './history-fixture.ts'

const withCode = (code: string) => expect.objectContaining({ code })

describe('undelete', () => {
  test('brings back the latest deletion of a tree with its permissions and hard links', async () => {
    const volume = new History()
    volume.mkdir('/d', 0o750)
    volume.write('/d/lock', 1)
    volume.remove('/d/lock')
    volume.advance(60_000)
    const files = Array.from({ length: 300 }, (_, at) => `/d/${at}`)
    for (const path of files) volume.write(path, 5)
    volume.execute({ type: 'set', place: { path: '/d/0' }, mode: 0o600, owner: OTHER, modifiedMs: 7 })
    volume.pair('link', '/d/0', '/d/z')
    volume.remove(...files, '/d/z', '/d')
    expect(volume.catalog.chargedBytes).toBe(0)
    volume.reload()
    expect(await volume.undelete('/d')).toMatchObject({ restoredCount: 302, otherCount: 1, failures: [] })
    expect(volume.stat('/d').mode).toBe(0o750)
    expect(volume.stat('/d/z')).toMatchObject({ mode: 0o600, owner: OTHER, modifiedMs: 7, linksCount: 2 })
    expect(volume.catalog.chargedBytes).toBe(1_500)
    expect(volume.trash().map(({ path }) => path)).toEqual(['/d/lock'])
  })

  const amend = (volume: History, keptBytes: number): unknown => {
    const { inode: at, version: ifVersion } = volume.stat('/a')
    const chunks = { pieces: [], stores: [], extents: [] }
    return volume.execute({ type: 'amend', place: { at, path: '' }, keptBytes, sizeBytes: 9, ifVersion, ...chunks })
  }

  test.each<[string, (volume: History) => unknown]>([
    ['a write', (volume) => volume.write('/a', 9)],
    ['a rename', (volume) => volume.pair('rename', '/b', '/a')],
    ['a truncation', (volume) => volume.execute({ type: 'set', place: { path: '/a' }, sizeBytes: 0 })],
    ['a rewrite by inode', (volume) => amend(volume, 0)],
  ])('undoes %s and keeps the current file', async (_, overwrite) => {
    const volume = new History()
    for (const [at, path] of ['/a', '/a.replaced', '/b'].entries()) volume.write(path, at + 1)
    overwrite(volume)
    const { version } = volume.stat('/a')
    expect((await volume.undelete('/a', { to: '/a.replaced' })).failures).toEqual([withCode('EEXIST')])
    expect((await volume.undelete('/a')).movedAside).toEqual([{ path: '/a', to: '/a.replaced-2' }])
    expect([volume.stat('/a').sizeBytes, volume.stat('/a.replaced-2').version]).toEqual([1, version])
  })

  test('undoes an S3 overwrite and delete, whose maps repair treats as deleted', async () => {
    const volume = new History()
    volume.write('/a', 5)
    const source = { type: 'data', stores: [], extents: [] } as const
    volume.execute({ type: 'put-key', key: 'a', sizeBytes: 0, source, note: { tag: 'tag' } })
    volume.execute({ type: 'delete-key', key: 'a' })
    expect(volume.catalog.maps.listDeleted().size).toBe(1)
    for (const sizeBytes of [0, 5]) {
      await volume.undelete('/a')
      expect(volume.stat('/a').sizeBytes).toBe(sizeBytes)
    }
  })

  test('has nothing after an append, or in a volume without a trash', async () => {
    const volume = new History()
    volume.write('/a', 1)
    amend(volume, 1)
    volume.execute({ type: 'set-policy', trashMs: 0 })
    volume.remove('/a')
    await expect(volume.undelete('/a')).rejects.toMatchObject({
      code: 'ENOENT',
      hint: expect.stringContaining('--trash'),
    })
  })

  test('respects permissions and the quota', async () => {
    const volume = new History()
    volume.mkdir('/private', 0o700)
    volume.mkdir('/open', 0o777)
    for (const path of ['/private/a', '/b']) volume.write(path, 5)
    volume.execute({ type: 'set', place: { path: '/b' }, mode: 0o600 })
    volume.remove('/private/a', '/private', '/b')
    expect(volume.trash(OTHER)).toEqual([])
    for (const { id, path } of volume.trash()) {
      const hidden = { place: { path }, ids: [id], to: { path: '/open/a' }, movesAside: false }
      expect(volume.execute({ type: 'undelete', by: OTHER, ...hidden })).toMatchObject({
        outcomes: [{ code: 'ENOENT' }],
      })
    }
    volume.execute({ type: 'set-policy', quotaBytes: 9 })
    await volume.undelete('/private/a')
    expect(volume.stat('/private').mode).toBe(0o700)
    expect((await volume.undelete('/b')).failures).toEqual([withCode('EDQUOT')])
  })

  test('evicts the oldest entry at the limit', SLOW, () => {
    const volume = new History()
    for (let count = 0; count < TRASH_COUNT_MAX + 2; count++) volume.write('/a', count + 1)
    const { trash } = volume.catalog.rows.history
    expect([trash.size, trash.entriesFrom('').next().value?.[1].inode.sizeBytes]).toEqual([TRASH_COUNT_MAX, 2])
  })

  test.each([1, 2, 3])('neither loses nor leaks a map among snapshots and links (seed %i)', async (seed) => {
    const [volume, rng] = [new History(), seededRng(seed)]
    const { rows, maps } = volume.catalog
    const path = (): string => `/${rng.below(4)}`
    const steps = [
      () => volume.write(path(), 1 + rng.below(9)),
      () => volume.remove(path()),
      () => volume.pair(rng.below(2) ? 'rename' : 'link', path(), path()),
      () => volume.undelete(path(), { to: rng.below(3) ? undefined : path() }),
      () => volume.execute({ type: rng.below(2) ? 'make-snapshot' : 'remove-snapshot', name: `s${rng.below(2)}` }),
      () => volume.advance(DAY_MS / 4),
      () => volume.reload(),
    ]
    for (let count = 0; count < 400; count++) {
      try {
        await steps[rng.below(steps.length)]!()
      } catch (error: any) {
        if (!['ENOENT', 'EEXIST'].includes(error.code)) throw error
      }
      volume.tidy()
      const trees = [rows, ...Array.from(rows.snapshots.entriesFrom(''), ([key]) => rows.past.get(key)!)]
      const inodes = trees.flatMap((tree) => Array.from(tree.inodes.entriesFrom(''), ([, inode]) => inode))
      inodes.push(...Array.from(rows.history.trash.entriesFrom(''), ([, { inode }]) => inode))
      expect(inodes.filter(({ map }) => map !== undefined && !maps.exists(map))).toEqual([])
    }
    volume.remove(...foundIn(volume, 'true'))
    for (const [, { name }] of [...rows.snapshots.entriesFrom('')]) volume.execute({ type: 'remove-snapshot', name })
    volume.tidy()
    volume.advance(DAY_MS)
    volume.tidy()
    expect([rows.blocks.size, rows.history.trashByPath.size, volume.catalog.chargedBytes]).toEqual([0, 0, 0])
  })
})

describe('a watch', () => {
  test('resumes after a restart, and shows what its member may see below its path', () => {
    const volume = new History()
    volume.mkdir('/d')
    volume.mkdir('/d/private', 0o711)
    const { cursor } = volume.changes('/d')
    volume.write('/d/private/a', 1)
    volume.pair('rename', '/d/private/a', '/d/b')
    volume.reload()
    volume.pair('link', '/d/b', '/d2')
    volume.execute({ type: 'set', place: { path: '/d2' }, mode: 0o600 })
    volume.remove('/d/private')
    const last = ['metadata /d/b', 'remove /d/private']
    expect(volume.events('/d', cursor)).toEqual([
      'create /d/private/a',
      'write /d/private/a',
      'rename /d/private/a /d/b',
      ...last,
    ])
    expect(volume.events('/d', cursor, OTHER)).toEqual(['create /d/b', ...last])
    const later = volume.changes('/d/b').cursor
    volume.pair('rename', '/d', '/e')
    expect(volume.events('/d/b', later)).toEqual(['remove /d'])
  })

  test('returns every change, or fails once one is gone', () => {
    const volume = new History()
    const { cursor } = volume.changes('/')
    const touch = (): unknown => volume.execute({ type: 'set', place: { path: '/' }, modifiedMs: 1 })
    for (let count = 0; count < CHANGES_COUNT_MAX; count++) touch()
    const pages = [volume.changes('/', cursor)]
    while (pages.at(-1)!.hasMore) pages.push(volume.changes('/', pages.at(-1)!.cursor))
    expect(pages.flatMap(({ events }) => events).length).toBe(CHANGES_COUNT_MAX)
    touch()
    expect(() => volume.changes('/', cursor)).toThrow(withCode('CURSOR_EXPIRED'))
  })

  test('rejects the cursor of another volume, or of a change that a recovery has lost', () => {
    const volume = new History()
    const saved = [...volume.catalog.snapshot()]
    volume.mkdir('/lost')
    const { cursor } = volume.changes('/')
    volume.reload(saved)
    volume.startGeneration(1)
    volume.mkdir('/new')
    for (const stale of [cursor, 'ffffffffffff-0'])
      expect(() => volume.changes('/', stale)).toThrow(withCode('CURSOR_EXPIRED'))
    expect(() => volume.changes('/', 'now')).toThrow(withCode('USAGE'))
  })
})

test("only the leader makes automatic snapshots, once in a period and outside the owner's limit", () => {
  const volume = new History()
  volume.execute({ type: 'set-policy', schedule: { everyMs: DAY_MS, keptCount: 2 } })
  const automatic = { type: 'make-snapshot', name: 'first', isAutomatic: true } as const
  expect(() => volume.execute(automatic, OTHER)).toThrow(withCode('DENIED'))
  volume.execute(automatic)
  volume.mkdir('/d')
  volume.execute({ ...automatic, name: 'second' })
  for (let count = 0; count < 1_000; count++) volume.execute({ type: 'make-snapshot', name: `s${count}` })
  expect(volume.catalog.rows.snapshots.size).toBe(1_001)
})

test('removing the pin of an expired file deletes it', () => {
  const volume = new CatalogFixture()
  volume.write('/a', 1)
  volume.execute({ type: 'pin', place: { path: '/a' }, forMs: DAY_MS })
  volume.execute({ type: 'set-lifetime', place: { path: '/a' }, forMs: 1 })
  volume.advance(1_000)
  volume.execute({ type: 'tidy' })
  volume.execute({ type: 'rename', from: { path: '/a' }, to: { path: '/b' } })
  volume.execute({ type: 'tidy' })
  volume.execute({ type: 'unpin', place: { path: '/b' }, isAll: false })
  volume.execute({ type: 'tidy' })
  expect(foundIn(volume, 'true')).toEqual([])
})
