import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { beforeEach, expect, test } from 'vitest'
import { Selector } from '../../../../aem/execution/results/index.ts'
import {
  byName,
  DisplacedFiles,
  encodeFiles,
  FileDecoder,
  Journal,
  type Base,
  type Download,
  type FileEntry,
  type ResultEntry,
  type ResultSource,
} from '../../../../aem/data/results/index.ts'
import { Merge, UserFolder, type FetchedJob } from '../../../../aem/data/merge/index.ts'
import { partNameFor } from '../../../../lib/common/disk/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { selectFiles, type Selection } from '../../../../aem/data/folders/scan/index.ts'
import { failCalls } from '../failing-disk.ts'
import { folderWith } from '../folders/fixture.ts'
import { treeOf } from '../results/tree.ts'

type Result = ResultEntry & { readonly text?: string }

let root: string
let stateDir: string
let requested: string[]
/** The previous versions that the last fetch has kept outside the folder, and the names that it reports. */
let displaced: { readonly tree: object; readonly reported: readonly string[] }

beforeEach(() => {
  ;[root, stateDir, requested] = [temporaryDirectory(), temporaryDirectory(), []]
})

const idOf = (letter: string): string => letter.repeat(26)
const directory = (name: string): Result => ({ type: 'directory', name, mode: 0o755 })

function file(name: string, text: string, fields: Partial<FileEntry> = {}): Result {
  const sha256 = createHash('sha256').update(text).digest('hex')
  return { type: 'file', name, text, bytes: text.length, sha256, mode: 0o644, mtimeMs: 1e12, ...fields }
}

/** Downloads the results of an array's elements. The stream arrives byte by byte, so that every frame is split. */
async function fetch(
  elements: readonly Result[][],
  {
    id = 'a',
    after = [] as string[],
    hasExited = true,
    to = root,
    isParallel = false,
    completes = [] as string[],
    force = false,
  } = {},
  attempt = 1,
): Promise<Download> {
  const units = elements.map((_, element) => ({
    unitId: `${idOf(id)}_${element}.${attempt}.0`,
    element,
    index: 0,
    node: 'node',
    hasExited,
  }))
  const job: FetchedJob = {
    id: idOf(id),
    upload: { knownUntil: isParallel ? 0 : Infinity, readAtMs: 0 },
    completedRuns: completes.map(idOf),
    units,
    updates: true,
    after: after.map(idOf),
  }
  const source: ResultSource = {
    list: () => Readable.from([]),
    read({ files }) {
      const chunks = encodeFiles(files, ({ unitId, name }) => {
        requested.push(name)
        return Readable.from([
          Buffer.from(elements[parseInt(unitId.slice(27))]!.find((one) => one.name === name)!.text!),
        ])
      })
      return new FileDecoder(
        Readable.from(chunks).flatMap((chunk) => Array.from<number>(chunk).map((byte) => Uint8Array.of(byte))),
      )
    },
  }
  const entries = elements.flatMap((results, at) =>
    results.map((entry) => ({ unit: units[at]!, replica: 'node', entry })),
  )
  const journal = new Journal(stateDir, to)
  const displacedFiles = new DisplacedFiles(stateDir)
  const folder = new UserFolder(journal, job, entries, { displacedFiles, suffixOf: (old) => `.roost-${old[0]}` })
  const merge = new Merge(to, folder, { force, suffix: '.job', hasBases: true })
  const sorted = entries.toSorted((one, other) => byName(one.entry, other.entry))
  await merge.plan(sorted)
  await merge.clearWay(sorted)
  const result = await merge.download(source, entries)
  folder.recordDirectories(merge.destination)
  await merge.applyDeletions([...sorted, ...(await folder.listVanished(merge.destination))])
  if (hasExited) folder.markFetched(merge.removed)
  else folder.markPartlyFetched()
  journal.save()
  displaced = { tree: displacedFiles.directory ? treeOf(displacedFiles.directory) : {}, reported: folder.displaced }
  return result
}

/** Returns what a job's entry says about a file that it was sent. */
function sent(name: string): { base: Base } {
  const { size: bytes, mtimeMs } = statSync(join(root, name))
  return {
    base: {
      bytes,
      mtimeMs,
      content: createHash('sha256')
        .update(readFileSync(join(root, name)))
        .digest('hex'),
    },
  }
}

function select(folder = root): Promise<Selection> {
  return selectFiles([{ name: '.', file: folder }], { earlier: new Journal(stateDir, folder) })
}

