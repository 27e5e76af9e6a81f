// @module-tag slow
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  chmodSync,
  closeSync,
  openSync,
  readdirSync,
  writeFileSync,
  statSync,
  existsSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
} from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { CLOCK_TICK_MS, recordBaseline, Selector } from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { failCalls } from '../failing-disk.ts'
import { folderWith, noise } from '../folders/fixture.ts'
import { treeOf } from '../results/tree.ts'
import { Project, type Job } from './project.ts'

let project: Project

beforeEach(() => {
  project = new Project()
})

const write = (files: Record<string, string | Uint8Array>): string => folderWith(files, project.folder)
const git = (...words: string[]): unknown =>
  execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.org', ...words], {
    cwd: project.folder,
    stdio: 'pipe',
  })
const tree = (): object =>
  Object.fromEntries(Object.entries(treeOf(project.folder)).filter(([name]) => !name.startsWith('.git/')))
const copyOf = (name: string, { id }: Job): string => `${name}.roost-${id.slice(0, 10)}`

function commit(files: Record<string, string>): void {
  write(files)
  if (!existsSync(join(project.folder, '.git'))) git('init', '-qb', 'main')
  git('add', '-A')
  git('commit', '-qm', 'change')
}

async function run(files: Record<string, string>, options: Parameters<Project['submit']>[0] = {}): Promise<Job> {
  const job = await project.submit(options)
  folderWith(files, job.sandbox)
  return job
}

describe('a file of several chunks', () => {
  const data = noise(5 * 1024 ** 2)

  test.for(['fixed', 'content-defined'] as const)(
    'that was sent in %s ones is replaced after a touch',
    async (chunking) => {
      write({ data })
      const job = await project.submit({ chunking })
      appendFileSync(join(job.sandbox, 'data'), 'more')
      utimesSync(join(project.folder, 'data'), 1, 1)
      expect(await project.fetch(job)).toBeUndefined()
      expect(readFileSync(join(project.folder, 'data')).length).toBe(data.length + 4)
    },
  )

  test('is kept after an edit that leaves its size and time alone', async () => {
    utimesSync(join(write({ data }), 'data'), 1, 1)
    const job = await run({ data: 'theirs' }, { chunking: 'content-defined' })
    utimesSync(join(write({ data: noise(data.length, 1) }), 'data'), 1, 1)
    expect(await project.fetch(job)).toBe('kept both versions of 1 file')
  })
})

describe('a file that the job deleted', () => {
  test('goes if Git has it, or if the job only renamed it', async () => {
    commit({ tracked: 'one' })
    write({ renamed: 'two' })
    const job = await project.submit()
    rmSync(join(job.sandbox, 'tracked'))
    renameSync(join(job.sandbox, 'renamed'), join(job.sandbox, 'new'))
    expect([await project.fetch(job), tree()]).toEqual([undefined, { new: 'two' }])
  })

  test('is a conflict if it exists only here, until that is forced', async () => {
    commit({ changed: 'one' })
    write({ changed: 'uncommitted', untracked: 'two' })
    const job = await project.submit()
    for (const name of ['changed', 'untracked']) rmSync(join(job.sandbox, name))
    expect(await project.fetch(job)).toContain('the job deleted 2 files (changed, untracked)')
    expect(tree()).toEqual({ changed: 'uncommitted', untracked: 'two' })
    expect([await project.fetch(job, { force: true }), tree()]).toEqual([undefined, {}])
    expect(Object.values(treeOf(join(project.stateDir, 'displaced'))).sort()).toEqual(['two', 'uncommitted'])
  })
})

