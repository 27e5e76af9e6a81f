// @module-tag slow
import { expect, test } from 'vitest'
import { VOLUME } from '../../../../sim/files/index.ts'
import {
  CONFLICTS_COUNT_MAX,
  ConflictWatch,
  listTrash,
  type ConflictChoice,
  type DataHost,
  type VolumePolicy,
} from '../../../../xfs/protocol/index.ts'
import { CatalogFixture, OTHER, OWNER } from '../catalog/catalog-fixture.ts'
import { User, type Edit } from '../merge/diverged-volume.ts'
import { OfflineGrid } from './offline-grid.ts'

/** Member 0 owns the volume and its files. Member 1 works offline while member 2 goes on. */
async function merged(edits: Record<'base' | 'away' | 'live', Edit>, policy: Partial<VolumePolicy> = {}) {
  const offline = await OfflineGrid.start(1, policy)
  const as = <Result>(number: number, act: (user: User, owner: User) => Promise<Result>) =>
    offline.run(() => act(new User(offline.at(number)), new User(offline.at(0))))
  await as(0, edits.base)
  await offline.isolate(1)
  await as(1, edits.away)
  await offline.simulation.run(15_000)
  await as(2, edits.live)
  await offline.heal()
  const resolve = (number: number, id: string, keep: ConflictChoice) =>
    as(number, (user) => user.daemon.volume.execute('done', { type: 'resolve-conflict', id, keep }))
  const tree = () => as(0, (user) => user.tree('/d'))
  const trash = async () =>
    (await as(0, (user) => listTrash(user.daemon.volume, '/', ''))).entries.flatMap(({ path, reason }) =>
      reason === 'removed' ? path : [],
    )
  return { offline, as, resolve, tree, trash, copy: `/d/f.conflict-${offline.idOf(1)}` }
}

const BOTH: Record<'base' | 'away' | 'live', Edit> = {
  base: (user) => user.put({ '/d/f': 'old' }, 0o666),
  away: (user) => user.put({ '/d/f': 'offline' }),
  live: (user) => user.put({ '/d/f': 'live' }),
}

const watchOn = (offline: OfflineGrid, number: number): ConflictWatch =>
  new ConflictWatch(offline.at(number).parts.host as DataHost, offline.at(number).volumes, () => offline.idOf(number))

test("both authors and the volume's owner see a conflict, each on their own machine", async () => {
  const { offline, copy } = await merged(BOTH)
  const [away, live] = [offline.idOf(1), offline.idOf(2)]
  for (const number of [0, 1, 2]) {
    expect(await offline.conflicts(number)).toMatchObject([
      {
        kind: 'changed',
        machine: away,
        members: [away, live],
        current: { path: '/d/f', sizeBytes: 4, author: live },
        other: { path: copy, sizeBytes: 7, author: away },
      },
    ])
    expect(watchOn(offline, number).notices()).toMatchObject([{ volume: VOLUME, count: 1 }])
  }
  expect(await offline.run(() => offline.at(0).volumes.of(VOLUME).probeConflictCount(live))).toBe(1)
})

test('a member who is not involved can neither see nor resolve a conflict', async () => {
  const { offline, resolve } = await merged({ ...BOTH, live: (_user, owner) => owner.put({ '/d/f': 'live' }) })
  const [conflict] = await offline.conflicts(1)
  expect([await offline.conflicts(2), watchOn(offline, 2).notices()]).toEqual([[], []])
  await expect(resolve(2, conflict!.id, 'both')).rejects.toMatchObject({ code: 'ENOENT' })
})

test('a conflict follows its directory, but shows nobody a path that they could not find', async () => {
  const { offline, as } = await merged(BOTH)
  await as(0, async (user) => {
    await user.put({ '/hidden/': '' }, 0o600)
    await user.run({ type: 'rename', from: { path: '/d' }, to: { path: '/hidden/secret' } })
  })
  expect(await offline.conflicts(0)).toMatchObject([{ path: '/hidden/secret/f' }])
  expect([await offline.conflicts(1), await offline.conflicts(2)]).toEqual([[], []])
})