/** Lists the ignored entries that the next job would get. */
async function carried(folder = root): Promise<string[]> {
  return (await select(folder)).results.map(({ path }) => path)
}

test('merges elements, keeps each different version, and transfers nothing twice', async () => {
  const elements = ['x', 'y', 'x'].map((text, at) => [file(`own/${at}`, ''), file('same', 's'), file('log', text)])
  for (const _ of [1, 2]) await fetch(elements)
  expect(treeOf(root)).toEqual({
    'own/0': '',
    'own/1': '',
    'own/2': '',
    same: 's',
    log: 'x',
    'log.roost-element-1': 'y',
  })
  expect(requested).toHaveLength(6)
})

test('a base without contents, as in the results of 0.4, is recognised by its size and time', async () => {
  for (const name of ['sent', 'edited', 'unsent']) writeFileSync(join(root, name), 'old')
  const base = { bytes: 3, mtimeMs: statSync(join(root, 'sent')).mtimeMs }
  await fetch([
    [file('sent', 'new', { base }), file('edited', 'new', { base: { ...base, mtimeMs: 1 } }), file('unsent', 'new')],
  ])
  expect(treeOf(root)).toEqual({ sent: 'new', edited: 'old', 'edited.job': 'new', unsent: 'old', 'unsent.job': 'new' })
})

test("replaces an earlier job's result only if the job started from it and it was not edited", async () => {
  await fetch([[file('one', 'a'), file('two', 'a')]])
  writeFileSync(join(root, 'two'), 'mine')
  await fetch([[file('one', 'b'), file('two', 'b')]], { id: 'b', after: ['a'] })
  await fetch([[file('one', 'c')]], { id: 'c' })
  expect(treeOf(root)).toEqual({ one: 'c', 'one.roost-b': 'b', two: 'mine', 'two.job': 'b' })
})

test.each([
  ['was fetched after the submission', true, { table: 'b', 'table.job': 'c' }],
  ['was here before it', false, { table: 'c', 'table.roost-b': 'b' }],
])('keeps both versions if an unseen result %s', async (_, isParallel, tree) => {
  for (const id of ['b', 'c']) await fetch([[file('table', id)]], { id, isParallel })
  expect(treeOf(root)).toEqual(tree)
})

test('keeps an earlier result if the job started from an older version of it', async () => {
  await fetch([[file('epoch', '90')]])
  await fetch([[file('epoch', '15', { base: { bytes: 2, mtimeMs: 1 } })]], { id: 'b' })
  expect(treeOf(root)).toEqual({ epoch: '15', 'epoch.roost-a': '90' })
})

test('a running unit updates its own file, but another attempt keeps that beside its own', async () => {
  for (const epoch of ['80', '90']) await fetch([[file('epoch', epoch)]])
  await fetch([[file('epoch', '5')]], {}, 2)
  expect(treeOf(root)).toEqual({ epoch: '5', 'epoch.roost-a': '90' })
})

test('a chain continues from a result that an unrelated job had written too', async () => {
  for (const id of ['0', 'a']) await fetch([[file('state', 'same')]], { id })
  await fetch([[file('state', 'next')]], { id: 'b', after: ['a'] })
  expect(treeOf(root)).toEqual({ state: 'next' })
})

test('the later job of a chain wins, in whatever order they are fetched', async () => {
  for (const id of ['a', 'b', 'a']) await fetch([[file('state', id)]], { id, after: id === 'b' ? ['a'] : [] })
  expect(treeOf(root)).toEqual({ state: 'b' })
})

test('neither names nor links lead out of the directory', async () => {
  const outside = temporaryDirectory()
  symlinkSync(outside, join(root, 'exit'))
  const links = [outside, '../..', 'up/..'].map((target): Result => ({ type: 'link', name: 'sub/link', target }))
  const names = ['../x', `${outside}/x`, 'a/../../x'].map((name) => file(name, '!'))
  const { skipped } = await fetch([[...links, ...names, file('exit/x', '!')]])
  expect(skipped).toHaveLength(6)
  expect([treeOf(outside), treeOf(root)]).toEqual([{}, { exit: `-> ${outside}`, 'exit.job/x': '!' }])
})