describe('a file that the job changed, and the user', () => {
  test('has deleted, is a conflict unless it was a result', async () => {
    write({ own: 'start', other: '' })
    await project.fetch(await run({ result: 'first' }))
    const job = await run({ own: 'theirs', result: 'second' })
    for (const name of ['own', 'result']) rmSync(join(project.folder, name))
    expect(await project.fetch(job)).toBe('kept both versions of 1 file')
    expect(tree()).toEqual({ [copyOf('own', job)]: 'theirs', other: '', result: 'second' })
    const elsewhere = folderWith({})
    expect([await project.fetch(job, { to: elsewhere }), treeOf(elsewhere)]).toEqual([
      undefined,
      { own: 'theirs', result: 'second' },
    ])
  })

  test('has made private, stays so', async () => {
    write({ table: 'start' })
    const job = await run({ table: 'theirs' })
    chmodSync(join(project.folder, 'table'), 0o600)
    for (const _ of [1, 2]) await project.fetch(job)
    expect([tree(), statSync(join(project.folder, 'table')).mode & 0o777]).toEqual([{ table: 'theirs' }, 0o600])
  })
})

test('a shorter edit from the very moment of a result is not taken for a torn download', async () => {
  const job = await run({ table: 'theirs' })
  const timeS = statSync(join(write({ table: 'mine' }), 'table')).mtimeMs / 1_000
  utimesSync(join(job.sandbox, 'table'), timeS, timeS)
  expect(await project.fetch(job)).toBe('kept both versions of 1 file')
})

test('two fetches at once take turns', async () => {
  write({ log: '' })
  const jobs = [await run({ log: 'one' }), await run({ log: 'two' })]
  const errors = await Promise.all(jobs.map((job) => project.fetch(job)))
  expect([errors, Object.values(tree()).sort()]).toEqual([
    [undefined, 'kept both versions of 1 file'],
    ['one', 'two'],
  ])
})

test.for([
  [0, 1],
  [1, 0],
])(
  'a file that one of two parallel jobs renamed and the other changed is a conflict, in the order %j',
  async (order) => {
    write({ f: 'start' })
    const jobs = [await project.submit(), await run({ f: 'changed' })]
    renameSync(join(jobs[0]!.sandbox, 'f'), join(jobs[0]!.sandbox, 'g'))
    const after = order.map((at) => jobs[at]!)
    await expect(project.submit({ after })).rejects.toThrow('"f" in parallel')
    expect([await project.fetch(after[0]!), await project.fetch(after[1]!)]).toEqual([undefined, expect.any(String)])
  },
)

test('fetching a job again does not undo what its successor changed or deleted', async () => {
  const first = await run({ lock: '', x: 'a', db: 'SQLite format 3\0', 'db-wal': 'a' })
  const second = await run({ x: 'b', db: 'SQLite format 3\0ab' }, { after: [first] })
  for (const name of ['lock', 'db-wal']) rmSync(join(second.sandbox, name))
  expect([await project.fetch(second), await project.fetch(first)]).toEqual([undefined, undefined])
  expect(tree()).toEqual({ x: 'b', db: 'SQLite format 3\0ab' })
})

describe('results for another branch', () => {
  let job: Job

  beforeEach(async () => {
    commit({ result: 'main' })
    git('switch', '-qc', 'idea')
    commit({ code: 'idea' })
    job = await run({ result: 'idea' })
  })

  test('wait until the user returns to it', async () => {
    git('switch', '-q', 'main')
    expect(await project.fetch(job)).toMatch(/ran on branch idea, but the folder is on branch main$/)
    expect(tree()).toEqual({ result: 'main' })
    git('switch', '-q', 'idea')
    expect([await project.fetch(job), tree()]).toEqual([undefined, { code: 'idea', result: 'idea' }])
  })

  test.for([
    ['a new commit', ['commit', '-qm', 'next', '--allow-empty']],
    ['a new branch at the same commit', ['switch', '-qc', 'other']],
    ['a new name for the branch', ['branch', '-m', 'other']],
  ] as const)('do not wait after %s', async ([, words]) => {
    git(...words)
    expect(await project.fetch(job)).toBeUndefined()
  })
})

