// @module-tag slow
import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { conflictName, OBJECT_BYTES_MAX } from '../../../../xfs/protocol/index.ts'
import { archiveCommand } from '../catalog/archive-fixture.ts'
import { DivergedVolume, type Edit, type User } from './diverged-volume.ts'

const chmod = (user: User, path: string, mode: number) => user.run({ type: 'set', place: { path }, mode })
const rename = (user: User, from: string, to: string) =>
  user.run({ type: 'rename', from: { path: from }, to: { path: to } })

/** Every kind of change against every kind of change. */
const MIXED: Record<'base' | 'branch' | 'live', Edit> = {
  base: (user) =>
    user.put({
      ...{ '/edit': 'old', '/both.txt': 'old', '/same': 'old', '/gone': 'old', '/kept': 'old', '/back': 'old' },
      ...{ '/a/': '', '/a/f': 'old', '/b/': '', '/b/f': 'old', '/c/': '', '/c/f': 'old', '/d/': '', '/d/f': 'old' },
      ...{ '/to-dir': 'old', '/moved': 'moved', '/link': '->old', '/theirs': 'old' },
    }),
  async branch(user) {
    await user.remove('/gone', '/kept', '/a/f', '/a/', '/b/f', '/b/', '/d/f', '/d/', '/to-dir', '/link')
    await rename(user, '/moved', '/renamed')
    await user.put({
      ...{
        '/edit': 'branch',
        '/both.txt': 'branch',
        '/same': 'new',
        '/back': 'branch',
        '/c/f': 'branch',
        '/empty': '',
      },
      ...{ '/d': 'branch', '/to-dir/': '', '/to-dir/f': 'branch', '/link': '->new' },
      ...{ '/x/': '', '/x/f': 'branch', '/y': 'branch' },
    })
  },
  async live(user) {
    await user.remove('/back', '/c/f', '/c/')
    await user.put({ '/both.txt': 'live!!', '/same': 'new', '/kept': 'live', '/b/new': 'live', '/theirs': 'live' })
    await user.put({ '/x': '->/b', '/y/': '' })
  },
}
const MERGED = {
  ...{ '/edit': 'branch', '/same': 'new', '/kept': 'live', '/back': 'branch', '/theirs': 'live', '/empty': '' },
  ...{ '/both.txt': 'live!!', '/both.conflict-laptop.txt': 'branch', '/renamed': 'moved', '/link': '->new' },
  ...{
    '/b/': '',
    '/b/new': 'live',
    '/c/': '',
    '/c/f': 'branch',
    '/d': 'branch',
    '/to-dir/': '',
    '/to-dir/f': 'branch',
  },
  ...{ '/x': '->/b', '/x.conflict-laptop/': '', '/x.conflict-laptop/f': 'branch' },
  ...{ '/y/': '', '/y.conflict-laptop': 'branch' },
}

test('applies what only the branch has changed, and keeps both sides of a conflict', async () => {
  const volume = await DivergedVolume.begin(MIXED)
  const { conflicts, refused } = await volume.merge()
  expect(await volume.tree()).toEqual(MERGED)
  expect([conflicts.map(({ kind, path }) => `${kind} ${path}`), refused]).toEqual([
    ['restored /back', 'changed /both.txt', 'restored /c/f', 'changed /x', 'changed /y', 'removed /kept'],
    [],
  ])
  const lasting = conflicts.filter(({ kind }) => kind !== 'restored')
  expect(await volume.merge()).toEqual({ mergedCount: 0, conflicts: lasting, refused })
})

test('ends in the same state if it is interrupted after every commit', async () => {
  const volume = await DivergedVolume.begin(MIXED)
  const crash = (commit: () => Promise<unknown>) =>
    commit().then(() => Promise.reject(new RoostError('CANCELLED', 'crashed')))
  let crashesCount = 0
  while (!(await volume.merge({ aroundCommit: crash }).catch(() => undefined))) expect(++crashesCount).toBeLessThan(50)
  expect(crashesCount).toBeGreaterThan(15)
  expect(await volume.tree()).toEqual(MERGED)
})

test.each([
  ['an edit', (user: User) => user.put({ '/f': 'branch' }), { '/f.conflict-laptop': 'branch' }],
  ['a removal', (user: User) => user.remove('/f'), {}],
])('a writer who comes just before %s is not overwritten', async (_name, branch, copies) => {
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ '/f': 'old' }).then(() => chmod(user, '/f', 0o666)),
    branch,
  })
  await volume.merge({ aroundCommit: (commit, other) => other.put({ '/f': 'racer' }).then(commit) })
  expect(await volume.tree()).toEqual({ '/f': 'racer', ...copies })
})