test("--force writes through the user's links, but not through a job's link to a repository or out of the folder", async () => {
  const outside = folderWith({ 'data/': '', 'private/': '' })
  folderWith({ '.git/': '', 'v2/': '' }, root)
  symlinkSync(join(outside, 'data'), join(root, 'data'))
  symlinkSync('v2', join(root, 'current'))
  const links = Object.entries({ git: '.git', 'data/up': '../private' })
  const files = ['data', 'current', 'git', 'data/up'].map((name) => file(`${name}/x`, name))
  await fetch([[...links.map(([name, target]): Result => ({ type: 'link', name, target })), ...files]], { force: true })
  expect(treeOf(outside)).toEqual({ 'data/x': 'data', 'data/up': '-> ../private', 'data/up.job/x': 'data/up' })
  expect(treeOf(root)).toMatchObject({ 'v2/x': 'current', 'git.job/x': 'git' })
})

test('keeps a result whose name is a directory here, or leaves no room for a suffix', async () => {
  const long = 'é'.repeat(127)
  await fetch([
    [file('d/x', '1'), file(long, '2')],
    [file('d', '3'), file(long, '4')],
  ])
  expect(Object.values(treeOf(root)).toSorted()).toEqual(['1', '2', '3', '4'])
})

test('refuses more data than was listed, and leaves no partial file', async () => {
  const { skipped } = await fetch([[file('good', 'fine'), file('bad', 'too long', { bytes: 2 })]])
  expect([skipped[0]?.error?.code, treeOf(root)]).toEqual(['MESSAGE_MALFORMED', { good: 'fine' }])
})

test('partial files are never sent, and the next fetch removes those of a killed one', async () => {
  const [abandoned, active] = [partNameFor('a', { isAbandoned: true }), partNameFor('b')]
  folderWith({ [abandoned]: '', [`out/${abandoned}`]: '', [active]: '' }, root)
  expect((await select()).entries).toMatchObject([{ path: 'out' }])
  await fetch([[file('out/a', 'a')]])
  expect(treeOf(root)).toEqual({ [active]: '', 'out/a': 'a' })
})

test.each([
  { why: 'with its record', mtimeMs: 1e12 },
  { why: 'without its record', mtimeMs: 1e12, losesJournal: true },
  { why: 'from a clock that is ahead', mtimeMs: 1e13 },
])('a result that a power cut has emptied is fetched again, $why', async ({ mtimeMs, losesJournal }) => {
  const [path, results] = [join(root, 'model'), [file('model', 'whole', { mtimeMs })]]
  await fetch([results])
  execFileSync('sh', ['-c', 'touch -r "$0" "$1"; : >"$0"; touch -r "$1" "$0"', path, join(stateDir, 'time')])
  if (losesJournal) rmSync(join(stateDir, 'results'), { recursive: true })
  await fetch([results])
  expect(treeOf(root)).toEqual({ model: 'whole' })
  expect(new Journal(stateDir, root).recordOf('model')?.isGenerated).toBe(true)
})

test('a result that the user has emptied is a conflict', async () => {
  await fetch([[file('log', 'whole')]])
  truncateSync(join(root, 'log'))
  await fetch([[file('log', 'whole')]])
  expect(treeOf(root)).toEqual({ log: '', 'log.job': 'whole' })
})

test('files in a git directory are selected only by name', async () => {
  const entries = ['.git/config', 'sub/.GIT/config', 'sub/.git', '.gitignore'].map((name) => file(name, ''))
  const selected = async (paths?: string[]): Promise<string[]> =>
    [...(await new Selector({ paths }).select(entries))].map(({ name }) => name)
  expect(await Promise.all([selected(), selected(['sub']), selected(['.git'])])).toEqual([
    ['.gitignore'],
    [],
    ['.git/config'],
  ])
})

test.each(['.', 'result'])('forgets the fetched jobs after %s is removed and nothing is left', async (name) => {
  await fetch([[file('result', 'new')]])
  expect(new Journal(stateDir, root).hasFetched(idOf('a'))).toBe(true)
  rmSync(join(root, name), { recursive: true })
  await fetch([[file('other', 'new')]], { id: 'b' })
  expect(new Journal(stateDir, root).hasFetched(idOf('a'))).toBe(false)
})

test("the next job gets ignored results, but not the user's ignored files or what .roostignore lists", async () => {
  folderWith({ '.gitignore': 'out/\n*.pt\n.env', '.roostignore': 'large.pt', 'out/mine': '', '.env': 'secret' }, root)
  await fetch([[directory('out/17'), ...['out/log', 'model.pt', 'large.pt', '.env'].map((name) => file(name, 'a'))]])
  expect(await carried()).toEqual(['model.pt', 'out', 'out/17', 'out/log'])
})