describe('a file that was fetched from a running job', () => {
  async function look(files: Record<string, string>): Promise<Job> {
    const job = Object.assign(await run(files), { hasEnded: false })
    await project.fetch(job)
    return Object.assign(job, { hasEnded: true })
  }

  test('is not sent on, unless it is named or edited', async () => {
    await look({ rows: 'half', named: 'half', edited: 'half' })
    write({ edited: 'mine' })
    expect(treeOf((await project.submit({ named: ['named'] })).sandbox)).toEqual({ named: 'half', edited: 'mine' })
    expect(project.notes.at(-1)).toMatch(/^not sent \(fetched while job \w+ ran\): rows;/)
  })

  test("stops the next submission if it is the user's own, unless that waits for the job", async () => {
    write({ table: 'start' })
    const job = await look({ table: 'half' })
    folderWith({ table: 'whole' }, job.sandbox)
    await expect(project.submit()).rejects.toThrow('may be half written')
    expect(treeOf((await project.submit({ after: [job] })).sandbox)).toEqual({ table: 'whole' })
    await project.fetch(job)
    expect(treeOf((await project.submit()).sandbox)).toEqual({ table: 'whole' })
  })
})

describe('a later job', () => {
  test('gets the edits, deletions and renames of fetched results, and the results that were not sent', async () => {
    write({ '.roostignore': 'large' })
    const first = await run({ edited: 'a', deleted: 'a', renamed: 'a', large: 'a', 'out/x': 'a' })
    await project.fetch(first)
    write({ edited: 'mine' })
    for (const name of ['deleted', 'out']) rmSync(join(project.folder, name), { recursive: true })
    renameSync(join(project.folder, 'renamed'), join(project.folder, 'best'))
    const { sandbox, warnings } = await project.submit({ after: [first] })
    expect(treeOf(sandbox)).toEqual({ '.roostignore': 'large', edited: 'mine', best: 'a', large: 'a' })
    expect([existsSync(join(sandbox, 'out')), warnings]).toEqual([false, []])
  })

  test("takes another job's results and deletions for no edits", async () => {
    const first = await run({ model: 'first', table: 'first' })
    await project.fetch(first)
    const other = await run({ model: 'other' })
    rmSync(join(other.sandbox, 'table'))
    await project.fetch(other)
    expect(treeOf((await project.submit({ after: [first] })).sandbox)).toEqual({ model: 'first', table: 'first' })
  })

  test('reads nothing from a job whose results are all in the folder, but gets the links that were left out', async () => {
    const [whole, linked] = [await run({ table: 'a' }), await project.submit()]
    symlinkSync('/usr/bin/env', join(linked.sandbox, 'link'))
    for (const job of [linked, whole]) await project.fetch(job)
    expect(readlinkSync(join((await project.submit({ after: [linked] })).sandbox, 'link'))).toBe('/usr/bin/env')
    project.forget(whole)
    const { sandbox, warnings } = await project.submit({ after: [whole] })
    expect([treeOf(sandbox), warnings]).toEqual([{ table: 'a' }, []])
  })

  test("takes a stored folder's results for no edits if it starts from a rerun of their job", async () => {
    const first = await run({ table: 'first' })
    await project.fetch(first)
    const rerun = await project.submit()
    rmSync(join(rerun.sandbox, 'table'))
    await recordBaseline(UnitDirectory.ofSandbox(rerun.sandbox))
    folderWith({ table: 'rerun' }, rerun.sandbox)
    expect(treeOf((await project.submit({ after: [first], startsFrom: [rerun] })).sandbox)).toEqual({ table: 'rerun' })
  })

  test('keeps an edit that conflicts, and says so', async () => {
    write({ source: 'start' })
    const first = await run({ source: 'tidy' })
    write({ source: 'mine' })
    const { sandbox, warnings } = await project.submit({ after: [first] })
    expect(treeOf(sandbox)).toEqual({ source: 'mine' })
    expect(warnings).toEqual([`job ${first.id}: wrote "source", but this job gets your own version`])
  })

  test('lacks a file that the user has deleted, but gets one that only stayed behind', async () => {
    write({ 'own/deleted': 'start', 'data/ignored': 'start' })
    const first = await run({ 'own/deleted': 'new', 'data/ignored': 'new' })
    rmSync(join(write({ '.roostignore': 'data' }), 'own/deleted'))
    const { sandbox, warnings } = await project.submit({ after: [first] })
    expect(treeOf(sandbox)).toEqual({ '.roostignore': 'data', 'data/ignored': 'new' })
    expect(warnings).toEqual([`job ${first.id}: wrote "own/deleted", but you have deleted it`])
  })

  test('follows a chain of rewrites, whichever part of it was fetched', async () => {
    const first = await run({ state: 'one' })
    const second = await run({ state: 'two' }, { after: [first] })
    for (const job of [undefined, first, second]) {
      if (job) expect(await project.fetch(job)).toBeUndefined()
      expect(treeOf((await project.submit({ after: [second] })).sandbox)).toEqual({ state: 'two' })
    }
  })

  test('fails after parallel writes, until the user has settled them', async () => {
    const after = [await run({ table: 'one' }), await run({ table: 'two' })]
    for (const job of [undefined, after[1], after[0]]) {
      if (job) await project.fetch(job)
      await expect(project.submit({ after })).rejects.toThrow('wrote different contents to "table" in parallel')
    }
    rmSync(join(project.folder, copyOf('table', after[0]!)))
    expect(treeOf((await project.submit({ after })).sandbox)).toEqual({ table: 'two' })
  })
})

