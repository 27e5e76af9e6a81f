// @module-tag slow
import { expect, test } from 'vitest'
import { RoostError, seededRng, type Rng } from '../../../../overlay/index.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { DivergedVolume, type User } from './diverged-volume.ts'

type Tree = Record<string, string>

const rename = (user: User, from: string, to: string) =>
  user.run({ type: 'rename', from: { path: from }, to: { path: to } })
const chmod = (user: User, path: string, mode: number) => user.run({ type: 'set', place: { path }, mode })
const pick = <Item>(rng: Rng, items: readonly Item[]): Item => items[rng.below(items.length)]!
const wordsIn = (tree: Tree): string[] => Object.values(tree).flatMap((text) => text.match(/\w+/g) ?? [])

/** Merges with renames, and starts again after some of the commits. */
async function mergeWithCrashes(volume: DivergedVolume, rng: Rng): Promise<void> {
  const aroundCommit = async (commit: () => Promise<unknown>): Promise<void> => {
    await commit()
    if (rng.below(4) === 0) throw new RoostError('CANCELLED', 'crashed')
  }
  for (;;)
    try {
      const { refused } = await volume.merge({ branch: { ...volume.branch(), trees: volume.trees }, aroundCommit })
      return expect(refused).toEqual([])
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'CANCELLED') throw thrown
    }
}

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f']

test.for(seedsFrom(1, 6, 300))(
  'an edit follows its file, and shows nobody what the grid hides (seed %i)',
  async (seed) => {
    const rng = seededRng(seed)
    const [edited, moved] = [new Set<string>(), new Map<string, string>()]
    const volume = await DivergedVolume.begin({
      async base(user) {
        await user.put({
          '/open/': '',
          '/other/': '',
          ...Object.fromEntries(NAMES.map((name) => [`/open/${name}`, `base_${name}`])),
        })
        await user.put({ '/closed/': '' }).then(() => chmod(user, '/closed', 0o700))
      },
      async branch(user) {
        for (const name of NAMES.filter(() => rng.below(6) > 0)) {
          const [path, text] = [`/open/${name}`, `base_${name} branch_${name}`]
          edited.add(name)
          if (rng.below(2) === 0) await user.put({ [path]: text })
          else await user.put({ '/open/new': text }).then(() => rename(user, '/open/new', path))
          if (rng.below(4) === 0) await chmod(user, path, 0o664)
        }
      },
      async live(user) {
        for (const name of NAMES) {
          const path = pick(rng, [
            `/open/${name}`,
            `/open/${name}2`,
            `/other/${name}`,
            `/closed/${name}`,
            `/closed/${name}`,
          ])
          await rename(user, `/open/${name}`, path)
          const change = pick(rng, ['none', 'none', 'edit', 'replace', 'close'])
          if (change === 'replace') await user.remove(path)
          if (change === 'edit' || change === 'replace') await user.put({ [path]: `base_${name} live_${name}` })
          if (change === 'close') await chmod(user, path, 0o600)
          if (change === 'none' && path !== `/open/${name}`) moved.set(name, path)
        }
      },
    })
    const [before, shown] = [await volume.tree(), wordsIn(await volume.do((_owner, other) => other.readable()))]
    await mergeWithCrashes(volume, rng)
    const after = await volume.tree()
    const readable = wordsIn(await volume.do((_owner, other) => other.readable()))
    expect(readable.filter((word) => !shown.includes(word.replace('branch', 'base')))).toEqual([])
    expect(wordsIn(after)).toEqual(
      expect.arrayContaining([...wordsIn(before), ...[...edited].map((name) => `branch_${name}`)]),
    )
    for (const [name, path] of moved)
      if (edited.has(name))
        expect([after[path], after[`/open/${name}`]]).toEqual([`base_${name} branch_${name}`, undefined])
  },
)

const GIT = {
  '/.git/': '',
  '/.git/HEAD': 'head',
  '/.git/index': 'index',
  '/.git/refs/': '',
  '/.git/refs/main': 'main',
  '/.git/objects/': '',
  '/.git/objects/0': '0',
}

/** What Git's commands do to its directory. */
const GIT_COMMANDS: Record<string, (user: User, side: string) => Promise<unknown>> = {
  nothing: async () => {},
  status: (user, side) =>
    user.put({ '/.git/lock': `status ${side}` }).then(() => rename(user, '/.git/lock', '/.git/index')),
  commit: (user, side) =>
    user.put({ [`/.git/objects/${side}`]: side, '/.git/refs/main': side, '/.git/index': `commit ${side}` }),
  gc: (user, side) =>
    user
      .put({ '/.git/packed-refs': side, '/.git/pack': side })
      .then(() => user.remove('/.git/refs/main', '/.git/objects/0')),
  'branch -m': (user, side) => rename(user, '/.git/refs/main', `/.git/refs/${side}`),
}
const COMMAND_NAMES = Object.keys(GIT_COMMANDS)

test.for(COMMAND_NAMES.slice(1).flatMap((ours) => COMMAND_NAMES.map((theirs) => [ours, theirs] as const)))(
  'after git %s here and %s on the grid, each repository is one side as a whole',
  async ([ours, theirs]) => {
    let branch: Tree = {}
    const volume = await DivergedVolume.begin({
      base: (user) => user.put(GIT),
      branch: async (user) => void (branch = await GIT_COMMANDS[ours]!(user, 'branch').then(() => user.tree())),
      live: (user) => GIT_COMMANDS[theirs]!(user, 'live'),
    })
    const live = await volume.tree()
    await mergeWithCrashes(volume, seededRng(1))
    const copy = Object.entries(branch).map(([path, text]) => [path.replace('.git', '.git.conflict-laptop'), text])
    let expected: Tree = { ...live, ...Object.fromEntries(copy) }
    if (theirs === 'nothing') expected = branch
    else if (ours === 'status') expected = live
    else if (theirs === 'status')
      expected = ours === 'commit' ? branch : { ...branch, '/.git/index': live['/.git/index']! }
    expect(await volume.tree()).toEqual(expected)
  },
)

test("a Git branch that both sides have moved also appears in the grid's repository, with its objects", async () => {
  const heads = { '/.git/refs/heads/': '', '/.git/refs/heads/main': 'base', '/.git/refs/heads/idle': 'base' }
  const volume = await DivergedVolume.begin({
    base: (user) => user.put({ ...GIT, ...heads, '/.git/objects/aa/': '', '/.git/objects/aa/01': 'base' }),
    branch: (user) => user.put({ '/.git/objects/aa/02': 'branch', '/.git/refs/heads/main': 'branch' }),
    live: (user) =>
      user.put({ '/.git/packed-refs': 'live' }).then(() => user.remove('/.git/refs/heads/main', '/.git/objects/aa/01')),
  })
  const live = await volume.tree()
  await mergeWithCrashes(volume, seededRng(1))
  const merged = Object.entries(await volume.tree()).filter(([path]) => path.startsWith('/.git/'))
  expect(Object.fromEntries(merged)).toEqual({
    ...live,
    '/.git/objects/aa/01': 'base',
    '/.git/objects/aa/02': 'branch',
    '/.git/refs/heads/main.conflict-laptop': 'branch',
  })
})