test('a credential that stayed behind is not replaced, even if an earlier job updated it', async () => {
  folderWith({ '.env': 'mine' }, root)
  await fetch([[file('.env', 'updated', sent('.env'))]])
  await fetch([[file('.env', 'other')]], { id: 'b' })
  expect(treeOf(root)).toEqual({ '.env': 'updated', '.env.job': 'other' })
})

test('a version that was set aside stays here, with the log of its database', async () => {
  await fetch([[file('db', OLD_DB), file('db-wal', 'a')]])
  await fetch([[file('db', NEW_DB)]], { id: 'b' })
  expect(treeOf(root)).toEqual({ db: NEW_DB, 'db.roost-a': OLD_DB, 'db.roost-a-wal': 'a' })
  expect((await select()).entries).toMatchObject([{ path: 'db' }])
})

test('an input from outside the folder takes precedence over its fetched copy, unless that was edited', async () => {
  const outside = join(realpathSync(folderWith({ cfg: 'mine' })), 'cfg')
  const inputs = [
    { name: '.', file: root },
    { name: 'cfg', file: outside },
  ]
  const selectBoth = (): Promise<Selection> => selectFiles(inputs, { earlier: new Journal(stateDir, root) })
  await fetch([[file('cfg', 'changed', { base: { bytes: 4, mtimeMs: 1 } })]])
  expect((await selectBoth()).entries).toMatchObject([{ path: 'cfg', file: outside }])
  folderWith({ cfg: 'edited' }, root)
  await expect(selectBoth()).rejects.toThrow('two inputs are named cfg')
})

const [OLD_DB, NEW_DB] = ['SQLite format 3\0old', 'SQLite format 3\0new']

test('an ignored log travels with its database, and goes once the job has applied it', async () => {
  folderWith({ '.gitignore': '*-wal', db: OLD_DB, 'db-wal': 'mine' }, root)
  expect((await select()).entries.map(({ path }) => path)).toContain('db-wal')
  await fetch([[file('db', NEW_DB, sent('db')), { type: 'deleted', name: 'db-wal', ...sent('db-wal') }]])
  expect(treeOf(root)).toEqual({ '.gitignore': '*-wal', db: NEW_DB })
})

test.each([{ 'db-wal': 'mine' }, { db: `${OLD_DB} and mine` }])(
  'a database that both sides changed is not mixed: %j',
  async (edit) => {
    folderWith({ db: OLD_DB }, root)
    const results = [file('db', NEW_DB, sent('db')), file('db-wal', 'theirs')]
    folderWith(edit, root)
    await fetch([results])
    expect(treeOf(root)).toEqual({ db: OLD_DB, ...edit, 'db.job': NEW_DB, 'db.job-wal': 'theirs' })
  },
)

test('an edited result is sent, and the edit is kept if the job changes it', async () => {
  folderWith({ '.gitignore': 'log' }, root)
  await fetch([[file('log', 'a')]])
  folderWith({ log: 'mine' }, root)
  expect(await carried()).toEqual(['log'])
  await fetch([[file('log', 'b', sent('log'))]], { id: 'b' })
  expect(treeOf(root)).toMatchObject({ log: 'b' })
  expect(displaced).toEqual({ tree: { log: 'mine' }, reported: ['log'] })
})

test('results are recognised after a rename, in a moved folder, and from above and below', async () => {
  const [to, moved] = [join(root, 'old'), join(root, 'new')]
  folderWith({ '.git/': '', '.gitignore': '*.pt\nout*/', 'sub/': '' }, to)
  await fetch([[directory('out'), file('out/x', ''), file('sub/last.pt', 'a')]], { to })
  await fetch([[file('own.pt', 'b')]], { id: 'b', to: join(to, 'sub') })
  renameSync(join(to, 'sub/last.pt'), join(to, 'sub/best.pt'))
  renameSync(join(to, 'out'), join(to, 'out2'))
  renameSync(to, moved)
  await fetch([[file('c.pt', 'c')]], { id: 'c', to: moved })
  expect(await carried(moved)).toEqual(['c.pt', 'out2', 'out2/x', 'sub/best.pt', 'sub/own.pt'])
  expect(await carried(join(moved, 'sub'))).toEqual(['best.pt', 'own.pt'])
})

