// @module-tag slow
import { expect, test, vi } from 'vitest'
import { RoostError, seededRng } from '../../../../overlay/index.ts'
import { drawPeerId } from '../../../../sim/engine/peer-ids.ts'
import { AccessRules, FILE_TYPE } from '../../../../xfs/protocol/index.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { OTHER, OWNER, signAuthorization, STORE } from './catalog-fixture.ts'
import { History } from './history-fixture.ts'

/**
 * Runs random commands as four members, and after each asks the catalog who can open what. Every write has a size of its
 * own, which identifies its data wherever that goes. The test knows nothing of how permissions are evaluated.
 */

const others = seededRng(2)
const MEMBERS = [OTHER, drawPeerId(others), drawPeerId(others)]
const DIRECTORIES = ['', '/a', '/b', '/a/c', '/b/c']
const MODES = {
  file: [0o644, 0o644, 0o640, 0o600, 0o664, 0o604],
  directory: [0o777, 0o777, 0o755, 0o770, 0o750, 0o700],
}

/** What a command may do to the readers of existing data. */
type Effect =
  | { readonly is: 'nothing' }
  | { readonly is: 'permissions' | 'grouping' }
  /** It puts the entry at `from` in another directory. */
  | { readonly is: 'placing'; readonly from: string }
  /** It brings back deleted or earlier data. */
  | { readonly is: 'restoring' }
  /** It gives the file at `path`, if there is one, new data. */
  | { readonly is: 'writing'; readonly path: string }

class Run {
  readonly volume = new History()
  readonly log: string[] = []
  readonly #rng
  /** Each run uses few directories and few kinds of command, so that they meet often. */
  readonly #directories: string[]
  readonly #kinds: number[]
  #size = 0
  #sequence = 0