describe('a directory that both sides created', () => {
  const resultsOf = (rate: string) => ({
    'runs/0/rate': rate,
    [`runs/0/deep/${rate}.pt`]: rate,
    [`logs/${rate}`]: rate,
  })

  test('stays whole for each element, in the folder and in a later job', async () => {
    const sweep = await project.submit({ elementsCount: 2 })
    for (const [at, rate] of ['a', 'b'].entries()) folderWith(resultsOf(rate), sweep.sandboxes[at])
    const next = await project.submit({ after: [sweep] })
    expect(await project.fetch(sweep)).toBeUndefined()
    const whole = {
      'logs/a': 'a',
      'logs/b': 'b',
      'by-item/1/runs/0/rate': 'a',
      'by-item/1/runs/0/deep/a.pt': 'a',
      'by-item/2/runs/0/rate': 'b',
      'by-item/2/runs/0/deep/b.pt': 'b',
    }
    expect([tree(), treeOf(next.sandbox)]).toEqual([whole, whole])
  })

  test('stays whole for each of two parallel jobs', async () => {
    const [one, other] = [await run(resultsOf('a')), await run(resultsOf('b'))]
    await project.fetch(one)
    expect(await project.fetch(other)).toContain('kept both versions')
    const root = copyOf('runs/0', other)
    expect(tree()).toEqual({ ...resultsOf('a'), 'logs/b': 'b', [`${root}/rate`]: 'b', [`${root}/deep/b.pt`]: 'b' })
    expect(project.notes.filter((note) => note.includes('was also written by'))).toHaveLength(1)
  })
})