test("a job's deletions remove only untouched files that jobs created, and empty directories", async () => {
  folderWith({ source: 'mine', 'own/x': '', 'empty/': '' }, root)
  await fetch([[directory('out'), file('out/x', 'a'), file('edited', 'a'), file('source', 'tidy', sent('source'))]])
  folderWith({ edited: 'mine' }, root)
  const files = ['out/x', 'edited', 'source'].map((name): Result => ({ type: 'deleted', name, ...sent(name) }))
  await fetch([[...['out', 'own', 'empty', '..'].map((name): Result => ({ type: 'deleted', name })), ...files]], {
    id: 'b',
  })
  expect(readdirSync(root)).toEqual(['edited', 'own', 'source'])
})

test('a partial rerun deletes only the results of the elements that it repeats', async () => {
  await fetch([[file('partial', 'a')], [file('other', 'a')]])
  const deletions = ['partial', 'other'].map((name): Result => ({ type: 'deleted', name, ...sent(name) }))
  await fetch([[...deletions, file('whole', 'b')]], { id: 'b', completes: ['a'] })
  expect(treeOf(root)).toEqual({ other: 'a', whole: 'b' })
})

const deletion = (name: string): Result => ({ type: 'deleted', name, ...sent(name) })
const linkToCache = (name: string): Result => ({ type: 'link', name, target: '.cache/1', ...sent(name) })
const rewrite = (name: string): Result => file(name, 'new', sent(name))

test.each<[string, string, (name: string) => Result[], object, boolean]>([
  ['deletes', 'result', (name) => [deletion(name)], { own: 'own' }, true],
  ['links', 'result', (name) => [linkToCache(name)], { own: 'own', result: '-> .cache/1' }, true],
  ['links', 'own', (name) => [linkToCache(name)], { own: '-> .cache/1', result: 'result' }, true],
  ['rewrites', 'own', (name) => [rewrite(name)], { own: 'new', result: 'result' }, true],
  ['rewrites', 'result', (name) => [rewrite(name)], { own: 'own', result: 'new' }, false],
  [
    'stashes',
    'result',
    (name) => [rewrite(name), { type: 'cache', name: '.git' }],
    { own: 'own', result: 'new' },
    true,
  ],
])('if a job %s the file %s, the previous version is kept outside', async (_, name, results, tree, isReported) => {
  folderWith({ own: 'own' }, root)
  await fetch([[file('result', 'result')]])
  await fetch([results(name)], { id: 'b' })
  expect(treeOf(root)).toEqual(tree)
  expect(displaced).toEqual({ tree: { [name]: name }, reported: isReported ? [name] : [] })
})

test('a result that the job only renamed is not kept twice', async () => {
  await fetch([[file('a', 'result')]])
  await fetch([[deletion('a'), file('b', 'result')]], { id: 'b' })
  expect([treeOf(root), displaced.tree]).toEqual([{ b: 'result' }, {}])
})

test('previous versions stay in the folder if they cannot be kept outside', async () => {
  folderWith({ own: 'own' }, root)
  folderWith({ displaced: 'not a directory' }, stateDir)
  await fetch([[file('gone', 'a'), file('updated', 'a')]])
  await fetch([[deletion('gone'), rewrite('own'), rewrite('updated')]], { id: 'b' })
  expect(treeOf(root)).toEqual({ 'gone.roost-a': 'a', own: 'new', 'own.roost-edited': 'own', updated: 'new' })
})

test('a result may turn from a file into a directory, and back', async () => {
  await fetch([[file('model', 'a')]])
  await fetch([[directory('model'), file('model/x', 'b')]], { id: 'b' })
  await fetch([[file('model', 'c'), { type: 'deleted', name: 'model/x', ...sent('model/x') }]], { id: 'c' })
  expect(treeOf(root)).toEqual({ model: 'c', 'model.roost-a': 'a' })
})

test('what was fetched midway goes if the job has removed it since', async () => {
  await fetch([[directory('tmp'), file('db', '1'), file('db-journal', ''), file('edited', '')]], { hasExited: false })
  folderWith({ edited: 'mine' }, root)
  await fetch([[file('db', '2')]])
  expect(readdirSync(root)).toEqual(['db', 'edited'])
  expect(displaced.reported).toEqual(['db-journal'])
})

const LOG = file('log', '')
const unlisted = (name: string): Result => ({ type: 'skipped', name, reason: '', isError: true })