  constructor(seed: number) {
    this.#rng = seededRng(seed)
    this.#directories = [this.pick(DIRECTORIES.slice(1)), this.pick(DIRECTORIES)]
    // Every run writes files, changes modes, and restores in one of the last three ways.
    this.#kinds = [0, 4, 4, this.pick([-1, -2, -3]), ...Array.from({ length: 7 }, () => this.#rng.below(1_000))]
    for (const by of MEMBERS.slice(1)) this.volume.execute({ type: 'vouch', by, word: signAuthorization(by) })
    this.volume.execute({ type: 'set-group', name: 'lab', given: MEMBERS.slice(0, 2), gone: [] })
    this.volume.execute({ type: 'set-group', name: 'board', given: MEMBERS.slice(1, 2), gone: [] })
    this.volume.execute({ type: 'set', place: { path: '/' }, mode: 0o777 })
    for (const path of DIRECTORIES.slice(1)) this.volume.mkdir(path, 0o777)
    for (const path of new Set(this.#directories)) this.volume.write(`${path}/f`, ++this.#size)
    this.volume.execute({ type: 'make-snapshot', name: 's' })
  }

  pick<One>(choices: readonly One[]): One {
    return choices[this.#rng.below(choices.length)]!
  }

  /** Returns a random command, and what it may do. */
  next(): [command: any, effect: Effect] {
    const file = () => `${this.pick(this.#directories)}/${this.pick(['f', 'f', 'g', 'h'])}`
    const [path, from, directory] = [file(), file(), this.pick(this.#directories) || '/a']
    const either = this.pick([path, path, path, directory, directory, '/'])
    const mode = this.pick(either === path ? MODES.file : MODES.directory)
    const fileMode = this.pick(MODES.file)
    const sizeBytes = ++this.#size
    const data = { stores: [STORE], extents: [{ hash: '0'.repeat(64), bytes: sizeBytes, stores: [0] }] }
    const [place, pair, note] = [{ path }, { from: { path: from }, to: { path } }, { tag: '' }]
    const [nothing, permissions, restoring] = (['nothing', 'permissions', 'restoring'] as const).map((is) => ({ is }))
    const writing = { is: 'writing', path } as const
    const placing = parentOf(from) === parentOf(path) ? nothing : { is: 'placing', from }
    const saved = `/.snap/${this.pick(['s', 's', 't'])}${this.pick([path, from])}`
    const copyOf = (source: string) => {
      const { version = 0, sizeBytes: size = 0, mode: own = 0 } = this.stat(source) ?? {}
      const copy = { type: 'copy', key: source.slice(1), version }
      return { type: 'put-key', key: path.slice(1), sizeBytes: size, source: copy, note, mode: own & 0o777 }
    }
    const mount = (change: object) => ({
      ...{ type: 'mount-batch', volume: 'home-000000000000', mount: 1, sequence: ++this.#sequence },
      changes: [change],
    })
    const entry = { of: 'member', member: this.pick(MEMBERS), isDefault: this.pick([false, false, true]) }
    const trashed = this.pick([undefined, ...this.volume.trash()].reverse().slice(0, 4))
    const undelete = {
      type: 'undelete',
      place: { path: trashed?.path ?? '/' },
      ids: [trashed?.id ?? 0],
      movesAside: true,
    }
    const contents = { sizeBytes, ...data, pieces: [0], untilMs: 1e9, metadata: {} }
    const seen = this.stat(path)
    const free = { path: `${parentOf(path)}/new-${sizeBytes}` }
    const merge = (step: object) => ({
      type: 'merge',
      directory: this.stat(parentOf(path) || '/')?.inode ?? 0,
      changes: [{ place, ...(seen && { seen }), ...step }],
    })
    const all: [any, any][] = [
      [{ type: 'write', place, mode: fileMode, sizeBytes, ...data }, writing],
      [{ type: 'write', place, mode: fileMode, sizeBytes, ...data }, writing],
      [{ type: 'put-key', key: path.slice(1), sizeBytes, source: { type: 'data', ...data }, note }, writing],
      [mount({ type: 'create', place, atMs: 1, mode: FILE_TYPE.file | fileMode, contents }), writing],
      [{ type: 'set', place: { path: either }, mode }, permissions],
      [{ type: 'set', place: { path: either }, group: this.pick(['lab', 'board', '']) }, permissions],
      [{ type: 'set', place, owner: this.pick(MEMBERS) }, permissions],
      [{ type: 'set', place: { path: either }, mode, copy: this.pick(['update', 'mirror', 'restore']) }, nothing],
      [
        { type: 'set-access', place: { path: either }, changes: [{ ...entry, rights: this.pick([0, 3, 5, 7]) }] },
        permissions,
      ],
      [{ type: 'set-access', place: { path: either }, changes: [entry] }, permissions],
      [mount({ type: 'set', place: { path: either }, atMs: 1, metadata: { mode } }), permissions],
      [{ type: 'copy', ...pair }, this.stat(path) ? { is: 'placing', from } : placing],
      [copyOf(from), this.stat(path) ? { is: 'placing', from } : placing],
      [{ type: 'rename', ...pair }, placing],
      [{ type: 'link', ...pair }, placing],
      [mount({ type: 'rename', ...pair, isExclusive: false }), placing],
      [mount({ type: 'link', ...pair }), placing],
      [
        { type: 'rename', from: { path: '/a/c' }, to: { path: '/b/c' } },
        { is: 'placing', from: '/a/c' },
      ],
      [{ type: 'remove', place, isDirectory: false }, nothing],
      [{ type: 'delete-key', key: path.slice(1) }, nothing],
      [{ type: 'remove', place: { path: directory }, isDirectory: true }, nothing],
      [{ type: 'make-directory', place: { path: directory }, mode: this.pick(MODES.directory) }, nothing],
      [{ type: 'make-snapshot', name: this.pick(['s', 't']) }, nothing],
      [
        { type: 'copy', from: { path: saved }, to: place },
        this.stat(path) ? { is: 'placing', from: saved } : restoring,
      ],
      [copyOf(saved), this.stat(path) ? { is: 'placing', from: saved } : restoring],
      [{ type: 'batch', changes: [{ type: 'rename', ...pair }] }, placing],
      [{ type: 'remove-version', place, isDirectory: false, ifVersion: seen?.version ?? 0 }, nothing],
      [{ type: 'amend', place, mode: fileMode, keptBytes: 0, ifVersion: seen?.version ?? 0, ...contents }, writing],
      [
        { type: 'set-group', name: 'board', given: [this.pick(MEMBERS)], gone: [this.pick(MEMBERS)] },
        { is: 'grouping' },
      ],
      [merge({ from: { path: from }, action: { type: 'move', inode: this.stat(from)?.inode ?? 0 } }), placing],
      [merge({ action: { type: 'remove' } }), nothing],
      [undelete, restoring],
      [undelete, restoring],
      [{ ...undelete, to: free }, restoring],
      [{ type: 'copy', from: { path: saved }, to: free }, restoring],
    ]
    return all.at(this.pick(this.#kinds) % all.length)!
  }

  stat(path: string) {
    return attempt(() => this.volume.stat(path))
  }

  /** Returns the live files. */
  files(directory = ''): { path: string; size: number; linksCount: number }[] {
    const { entries } = this.volume.query({ type: 'list', place: { path: directory || '/' }, after: '' }) as any
    return entries.flatMap(({ name, entry: { type, sizeBytes: size, linksCount } }: any) =>
      type === 'directory' ? this.files(`${directory}/${name}`) : { path: `${directory}/${name}`, size, linksCount },
    )
  }

  mayOpen(by: string, path: string): boolean {
    return attempt(() => this.volume.query({ type: 'open', by, place: { path } })) !== undefined
  }

  /** Returns `SIZE MEMBER` for all live data that a member can read. */
  readers(): Set<string> {
    return new Set(
      this.files().flatMap(({ path, size }) =>
        MEMBERS.flatMap((by, at) => (size > 0 && this.mayOpen(by, path) ? `${size} ${at}` : [])),
      ),
    )
  }
}

function attempt<Result>(run: () => Result): Result | undefined {
  try {
    return run()
  } catch (thrown) {
    if (thrown instanceof RoostError) return undefined
    throw thrown
  }
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

/** Returns the first exposure in a run, and counts the commands that have succeeded. */
function findExposure(seed: number, counts: Map<string, number>): string | undefined {
  const run = new Run(seed)
  const ever = run.readers()
  /** The data that has been in several files, whose readers differ. */
  const copied = new Set<number>()
  /** The readers that data had when it was last live. */
  const last = run.readers()
  /** The data for which a directory has been opened since it was deleted, or at any time. That opens it too. */
  const [reopened, everReopened] = [new Set<number>(), new Set<number>()]
  const sizes = new Set(run.files().map(({ size }) => size))
  let before = run.readers()
  for (let step = 0; step < 50; step++) {
    const by = run.pick([OWNER, OWNER, ...MEMBERS])
    const [command, effect] = run.next()
    const files = run.files()
    const source = effect.is === 'placing' ? run.stat(effect.from) : undefined
    const mayPlace =
      effect.is === 'placing' && (source?.type !== 'file' || source.owner === by || run.mayOpen(by, effect.from))
    const replaced = files.find(({ path }) => effect.is === 'writing' && path === effect.path)
    const target = run.stat((command.changes?.[0]?.place ?? command.place)?.path ?? '/f')
    const mode = command.mode ?? command.changes?.[0]?.metadata?.mode ?? 0o777
    const opensDirectory =
      target?.type === 'directory' && (command.type !== 'set' || 'group' in command || (mode & ~target.mode) !== 0)
    if (!attempt(() => run.volume.execute({ ...command, by }))) continue
    counts.set(command.type, (counts.get(command.type) ?? 0) + 1)
    run.log.push(
      `${MEMBERS.indexOf(by)}: ${JSON.stringify(command, (key, value) => (key === 'extents' || key === 'stores' ? undefined : value))}`,
    )
    if ((effect.is === 'permissions' && opensDirectory) || effect.is === 'grouping' || source?.type === 'directory')
      for (const size of sizes) for (const set of [reopened, everReopened]) set.add(size)
    const [after, now] = [run.readers(), run.files()]
    for (const gain of after.difference(before)) {
      const [size = 0, member = 0] = gain.split(' ').map(Number)
      const isOwn = now.some((file) => file.size === size && run.stat(file.path)?.owner === MEMBERS[member])
      // A file with names in several directories is shared like the one that remains.
      const wasLinked = files.some((file) => file.size === size && file.linksCount > 1)
      // Data that is still there limits its earlier versions. A snapshot of deleted data has its own permissions.
      const isExact = !copied.has(size) && (command.type === 'undelete' || files.some((file) => file.size === size))
      const mayRestore = isExact ? last.has(gain) || reopened.has(size) : ever.has(gain) || everReopened.has(size)
      const isAllowed = {
        nothing: wasLinked,
        permissions: true,
        grouping: true,
        placing: mayPlace || wasLinked,
        restoring: mayRestore || isOwn || wasLinked,
        writing: !replaced || before.has(`${replaced.size} ${member}`) || wasLinked,
      }[effect.is]
      if (!isAllowed && !(isOwn && by === MEMBERS[member]))
        return `member ${member} can now read the file of size ${size}:\n${run.log.join('\n')}`
    }
    for (const one of after) ever.add(one)
    for (const { size } of now) {
      sizes.add(size)
      reopened.delete(size)
      for (const at of MEMBERS.keys()) last[after.has(`${size} ${at}`) ? 'add' : 'delete'](`${size} ${at}`)
    }
    const isCopy =
      command.type === 'copy' || command.source?.type === 'copy' || (command.type === 'undelete' && command.to)
    if (isCopy) copied.add(run.stat(command.to?.path ?? `/${command.key}`)?.sizeBytes ?? 0)
    for (const [size, same] of Map.groupBy(now, (file) => file.size)) if (same.length > 1) copied.add(size)
    before = after
  }
  return undefined
}

test('data becomes readable by more members only when its permissions change or it is put elsewhere', () => {
  const counts = new Map<string, number>()
  for (const seed of seedsFrom(1, 200, 3_000)) expect(findExposure(seed, counts), `seed ${seed}`).toBeUndefined()
  expect(counts.size).toBe(18)
  expect(Math.min(...counts.values())).toBeGreaterThan(0)
})

test.each([
  ['requireMovable', () => {}],
  ['restore', () => {}],
  ['undelete', ({ inode }: any) => ({ isGuarded: false, modeAt: () => inode.mode })],
] as const)('finds an exposure without the rule %s', async (rule, broken) => {
  using _planted = vi.spyOn(AccessRules.prototype, rule).mockImplementation(broken as never)
  const run = async (seed: number) => expect(findExposure(seed, new Map())).toBeUndefined()
  await expect(searchSeeds(run, { last: 2_000 })).rejects.toThrow('member')
})