test('a rename does not move a file that another writer has just put under the old name', async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => chmod(user, '/', 0o777).then(() => user.put({ '/f': 'old' })),
    branch: (user) => rename(user, '/f', '/g'),
  })
  let race: Promise<unknown> | undefined
  await volume.merge({
    branch: { ...volume.branch(), trees: volume.trees },
    aroundCommit: (commit, other) =>
      (race ??= other.remove('/f').then(() => other.put({ '/f': 'racer' }))).then(commit),
  })
  expect(await volume.tree()).toEqual({ '/f': 'racer', '/g': 'old' })
})

test('compares every chunk, and numbers a conflict name that other contents have', async () => {
  const start = 'x'.repeat(OBJECT_BYTES_MAX)
  const volume = await DivergedVolume.begin({
    branch: (user) => user.put({ '/f': `${start}b` }),
    live: (user) => user.put({ '/f': `${start}l`, '/f.conflict-laptop': `${start}e` }),
  })
  expect((await volume.merge()).conflicts).toEqual([{ kind: 'changed', path: '/f', savedAs: '/f.conflict-laptop-2' }])
  expect(Object.values(await volume.tree()).map((text) => text.replace(start, ''))).toEqual(['l', 'e', 'b'])
})

test('without a base it removes nothing, and replaces only files that predate the divergence', async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ '/edit': 'old', '/both': 'old', '/gone': 'old', '/same': 'old' }),
    branch: (user) => user.put({ '/edit': 'branch', '/both': 'branch' }).then(() => user.remove('/gone')),
    live: (user) => user.put({ '/both': 'live' }),
  })
  const liveVersionMin = (await volume.do((user) => user.look('/both'))).version
  await volume.merge({ branch: volume.branch({ base: undefined, liveVersionMin }) })
  expect(await volume.tree()).toEqual({
    ...{ '/edit': 'branch', '/both': 'live', '/both.conflict-laptop': 'branch', '/gone': 'old', '/same': 'old' },
  })
})

test('a database is never paired with a log from the other side', async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ '/a.db': 'a', '/b.db': 'b', '/c.db': 'c', '/c.db-wal': 'old', '/d.db': 'd' }),
    async branch(user) {
      await user.put({ '/a.db-wal': 'branch', '/a.db-shm': 'shm', '/b.db': 'branch', '/c.db': 'branch' })
      await user.put({ '/d.db-wal': 'branch' })
      await user.remove('/c.db-wal')
    },
    live: (user) => user.put({ '/a.db': 'live', '/b.db-journal': 'live' }).then(() => user.remove('/d.db')),
  })
  await volume.merge()
  expect(await volume.tree()).toEqual({
    ...{ '/a.db': 'live', '/a.conflict-laptop.db': 'a', '/a.conflict-laptop.db-wal': 'branch' },
    ...{ '/b.db': 'b', '/b.db-journal': 'live', '/b.conflict-laptop.db': 'branch' },
    ...{ '/c.db': 'branch', '/d.db': 'd', '/d.db-wal': 'branch' },
  })
})

test('a file that a program has locked counts as changed', async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ '/db': 'old' }),
    branch: (user) => user.put({ '/db-wal': 'branch' }),
  })
  await volume.do((user) => user.run({ type: 'lock', place: { path: '/db' }, handle: 1, from: 0, isExclusive: false }))
  await volume.merge()
  expect(await volume.tree()).toEqual({
    '/db': 'old',
    '/db.conflict-laptop': 'old',
    '/db.conflict-laptop-wal': 'branch',
  })
})

test('keeps owners and permissions, and shows nobody what either side has hidden', async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => chmod(user, '/', 0o777).then(() => user.put({ '/closed': 'old', '/secret': 'old' })),
    async branch(owner, other) {
      await other.put({ '/theirs': 'branch', '/home/': '', '/home/f': 'branch' }, 0o640)
      const changes = [{ of: 'member', member: owner.daemon.member.id, rights: 4, isDefault: false }] as const
      await other.run({ type: 'set-access', place: { path: '/home' }, changes })
      await chmod(other, '/home', 0o700)
      await other.run({ type: 'set-attributes', place: { path: '/theirs' }, given: { a: Uint8Array.of(1) }, gone: [] })
      await other.run({ type: 'set', place: { path: '/theirs' }, modifiedMs: 5 })
      await owner.put({ '/both': 'branch', '/secret': 'branch' })
      for (const path of ['/closed', '/secret']) await chmod(owner, path, 0o600)
    },
    async live(owner) {
      await owner.put({ '/both': 'live' }, 0o600)
      await owner.put({ '/home/': '', '/closed': 'live' })
      await chmod(owner, '/secret', 0o666)
    },
  })
  await volume.merge()
  const look = (path: string) => volume.do((user) => user.look(path))
  const [owner, members] = [volume.otherId, { [(await look('/')).owner]: 4 }]
  const attributes = { a: Uint8Array.of(1) }
  expect(await look('/theirs')).toMatchObject({ owner, mode: 0o640, modifiedMs: 5, attributes })
  expect(await look('/home.conflict-laptop')).toMatchObject({ owner, mode: 0o700, members })
  for (const path of ['/closed', '/both.conflict-laptop', '/secret'])
    expect(await look(path)).toMatchObject({ mode: 0o600 })
  expect(await volume.tree()).toMatchObject({
    '/closed': 'live',
    '/secret': 'branch',
    '/home.conflict-laptop/f': 'branch',
  })
})