test.each([
  { why: 'the unit was lost', last: [LOG], hasExited: false },
  { why: 'the list was cut', last: [LOG, unlisted('.')] },
  { why: 'its directory is unreadable', last: [LOG, unlisted('out')] },
  { why: 'the backup is partial', last: [file('large', '', { isOmitted: true })] },
  { why: 'another attempt started over', last: [LOG], attempt: 2, suffix: '.roost-a' },
])(
  'a checkpoint that was fetched midway survives if $why',
  async ({ last, hasExited = true, attempt, suffix = '' }) => {
    await fetch([[directory('out'), file('out/ckpt', '90')]], { hasExited: false })
    await fetch([last], { hasExited }, attempt)
    expect(treeOf(root)).toMatchObject({ [`out/ckpt${suffix}`]: '90' })
  },
)

test('a source that was edited during a build is sent as newer than the build', async () => {
  utimesSync(join(folderWith({ 'a.c': 'x' }, root), 'a.c'), 1_000, 1_000)
  await fetch([[file('a.o', '')]])
  const times = (await select()).entries.map((entry) => entry.type === 'file' && entry.laterMtimeMs)
  expect(times).toEqual([1e12 + 1, undefined])
})

test('a source that was edited during a build is newer than the part of it that was fetched', async () => {
  utimesSync(join(folderWith({ 'a.c': 'x' }, root), 'a.c'), 1_000, 1_000)
  await fetch([[file('a.o', '')]], { hasExited: false })
  expect((await select()).entries).toMatchObject([{ laterMtimeMs: 1e12 + 1 }, { path: 'a.o' }])
  expect(new Journal(stateDir, root).hasFetched(idOf('a'))).toBe(false)
})

test('directories that cannot work without what was left behind are not sent', async () => {
  folderWith({ '.gitignore': '*/' }, root)
  const clones = ['build/dep', 'out/dep'].flatMap((name): Result[] => [
    directory(name),
    { type: 'cache', name: `${name}/.git` },
  ])
  await fetch([[...clones, ...['build/CMakeCache.txt', 'env/pyvenv.cfg', 'out/x'].map((name) => file(name, ''))]])
  expect(await carried()).toEqual(['out', 'out/x'])
})

test('reads the records of earlier releases, and skips torn ones', async () => {
  const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex')
  folderWith({ '.gitignore': 'out/', 'out/model': 'a' }, root)
  const record = JSON.stringify({ name: 'out/model', digest: digestOf('a'), job: idOf('a'), atMs: 1 })
  folderWith({ [`results/${digestOf(realpathSync(root))}`]: `\n{"na\n${record}` }, stateDir)
  expect(await carried()).toEqual(['out', 'out/model'])
  await fetch([[file('out/model', 'b')]], { id: 'b', after: ['a'] })
  expect(treeOf(root)).toEqual({ '.gitignore': 'out/', 'out/model': 'b' })
})

test('after a full disk, all earlier versions stay until the next fetch', async () => {
  await fetch([[file('big', 'old')]])
  const results = [[file('big', 'newer'), file('small', 's')]]
  let writesCount = 0
  const fault = failCalls('writeFileSync', 'ENOSPC', () => ++writesCount === 2)
  await expect(fetch(results, { id: 'b', after: ['a'] })).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(treeOf(root)).toEqual({ big: 'old' })
  fault.repair()
  await fetch(results, { id: 'b', after: ['a'] })
  expect(treeOf(root)).toEqual({ big: 'newer', small: 's' })
})

test.for([
  ['EPERM', { out: 'text' }, 0],
  ['EIO', {}, 1],
] as const)('if setting the mode of a result fails with %s, the folder gets %o', async ([code, tree, failedCount]) => {
  failCalls('fchmodSync', code)
  expect((await fetch([[file('out', 'text')]])).skipped).toHaveLength(failedCount)
  expect(treeOf(root)).toEqual(tree)
})

test.each([
  ['no newer', 0, { db: OLD_DB, 'db-wal': 'theirs' }],
  ['newer', 1, { db: OLD_DB, 'db.job-wal': 'theirs' }],
])('a list of 0.4 has only a log, and the main file is %s than the upload', async (_, seconds, tree) => {
  utimesSync(join(folderWith({ db: OLD_DB }, root), 'db'), seconds, seconds)
  for (const force of [false, true]) {
    await fetch([[file('db-wal', 'theirs')]], { force })
    expect(treeOf(root)).toEqual(tree)
  }
})
