// Released daemons write the data directories in each run. Committed copies would expire with their certificates.
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sweep } from '../support/seed.ts'
import {
  createGrid,
  POLICY,
  removeGrid,
  startGrid,
  waitForMembers,
  waitForStores,
  type Grid,
  type GridNode,
} from './grid.ts'
import type { Check, Format } from './format.ts'
import { buildRelease, CURRENT, DATA_RELEASES, includesCommit, SECOND_RELEASE, THIRD_RELEASE } from './release.ts'
import { SECOND_FORMATS } from './second-formats.ts'
import { THIRD_FORMATS } from './third-formats.ts'

/** Commits between the releases that introduced a format, and may have written it differently. */
const MILESTONES = sweep<string[]>([], ['17159410', '1b4a83d1', 'fe81476b'])
const VOLUMES = ['plain', 'secret']
/** About 2.7 MB, so three chunks, all different. */
const LARGE = Array.from({ length: 400_000 }, (_, index) => index).join('\n')

type Jobs = Record<'done' | 'failed' | 'array' | 'queued' | 'held' | 'running' | 'saved', string>

async function fillVolume(n1: GridNode, volume: string): Promise<void> {
  await n1.text(`fs mk ${volume} --quota 1GiB${volume === 'secret' ? ' --encrypted' : ''}`)
  await n1.text(`fs put - ${volume}:/large`, LARGE)
  await n1.text(`fs put - ${volume}:/small`, 'first')
  await n1.text(`fs snap make ${volume} monday`)
  await n1.text(`fs put - ${volume}:/small`, 'second')
  await n1.text(`fs ln -s small ${volume}:/link`)
  await n1.text(`fs attr ${volume}:/large run=7`)
}

async function submitJobs(n1: GridNode): Promise<Jobs> {
  const ids = {
    done: await n1.submit({ run: 'echo result | tee out', where: 'Name == "n2"', stage: { out: ['out'] } }),
    failed: await n1.submit({ run: 'exit 3', labels: { team: 'film' } }),
    array: await n1.submit({ run: 'true', array: '1-3' }),
    queued: await n1.submit({ run: 'cat small', where: 'Ready == true', stage: { from: { small: 'secret:/small' } } }),
    held: await n1.submit({ run: 'true', where: 'Ready == true' }),
    running: await n1.submit({
      run: `echo start | tee -a ${n1.home}/starts; ${n1.loopUntil('finish')}; echo end`,
      nodes: 3,
    }),
    saved: await n1.submit({
      run: `test -e state && exit; touch state; echo yes >${n1.home}/saved; ${n1.loopUntil('never')}`,
      checkpoint: true,
    }),
  }
  await n1.text(`hold ${ids.held}`)
  for (const state of ['done', 'failed', 'running'] as const) await n1.waitForJob(ids[state], state)
  await n1.waitForJob(ids.array, 'done')
  await n1.waitForJob(ids.saved, (job) => job.state === 'running' && n1.read('saved') !== '')
  await n1.text(`checkpoint ${ids.saved}`)
  return ids
}

/** Reads everything that a restart must leave exactly as it is. */
async function readState(grid: Grid, jobs: Jobs): Promise<Record<string, unknown>> {
  const state: Record<string, unknown> = {}
  for (const line of [
    ...[jobs.done, jobs.failed, jobs.array].map((id) => `show ${id}`),
    ...VOLUMES.flatMap((volume) => [`fs ls -l ${volume}:/`, `fs snap ls ${volume}`, `fs attr ${volume}:/large`]),
    `usage --job ${jobs.done}`,
    'reserve ls',
  ])
    state[line] = await grid[0].json(...line.split(' '))
  for (const node of grid) {
    const status = await node.ask('/status')
    const { schema, ...policy } = await node.json('vo', 'policy', 'show')
    // The schema is not stored data and may grow. Each declaration must remain, but may gain parents and attributes.
    const declarations = schema.split(/(?: in \[[^\]]*\])?;/).flatMap((text: string) => {
      const [head, ...attributes] = text.trim().split('\n')
      return [head, ...attributes.map((line) => `${head}${line}`)].map((entry) => [entry, true])
    })
    state[node.name] = [status.id, status.grid.fingerprint, policy, Object.fromEntries(declarations)]
  }
  return state
}