describe('a database with a log', () => {
  const db = 'SQLite format 3\0'

  test('merges if the main file was only touched', async () => {
    write({ db })
    const job = await run({ 'db-wal': 'theirs' })
    utimesSync(join(project.folder, 'db'), 2e9, 2e9)
    expect([await project.fetch(job), tree()]).toEqual([undefined, { db, 'db-wal': 'theirs' }])
  })

  test('is not deleted in part if its log has changed here', async () => {
    commit({ db, 'db-wal': 'start' })
    const job = await project.submit()
    for (const name of ['db', 'db-wal']) rmSync(join(job.sandbox, name))
    write({ 'db-wal': 'mine' })
    expect(await project.fetch(job)).toContain('the job deleted 1 file (db)')
    expect(tree()).toEqual({ db, 'db-wal': 'mine' })
  })

  test.for([{}, { 'db-wal': 'theirs' }, { db: `${db}theirs` }])(
    'is not replaced while a program has it open, not even by force: %j',
    async (written) => {
      write({ db })
      const job = await run({ db: `${db}new`, ...written })
      const fd = openSync(join(project.folder, 'db'), 'r+')
      for (const force of [false, true]) expect(await project.fetch(job, { force })).toContain('kept both versions')
      closeSync(fd)
      expect(tree()).toMatchObject({ db, [copyOf('db', job)]: treeOf(job.sandbox)['db'] })
      expect(project.notes.join()).toContain('db is open in a program here')
      expect([await project.fetch(job), tree()]).toEqual([undefined, treeOf(job.sandbox)])
    },
  )

  test('is forced as a whole', async () => {
    write({ db })
    const job = await run({ db: `${db}theirs`, 'db-wal': 'theirs' })
    write({ db: `${db}mine` })
    expect(await project.fetch(job)).toContain('kept both versions')
    expect([await project.fetch(job, { force: true }), tree()]).toEqual([undefined, treeOf(job.sandbox)])
  })

  test('is selected with its log', () => {
    const log = { type: 'file', name: 'db-wal', bytes: 1, mode: 0, mtimeMs: 0 } as const
    const selections = [{ paths: ['db'] }, { outputs: ['db'] }, { paths: ['other'] }]
    expect(selections.map((selection) => new Selector(selection).match(log))).toEqual([[], [], undefined])
  })

  test('stays whole for each element', async () => {
    write({ db })
    const sweep = await project.submit({ elementsCount: 3 })
    for (const [at, log] of ['a', 'b', 'a'].entries()) folderWith({ 'db-wal': log }, sweep.sandboxes[at])
    await project.fetch(sweep)
    const copies = ['a', 'b', 'a'].map((log, at) => ({
      [`by-item/${at + 1}/db`]: db,
      [`by-item/${at + 1}/db-wal`]: log,
    }))
    expect(tree()).toEqual(Object.assign({ db }, ...copies))
  })

  test("does not get another element's main file", async () => {
    write({ db })
    const sweep = await project.submit({ elementsCount: 2 })
    folderWith({ db: `${db}closed` }, sweep.sandboxes[0])
    folderWith({ 'db-wal': 'open' }, sweep.sandboxes[1])
    await project.fetch(sweep)
    expect(tree()).toEqual({ db, 'by-item/1/db': `${db}closed`, 'by-item/2/db': db, 'by-item/2/db-wal': 'open' })
  })

  test('is kept apart, with its main file, if that has changed here', async () => {
    write({ db })
    const job = await run({ 'db-wal': 'theirs' })
    utimesSync(join(write({ db: `${db}mine` }), 'db'), 1, 1)
    expect(await project.fetch(job)).toContain('kept both versions')
    expect(tree()).toEqual({ db: `${db}mine`, [copyOf('db', job)]: db, [`${copyOf('db', job)}-wal`]: 'theirs' })
  })
})

describe('between elements', () => {
  test.for([0, 1])('a file that element %i deletes and the other writes is a conflict, and stays', async (at) => {
    write({ table: 'start' })
    const sweep = await project.submit({ elementsCount: 2 })
    rmSync(join(sweep.sandboxes[at]!, 'table'))
    folderWith({ table: 'new' }, sweep.sandboxes[1 - at])
    const clash = 'one unit deleted table and another wrote it, so it was kept'
    expect((await project.submit({ after: [sweep] })).warnings).toEqual([`job ${sweep.id}: ${clash}`])
    expect([await project.fetch(sweep), tree()]).toEqual([clash, { table: 'new' }])
  })

  test.for([
    ['start ok', 'several units added the same to log, which has it only once'],
    ['rebuilt, and longer', undefined],
  ] as const)('equal contents are a conflict only if they were appended: %s', async ([log, error]) => {
    write({ log: 'start' })
    const sweep = await project.submit({ elementsCount: 2 })
    for (const sandbox of sweep.sandboxes) folderWith({ log }, sandbox)
    expect([await project.fetch(sweep), tree()]).toEqual([error, { log }])
    expect(await project.fetch(sweep, { force: true })).toBeUndefined()
  })
})