test.for(['current', 'other', 'both'] as const)('keeping %s puts the rest in the trash', async (keep) => {
  const { offline, resolve, tree, trash, copy } = await merged(BOTH)
  await resolve(2, (await offline.conflicts(2))[0]!.id, keep)
  const expected = {
    current: [{ '/d/f': 'live' }, [copy]],
    other: [{ '/d/f': 'offline' }, ['/d/f']],
    both: [{ '/d/f': 'live', [copy]: 'offline' }, []],
  }
  expect([await tree(), await trash()]).toEqual(expected[keep])
  expect(await offline.conflicts(1)).toEqual([])
})

test('a version that has changed since it was listed is not discarded', async () => {
  const { offline, as, resolve, tree, copy } = await merged(BOTH)
  const [conflict] = await offline.conflicts(1)
  await as(2, (user) => user.put({ '/d/f': 'later' }))
  await expect(resolve(1, conflict!.id, 'other')).rejects.toMatchObject({ code: 'ESTALE' })
  expect(await tree()).toEqual({ '/d/f': 'later', [copy]: 'offline' })
})

test('resolving needs the rights of a removal, and a trash', async () => {
  const { offline, as, resolve, tree, copy } = await merged(BOTH)
  const { id } = (await offline.conflicts(1))[0]!
  await as(0, (user) => user.run({ type: 'set', place: { path: '/d' }, mode: 0o1777 }))
  await expect(resolve(1, id, 'other')).rejects.toMatchObject({ code: 'EPERM' })
  await as(0, (user) => user.daemon.volume.execute('done', { type: 'set-policy', trashMs: 0 }))
  await expect(resolve(1, id, 'current')).rejects.toThrow('keeps no trash')
  expect(await tree()).toEqual({ '/d/f': 'live', [copy]: 'offline' })
})

test('a database is kept or discarded with its logs, a directory with its contents, and a removal can win', async () => {
  const { offline, resolve, tree } = await merged({
    base: (user) => user.put({ '/d/db': 'old', '/d/gone': 'old' }, 0o666),
    away: (user) => user.put({ '/d/db-wal': 'offline', '/d/x': 'offline' }).then(() => user.remove('/d/gone')),
    live: (user) => user.put({ '/d/db-journal': 'live', '/d/gone': 'live', '/d/x/': '', '/d/x/f': 'live' }),
  })
  for (const { id } of await offline.conflicts(0)) await resolve(0, id, 'other')
  expect(await tree()).toEqual({ '/d/db': 'old', '/d/db-wal': 'offline', '/d/x': 'offline' })
})

test("a full list drops the oldest conflict of the member who adds one, and not another's", () => {
  const fixture = new CatalogFixture()
  fixture.execute({ type: 'set', place: { path: '/' }, mode: 0o777 })
  const paths = Array.from({ length: CONFLICTS_COUNT_MAX + 1 }, (_, number) => `/${number}`)
  for (const path of paths) {
    const sent = { by: path === '/0' ? OTHER : OWNER, place: { path } }
    fixture.execute({ type: 'make-link', ...sent, target: 'f' })
    fixture.execute({ type: 'add-conflict', ...sent, kind: 'restored', machine: 'm' })
  }
  expect(fixture.catalog.conflictsOf(OWNER).map(({ path }) => path)).toEqual(paths.toSpliced(1, 1))
})

test('the conflicts that an earlier release has stored on a machine move into the volume', async () => {
  const offline = await OfflineGrid.start(1)
  const user = new User(offline.at(1))
  await offline.run(() => user.put({ '/d/a': 'a', '/d/a.conflict-m': 'b', '/d/back': 'c', '/d/old': 'd' }))
  const { id } = await offline.run(() => user.daemon.volume.info())
  const atMs = Math.floor(user.daemon.runtime.wallMs)
  const conflicts = [
    { path: '/d/a', savedAs: '/d/a.conflict-m', atMs: 0 },
    { path: '/d/b', savedAs: '/d/b.conflict-m', atMs },
    { path: '/d/back', removed: 'elsewhere', atMs },
    { path: '/d/old', removed: 'here', atMs: 0 },
  ] as const
  offline.diskOf(1).merged.set(id, { aliases: [], conflicts })
  await offline.reboot(1)
  await offline.run(() => offline.at(1).offline.recordFormerConflicts(async () => offline.at(1).member))
  expect(await offline.conflicts(1)).toMatchObject([{ other: { path: '/d/a.conflict-m' } }, { path: '/d/back' }])
  expect(offline.diskOf(1).merged.get(id)?.conflicts).toEqual([])
})
