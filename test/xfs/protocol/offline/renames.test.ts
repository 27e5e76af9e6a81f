// @module-tag slow
import { afterEach, expect, test, vi } from 'vitest'
import { VOLUME } from '../../../../sim/files/index.ts'
import { ROOT } from '../../../../xfs/protocol/index.ts'
import { User } from '../merge/diverged-volume.ts'
import { OfflineGrid } from './offline-grid.ts'

type Edit = (user: User) => Promise<unknown>

const chmod = (user: User, path: string, mode: number) => user.run({ type: 'set', place: { path }, mode })

/** Takes each rename as `FROM TO`, below `/d`. */
async function move(user: User, ...renames: string[]): Promise<void> {
  for (const [from, to] of renames.map((one) => one.split(' ')))
    await user.run({ type: 'rename', from: { path: `/d/${from}` }, to: { path: `/d/${to}` } })
}

/** Member 2 fills `/d`. Member 1 runs `before`, and then works offline while member 2 goes on. */
async function diverge(away: Edit, live?: Edit, before?: Edit) {
  const offline = await OfflineGrid.start(1, { quotaBytes: 30 })
  const as = <Result>(number: number, act: (user: User) => Promise<Result>) =>
    offline.run(() => act(new User(offline.at(number))))
  await as(2, async (user) => {
    await user.put({ '/d/a/': '', '/d/b/': '', '/d/a/open': 'open', '/d/b/x': 'x', '/d/f': 'f', '/d/g': 'g' }, 0o666)
    await user.put({ '/d/a/secret': 'a private text' }, 0o600)
    await user.run({ type: 'link', from: { path: '/d/a/open' }, to: { path: '/d/a/twin' } })
  })
  if (before) await as(1, before)
  await offline.isolate(1)
  await as(1, away)
  await offline.simulation.run(15_000)
  if (live) await as(2, live)
  return { offline, as }
}

/** Describes all entries below a directory, and the inodes of those that member 2 has made. */
async function describeTree(user: User, directory = '/d'): Promise<Record<string, unknown>> {
  const { names } = await user.daemon.volume.query('names', { type: 'names', place: { path: directory }, after: '' })
  const tree: Record<string, unknown> = {}
  for (const path of names.map((name) => `${directory}/${name}`)) {
    const { type, owner, mode, inode, linksCount, sizeBytes } = await user.look(path)
    tree[path] = { owner, mode, linksCount, sizeBytes, ...(!path.endsWith('new') && { inode }) }
    if (type === 'directory') Object.assign(tree, await describeTree(user, path))
  }
  return tree
}

/** Runs `act` when the offline machine's `count`th merge command has been applied. */
function afterCommit(offline: OfflineGrid, count: number, act: () => Promise<unknown>): void {
  const live = offline.at(1).volumes.of(VOLUME)
  const execute = live.execute.bind(live)
  vi.spyOn(live, 'execute').mockImplementation(async (type, command, signal) => {
    const reply = await execute(type, command, signal)
    if (command.type === 'merge' && --count === 0) await act()
    return reply
  })
}

afterEach(() => void vi.restoreAllMocks())

const RENAMES: Record<string, Edit> = {
  'a directory': (user) => move(user, 'a c'),
  'a file over another': (user) => move(user, 'a/secret f'),
  'a swap': (user) => move(user, 'a t', 'b a', 't b', 'f t', 'g f', 't g'),
  'a directory into its child': (user) => move(user, 'b a/b', 'a/b t', 'a t/a', 't a'),
  'a new hard link': (user) => user.run({ type: 'link', from: { path: '/d/a/secret' }, to: { path: '/d/l' } }),
  async 'a directory over a removed one'(user) {
    await user.remove('/d/b/x', '/d/b/')
    await move(user, 'a b')
  },
  async 'an edited directory into a new one'(user) {
    await user.put({ '/d/a/open': 'edited', '/d/new/': '' })
    await move(user, 'a new/a', 'new/a/secret z')
  },
}

test.for(Object.keys(RENAMES))('renaming %s keeps the inodes, wherever the merge is interrupted', async (name) => {
  for (let count = 1, isInterrupted = true; isInterrupted; count++) {
    const { offline, as } = await diverge(RENAMES[name]!)
    const expected = await as(1, describeTree)
    isInterrupted = false
    afterCommit(offline, count, async () => {
      isInterrupted = true
      throw new Error('interrupted')
    })
    await offline.heal()
    expect(await as(0, describeTree), `step ${count}`).toEqual(expected)
    expect([await offline.conflicts(1), offline.diskOf(1).recovered.size]).toEqual([[], 0])
  }
})