describe('a rerun', () => {
  test('starts without the fetched results of earlier runs, apart from edits, and replaces them', async () => {
    write({ log: 'start' })
    const runs = [await run({ log: 'start one', 'out/half': 'one', table: 'one', edited: 'one' })]
    await project.fetch(runs[0]!)
    write({ edited: 'mine' })
    for (const text of ['two', 'three']) {
      const rerun = await project.submit({ repeats: runs })
      expect(treeOf(rerun.sandbox)).toEqual({ log: 'start', edited: 'mine' })
      expect(existsSync(join(rerun.sandbox, 'out'))).toBe(false)
      folderWith({ log: `start ${text}`, table: text }, rerun.sandbox)
      expect([await project.fetch(rerun), tree()]).toEqual([undefined, treeOf(rerun.sandbox)])
      runs.push(rerun)
    }
  })

  test('gets the results that the user has committed, and leaves them', async () => {
    commit({ log: 'start' })
    const first = await run({ log: 'start one', 'out-one': 'one' })
    await project.fetch(first)
    commit({})
    const rerun = await run({ 'out-two': 'two' }, { repeats: [first] })
    const all = { log: 'start one', 'out-one': 'one', 'out-two': 'two' }
    expect([treeOf(rerun.sandbox), await project.fetch(rerun), tree()]).toEqual([all, undefined, all])
  })

  test.for(['done', 'failed'])('that is %s names the results that it has replaced only if it failed', async (state) => {
    const first = await run({ model: 'good' })
    await project.fetch(first)
    project.state = state
    await project.fetch(await run({ model: 'partial' }, { repeats: [first] }))
    expect(project.notes.join().includes('previous versions of model')).toBe(state === 'failed')
  })

  test('gets the results of a run that it continues', async () => {
    const first = await run({ state: 'one' })
    await project.fetch(first)
    expect(treeOf((await project.submit({ repeats: [first], after: [first] })).sandbox)).toEqual({ state: 'one' })
  })

  test('gets the folder as it is if the run has moved a file', async () => {
    write({ input: 'data' })
    const first = await project.submit()
    renameSync(join(first.sandbox, 'input'), join(first.sandbox, 'done'))
    await project.fetch(first)
    const rerun = await project.submit({ repeats: [first] })
    expect(project.notes.at(-1)).toContain('because input cannot be sent as it was before')
    expect([treeOf(rerun.sandbox), await project.fetch(rerun), tree()]).toEqual([
      { done: 'data' },
      undefined,
      { done: 'data' },
    ])
  })
})