test('if both sides have changed permissions, only those that both allow remain', async () => {
  const modes = (user: User, of: Record<string, number>) =>
    Promise.all(Object.entries(of).map(([path, mode]) => chmod(user, path, mode)))
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ '/dir/': '', '/f': '', '/shared/': '', '/wider': '' }),
    branch: (user) =>
      modes(user, { '/dir': 0o750, '/f': 0o640, '/shared': 0o751, '/wider': 0o664 }).then(() =>
        user.put({ '/dir/new': '' }),
      ),
    async live(user, other) {
      await modes(user, { '/dir': 0o1705, '/f': 0o604, '/wider': 0o646 })
      const changes = [{ of: 'member', member: other.daemon.member.id, rights: 7, isDefault: false }] as const
      await user.run({ type: 'set-access', place: { path: '/shared' }, changes })
    },
  })
  const expected = { '/dir': 0o1700, '/f': 0o600, '/shared': 0o711, '/wider': 0o644 }
  expect((await volume.merge()).conflicts).toEqual(Object.keys(expected).map((path) => ({ kind: 'permissions', path })))
  for (const [path, mode] of Object.entries(expected))
    expect(await volume.do((user) => user.look(path))).toMatchObject({ mode })
  expect(await volume.tree()).toHaveProperty(['/dir/new'])
})

test("a member cannot merge beyond their rights, and a refused rename keeps the file's old name", async () => {
  const volume = await DivergedVolume.begin({
    base: (user) => chmod(user, '/', 0o777).then(() => user.put({ '/shut/': '', '/f': 'old', '/g': 'old' })),
    branch: (user) => rename(user, '/f', '/shut/f').then(() => user.put({ '/g': 'branch', '/new': 'branch' })),
  })
  const { refused } = await volume.merge({ isOther: true })
  expect(refused.map(({ path, code }) => `${path} ${code}`)).toEqual(['/shut/f EACCES', '/f EACCES'])
  expect(await volume.tree()).toEqual({
    ...{ '/shut/': '', '/f': 'old', '/g': 'old', '/g.conflict-laptop': 'branch', '/new': 'branch' },
  })
  expect(await volume.do((user) => user.look('/new'))).toMatchObject({ owner: volume.otherId })
  const { owner } = await volume.do((user) => user.look('/'))
  const action = { type: 'create', kind: 'file', sizeBytes: 0, access: { owner, mode: 0o644 } } as const
  const forged = { type: 'merge', directory: 1, changes: [{ place: { path: '/forged' }, action }] } as const
  await expect(volume.do((_owner, other) => other.run(forged))).rejects.toMatchObject({ code: 'EPERM' })
})

test('a database that exceeds the quota with its log is refused as a whole', async () => {
  const volume = await DivergedVolume.begin(
    { branch: (user) => user.put({ '/db': '1234', '/db-wal': '1234' }), live: (user) => user.put({ '/f': '1234' }) },
    { quotaBytes: 10 },
  )
  expect((await volume.merge()).refused).toMatchObject([{ path: '/db', code: 'EDQUOT' }])
  expect(await volume.tree()).toEqual({ '/f': '1234' })
})

test('a conflict name keeps the extension and fits into 255 bytes', () => {
  expect(conflictName('.profile', 'my/laptop')).toBe('.profile.conflict-my_laptop')
  expect(conflictName('a.tar.gz', 'pc', 3)).toBe('a.tar.conflict-pc-3.gz')
  expect(conflictName(`${'é'.repeat(125)}.txt`, 'pc', 1, 8)).toBe(`${'é'.repeat(115)}.conflict-pc.txt`)
})

test('refuses a freed file that the branch has renamed, and keeps its old name', async () => {
  const volume = await DivergedVolume.begin({
    async base(user) {
      await user.put({ '/old': 'precious' })
      const query = { type: 'archive-list', place: { path: '/old' }, after: '', isFreedOnly: false } as const
      await user.daemon.volume.execute(
        'archived',
        archiveCommand(await user.daemon.volume.query('archive-list', query)),
      )
    },
    branch: (user) => rename(user, '/old', '/new'),
  })
  expect((await volume.merge()).refused[0]).toMatchObject({ path: '/new', code: 'FILE_ARCHIVED' })
  expect(await volume.do((owner) => owner.look('/old'))).toMatchObject({ archived: 'freed' })
})