test.for([
  ['c e', true],
  ['c a', true],
  ['c e', false],
  ['new c/new', false],
] as const)('the rename %s during a merge is replayed too (interrupted: %s)', async ([rename, isInterrupted]) => {
  const { offline, as } = await diverge(async (user) => {
    await move(user, 'a c')
    await user.put({ '/d/new': 'new', '/d/c/open': 'edit' })
  })
  let expected: unknown
  afterCommit(offline, 1, async () => {
    const user = new User(offline.at(1))
    await move(user, rename)
    expected = await describeTree(user)
    if (isInterrupted) throw new Error('interrupted')
  })
  await offline.heal()
  expect(await as(0, describeTree)).toEqual(expected)
  expect(await offline.conflicts(1)).toEqual([])
})

test("a rename keeps the other side's chmod and edit", async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'a c', 'f h'),
    (user) => chmod(user, '/d/a/open', 0o600).then(() => user.put({ '/d/f': 'live' })),
  )
  await offline.heal()
  expect(await as(0, describeTree)).toMatchObject({ '/d/c/open': { mode: 0o600 }, '/d/h': { sizeBytes: 4 } })
})

/** Changes `/d/a`, and a directory of member 1's own in it. */
const CHANGES: Edit = async (user) => {
  await chmod(user, '/d/a/own', 0o700)
  await user.put({ '/d/a/open': 'edit', '/d/a/own/new': 'new' })
  await user.remove('/d/a/own/gone', '/d/a/own/empty/')
  await move(user, 'f a/own/f')
}
const OWN: Edit = (user) => user.put({ '/d/a/own/': '', '/d/a/own/empty/': '', '/d/a/own/gone': '' }, 0o666)

test.for([
  [['a e'], '/d/e', '/d/e/own'],
  [['a b/e'], '/d/b/e', '/d/b/e/own'],
  [['a t', 'b a', 't b'], '/d/b', '/d/b/own'],
  [['a/own mine', 'a mine/a'], '/d/mine/a', '/d/mine'],
] as const)(
  "changes follow the other side's renames %j, wherever the merge is interrupted",
  async ([renames, a, own]) => {
    for (let count = 1, isInterrupted = true; isInterrupted; count++) {
      const { offline, as } = await diverge(CHANGES, (user) => move(user, ...renames), OWN)
      const expected = { ...(await as(0, (user) => user.tree('/d'))), [`${own}/new`]: 'new', [`${own}/f`]: 'f' }
      for (const name of ['open', 'twin']) expected[`${a}/${name}`] = 'edit'
      for (const path of ['/d/f', `${own}/gone`, `${own}/empty/`]) delete expected[path]
      isInterrupted = false
      afterCommit(offline, count, async () => {
        isInterrupted = true
        throw new Error('interrupted')
      })
      await offline.heal()
      expect(await as(0, (user) => user.tree('/d')), `step ${count}`).toEqual(expected)
      expect(await as(0, (user) => user.look(own))).toMatchObject({ mode: 0o700 })
      expect([await offline.conflicts(1), offline.diskOf(1).recovered.size]).toEqual([[], 0])
    }
  },
)

test('a write during the merge follows a renamed directory into one that this side has renamed', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'f a/f', 'b c').then(() => user.put({ '/d/a/new': 'one' })),
    (user) => move(user, 'a b/e'),
  )
  afterCommit(offline, 1, () => new User(offline.at(1)).put({ '/d/a/new': 'two' }))
  await offline.heal()
  const tree = await as(0, (user) => user.tree('/d'))
  expect(tree).toMatchObject({ '/d/c/e/f': 'f', '/d/c/e/new': 'two' })
  expect([tree['/d/a/'], await offline.conflicts(1)]).toEqual([undefined, []])
})

test('a chmod follows a file that the other side has renamed', async () => {
  const { offline, as } = await diverge(
    (user) => chmod(user, '/d/a/own/gone', 0o600),
    (user) => move(user, 'a/own/gone b/there'),
    OWN,
  )
  await offline.heal()
  expect(await as(0, (user) => user.look('/d/b/there'))).toMatchObject({ mode: 0o600 })
})