describe('a fetch fails and changes nothing', () => {
  let job: Job
  const journalFile = (): string =>
    join(project.stateDir, 'results', readdirSync(join(project.stateDir, 'results'))[0]!)

  beforeEach(async () => {
    commit({ changed: 'start', deleted: 'start' })
    job = await run({ changed: 'new', 'out/a': 'new', 'z/full': 'new' })
    rmSync(join(job.sandbox, 'deleted'))
    symlinkSync('changed', join(job.sandbox, 'link'))
  })

  async function expectFailure(code: string, message: string, repair: () => void): Promise<void> {
    await expect(project.fetch(job)).rejects.toMatchObject({ code, message: expect.stringContaining(message) })
    expect(readdirSync(project.folder)).toEqual(['.git', 'changed', 'deleted'])
    expect(tree()).toEqual({ changed: 'start', deleted: 'start' })
    repair()
    expect([await project.fetch(job), tree()]).toEqual([undefined, treeOf(job.sandbox)])
  }

  test('if the disk fills up', async () => {
    const { repair } = failCalls('writeFileSync', 'ENOSPC', (path) => path.startsWith(join(project.folder, 'z')))
    await expectFailure('DISK_FULL', 'nothing was fetched', repair)
  })

  test.for(['garbage', '{"name":"a","job:"b","atMs":1}'])('if its record has the line %s', async (line) => {
    appendFileSync(journalFile(), `\n${line}`)
    await expectFailure('STORE_FAILED', 'is damaged', () => writeFileSync(journalFile(), ''))
  })

  test('but not if a crash has cut a record short', async () => {
    appendFileSync(journalFile(), '\n{"name":"a","jo\0\0\n\0\0')
    expect(await project.fetch(job)).toBeUndefined()
  })
})

// make compares times that come from several machines.
describe.for([-25, 0, 25])(
  'with clocks %i s apart, a changed source is newer than what was built from it before',
  (seconds) => {
    const date = (folder: string, name: string, afterS: number): void =>
      utimesSync(join(folder, name), new Date(), new Date(Date.now() + afterS * 1_000))
    const leadMsIn = (folder: string): number =>
      statSync(join(folder, 'source')).mtimeMs - statSync(join(folder, 'target')).mtimeMs

    /** Moves the user's clock. The job's files get the real time. */
    function moveClock(): void {
      vi.setSystemTime(Date.now() + seconds * 1_000)
      onTestFinished(() => void vi.useRealTimers())
    }

    test('if the job rewrote it', async () => {
      moveClock()
      date(write({ source: 'old', target: 'old' }), 'target', -10)
      await project.fetch(await run({ source: 'new' }))
      expect(leadMsIn(project.folder)).toBeGreaterThan(0)
    })

    test('if the job built it first', async () => {
      moveClock()
      const job = await run({ target: 'old' })
      await pause(2 * CLOCK_TICK_MS)
      folderWith({ source: 'new' }, job.sandbox)
      await project.fetch(job)
      expect(leadMsIn(project.folder)).toBeGreaterThan(0)
    })

    test('in a later job, if the user edited it while the first ran', async () => {
      write({ source: 'old' })
      const parent = await project.submit({ submittedAtMs: Date.now() + seconds * 1_000 })
      for (const [files, folder] of [
        [{ source: 'new' }, project.folder],
        [{ target: 'old' }, parent.sandbox],
      ] as const) {
        await pause(2 * CLOCK_TICK_MS)
        folderWith(files, folder)
      }
      expect(leadMsIn((await project.submit({ after: [parent] })).sandbox)).toBeGreaterThan(0)
    })
  },
)

test.for([false, true])(
  'files from the future keep their order, and are older than what the job writes (chained: %s)',
  async (isChained) => {
    const after = isChained ? [await run({ other: '' })] : []
    write({ first: '', second: '' })
    for (const [at, name] of ['first', 'second'].entries()) utimesSync(join(project.folder, name), 0, 4e9 + at)
    const job = await project.submit({ after })
    await pause(2 * CLOCK_TICK_MS)
    folderWith({ third: '' }, job.sandbox)
    const [first, second, third] = ['first', 'second', 'third'].map((name) => statSync(join(job.sandbox, name)).mtimeMs)
    expect([first! < second!, second! < third!]).toEqual([true, true])
    await project.fetch(job)
    expect(statSync(join(project.folder, 'first')).mtimeMs).toBe(4e12)
  },
)

test('a time that the job has restored stays as it is', async () => {
  const job = await run({ unpacked: 'old' })
  utimesSync(join(job.sandbox, 'unpacked'), 1_000, 1_000)
  await project.fetch(job)
  expect(statSync(join(project.folder, 'unpacked')).mtimeMs).toBe(1e6)
})