/** Lists the formats that a commit's release added. A sweep also has it write those of earlier releases. */
function formatsOf(commit: string): Format[] {
  const added = includesCommit(SECOND_RELEASE, commit) ? SECOND_FORMATS : THIRD_FORMATS
  return sweep(added, [...SECOND_FORMATS, ...THIRD_FORMATS]).filter(({ since }) => includesCommit(commit, since))
}

describe.each([...DATA_RELEASES, ...MILESTONES])('data written by %s', (commit) => {
  const grid = createGrid()
  const [n1, n2, n3] = grid
  const formats = formatsOf(commit)
  const checks = new Map<string, Promise<Check>>()
  const cleanUp = new AsyncDisposableStack()
  let jobs: Jobs
  let stateBefore: Record<string, unknown>

  beforeAll(async () => {
    const build = buildRelease(commit)
    await startGrid(grid, build)
    await n1.text('vo policy set -', POLICY)
    await n2.text('node label Site=lyon gpu.driver=550')
    await Promise.all(VOLUMES.map((volume) => fillVolume(n1, volume)))
    await n1.text('reserve create --from 10h --for 1h --cores 1 --name course')
    for (const { name, write } of formats.filter(({ isSkipped }) => !isSkipped)) {
      const check = write({ grid, build, cleanUp })
      checks.set(name, check)
      // All at once, these formats' jobs and daemons would starve the grid's elections on a busy host.
      if (includesCommit(commit, THIRD_RELEASE)) await Promise.allSettled([check])
    }
    // A format that cannot be written fails its own test.
    await Promise.allSettled(checks.values())
    jobs = await submitJobs(n1)
    stateBefore = await readState(grid, jobs)

    // One daemon crashes, so recovery from an unclean shutdown is covered too.
    await Promise.all([n1.stop(), n2.stop(), n3.stop('SIGKILL')])
    await Promise.all(grid.map((node) => node.start(CURRENT)))
    await waitForMembers(grid)
    await n1.waitForJob(jobs.running, 'running')
  })
  afterAll(() => Promise.all([cleanUp.disposeAsync(), removeGrid(grid)]))

  test('keeps identities, finished jobs, usage records, reservations, listings and the policy', async () => {
    expect(await readState(grid, jobs)).toMatchObject(stateBefore)
  })

  test('serves the log and output file of a finished job', async () => {
    expect(await n1.text(`logs ${jobs.done}`)).toBe('result\n')
    await n1.text(`get ${jobs.done}`)
    expect(n1.read('out')).toBe('result\n')
  })

  test.each(VOLUMES)('reads and extends the files of volume %s, and reads its snapshot', async (volume) => {
    expect(await n1.text(`fs cat ${volume}:/link ${volume}:/.snap/monday/small`)).toBe('secondfirst')
    await waitForStores(n1, volume)
    await n1.text(`fs put --append - ${volume}:/large`, 'more')
    expect((await n1.text(`fs cat ${volume}:/large`)) === `${LARGE}more`).toBe(true)
  })

  test('matches the stored labels and enforces the stored policy', async () => {
    expect((await n3.json('find', 'Site == "lyon" && gpu.driver == 550', '-n', '1')).nodes).toMatchObject([
      { name: 'n2' },
    ])
    expect((await n3.run('fs', 'mk', 'forbidden')).status).toBe(4)
  })

  test('finishes a running job without restarting its units', async () => {
    n1.write('finish', '')
    await n1.waitForJob(jobs.running, 'done')
    expect(n1.read('starts')).toBe('start\n'.repeat(3))
    expect(await n1.text(`logs ${jobs.running} --unit 2`)).toBe('start\nend\n')
  })

  test('restarts a job from its stored checkpoint', async () => {
    await n1.text(`restart ${jobs.saved}`)
    await n1.waitForJob(jobs.saved, 'done')
    expect((await n1.run('wait', jobs.saved)).status).toBe(0)
  })

  test('starts a queued job with its encrypted input, and a held job only after release', async () => {
    await n3.text('node label Ready=true')
    await n1.waitForJob(jobs.queued, 'done')
    expect(await n1.text(`logs ${jobs.queued}`)).toBe('second')
    expect((await n1.ask(`/aem/jobs/${jobs.held}`)).state).toBe('held')
    await n1.text(`release ${jobs.held}`)
    await n1.waitForJob(jobs.held, 'done')
  })

  for (const { name, isSkipped } of formats)
    test.skipIf(isSkipped)(`opens ${name}`, async () => (await checks.get(name)!)())

  test('logs no uncaught error', () => {
    expect(grid.flatMap((node) => node.uncaught)).toEqual([])
  })
})