test('a new file does not follow its directory out of one that hides it, and that is reported', async () => {
  const { offline, as } = await diverge(
    (user) => chmod(user, '/d/a/own', 0o700).then(() => user.put({ '/d/a/own/empty/new': 'new' })),
    (user) => move(user, 'a/own/empty out'),
    OWN,
  )
  await offline.heal()
  const tree = await as(0, (user) => user.tree('/d'))
  expect([tree['/d/a/own/empty/new'], tree['/d/out/new']]).toEqual(['new', undefined])
  expect(await offline.conflicts(1)).toMatchObject([{ path: '/d/a/own/empty' }])
})

test('a rename to a name that the other side has taken goes to a conflict name', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'a c').then(() => user.put({ '/d/c/open': 'edit' })),
    (user) => user.put({ '/d/c': 'live' }),
  )
  await offline.heal()
  const savedAs = `/d/c.conflict-${offline.idOf(1)}`
  expect(await as(2, (user) => user.tree('/d'))).toMatchObject({ '/d/c': 'live', [`${savedAs}/twin`]: 'edit' })
  expect(await offline.conflicts(1)).toMatchObject([{ path: '/d/c', other: { path: savedAs } }])
})

test('a rename that the member may no longer make leaves the entry where it is', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'a/open moved'),
    (user) => chmod(user, '/d/a', 0o755),
  )
  await offline.heal()
  expect(await as(0, describeTree)).not.toHaveProperty(['/d/moved'])
  expect(await offline.conflicts(1)).toMatchObject([{ kind: 'unmoved', path: '/d/a/open' }])
})

test('a save that keeps a backup still conflicts with an edit', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'f f~').then(() => user.put({ '/d/f': 'me' })),
    (user) => user.put({ '/d/f': 'you' }),
  )
  await offline.heal()
  const files = { '/d/f': 'you', '/d/f~': 'f', [`/d/f.conflict-${offline.idOf(1)}`]: 'me' }
  expect(await as(1, (user) => user.remove('/d/a/secret').then(() => user.tree('/d')))).toMatchObject(files)
})

test('a private file that was renamed and then removed does not become a conflict copy', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'a/secret f').then(() => user.remove('/d/f')),
    (user) => user.put({ '/d/f': 'live' }),
  )
  await offline.heal()
  expect(Object.values(await as(0, (user) => user.tree('/d')))).not.toContain('a private text')
})

test.for(['private', 'directory'])("a mount's rename of /%s that was under way at the cut is no copy", async (name) => {
  const offline = await OfflineGrid.start(1)
  const user = new User(offline.at(2))
  await offline.run(async () => {
    await chmod(new User(offline.at(0)), '/', 0o777)
    await user.put({ '/private': 'text', '/directory/': '', '/directory/f': 'text' }, 0o600)
  })
  const { inode } = await offline.run(() => user.look(`/${name}`))
  const { volume, volumes } = offline.at(0)
  expect(volumes.of(VOLUME).group?.role).toBe('leader')
  const batch = { type: 'mount-batch', volume: (await offline.run(() => volume.info())).id, mount: 1 } as const
  await offline.run(() => volume.execute('mount-outcomes', { ...batch, sequence: 1, changes: [{ type: 'renew' }] }))
  offline.simulation.network.partition([[offline.idOf(0)]])
  const [from, to] = [
    { at: ROOT, path: name },
    { at: ROOT, path: 'moved' },
  ]
  const changes = [{ type: 'rename', from, to, isExclusive: false, atMs: 1 } as const]
  await offline.run(() => volume.execute('mount-outcomes', { ...batch, sequence: 2, changes }))
  await offline.simulation.run(30_000)
  await offline.heal()
  expect(await offline.run(() => user.look('/moved'))).toMatchObject({ inode })
})

test('if both sides rename a directory, the member gets a private copy of only what it could read', async () => {
  const { offline, as } = await diverge(
    (user) => move(user, 'a c'),
    (user) => move(user, 'a e'),
  )
  await offline.heal()
  const tree = await as(0, describeTree)
  expect(tree).toMatchObject({ '/d/c/open': { mode: 0o600 }, '/d/e/secret': { owner: offline.idOf(2) } })
  expect(tree).not.toHaveProperty(['/d/c/secret'])
  const recovered = Array.from(offline.diskOf(1).recovered.values(), (chunks) => Buffer.concat(chunks).toString())
  expect(recovered).toEqual([expect.stringMatching(/^file \/d\/c\/secret: /)])
})

const hide: Edit = async (user) => {
  await chmod(user, '/d/b', 0o700)
  await move(user, 'f b/f')
}
const protect: Edit = (user) => move(user, 'f b/f').then(() => chmod(user, '/d/b/f', 0o644))

test.for([
  ['reach', hide],
  ['write', protect],
] as const)('an edit of a moved file that the member may no longer %s is kept in a private copy', async ([, live]) => {
  const { offline, as } = await diverge((user) => user.put({ '/d/f': 'edit' }), live)
  await offline.heal()
  const copy = `/d/f.conflict-${offline.idOf(1)}`
  const tree = await as(0, (user) => user.tree('/d'))
  expect([tree['/d/f'], tree['/d/b/f'], tree[copy]]).toEqual([undefined, 'f', 'edit'])
  expect(await as(0, (user) => user.look(copy))).toMatchObject({ owner: offline.idOf(1), mode: 0o600 })
  expect(await offline.conflicts(1)).toMatchObject([{ kind: 'closed', path: '/d/f', other: { path: copy } }])
})

test.for([true, false])('edits during a merge follow a renamed file too (interrupted: %s)', async (isInterrupted) => {
  const save = (user: User, text: string) => user.put({ '/d/t': text }, 0o666).then(() => move(user, 't f'))
  const { offline, as } = await diverge(
    (user) => save(user, '1'),
    (user) => move(user, 'f b/h'),
  )
  afterCommit(offline, 1, async () => {
    await save(new User(offline.at(1)), '22')
    if (isInterrupted) throw new Error('interrupted')
  })
  await offline.heal()
  const tree = await as(0, (user) => user.tree('/d'))
  expect([tree['/d/f'], tree['/d/b/h'], await offline.conflicts(1)]).toEqual([undefined, '22', []])
})

test("an edit conflicts with the other side's save, and does not follow the backup", async () => {
  const { offline, as } = await diverge(
    (user) => user.put({ '/d/f': 'me' }),
    (user) => move(user, 'f f~').then(() => user.put({ '/d/f': 'you' })),
  )
  await offline.heal()
  const files = { '/d/f': 'you', '/d/f~': 'f', [`/d/f.conflict-${offline.idOf(1)}`]: 'me' }
  expect(await as(0, (user) => user.tree('/d'))).toMatchObject(files)
})

test('an edit does not follow its file out of a directory that hides it', async () => {
  const { offline, as } = await diverge(
    (user) => chmod(user, '/d/a/own', 0o700).then(() => user.put({ '/d/a/own/gone': 'mine' })),
    (user) => move(user, 'a/own/gone out'),
    OWN,
  )
  await offline.heal()
  expect(await as(0, (user) => user.tree('/d'))).toMatchObject({
    '/d/out': '',
    [`/d/a/own/gone.conflict-${offline.idOf(1)}`]: 'mine',
  })
})

test('commits during a merge go into the same copy of a repository', async () => {
  const { offline, as } = await diverge(
    (user) => user.put({ '/d/r.git/main': '1', '/d/r.git/lock': '' }),
    (user) => user.put({ '/d/r.git/packed': 'p' }),
    (user) => user.put({ '/d/r.git/': '', '/d/r.git/HEAD': 'h' }, 0o666),
  )
  const user = new User(offline.at(1))
  afterCommit(offline, 1, () => user.put({ '/d/r.git/main': '22' }).then(() => user.remove('/d/r.git/lock')))
  await offline.heal()
  const copy = `/d/r.conflict-${offline.idOf(1)}.git`
  expect(await as(0, (one) => one.tree('/d/r.git'))).toEqual({ '/d/r.git/HEAD': 'h', '/d/r.git/packed': 'p' })
  expect(await as(0, (one) => one.tree(copy))).toEqual({ [`${copy}/HEAD`]: 'h', [`${copy}/main`]: '22' })
  expect(await offline.conflicts(2)).toMatchObject([{ path: '/d/r.git', other: { path: copy } }])
})
