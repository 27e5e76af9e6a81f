import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mountProblem } from '../../xfs/mount/control/index.ts'
import { untilVolumeIsWhole } from '../support/procedures.ts'
import { sweep } from '../support/seed.ts'
import { tourCommands } from './command-tour.ts'
import { createGrid, GridNode, isRunningAttempt, removeGrid, startGrid, waitForMembers, waitForStores } from './grid.ts'
import { readRecording, removedEntries } from './recording.ts'
import { buildRelease, CURRENT, FIRST_RELEASE, RELEASES, THIRD_RELEASE } from './release.ts'
import { tourThirdRelease } from './third-tour.ts'
import { Tour } from './tour.ts'
import { upgradeUnderWrites } from './writers.ts'

/** Writes a file on one node, runs a job that reads it on another, and reads the job's output file there. */
async function checkFiles(origin: GridNode, worker: GridNode): Promise<void> {
  const name = `${origin.name}-${worker.name}`
  const content = name.repeat(300_000)
  await origin.text(`fs put - shared:/${name}`, content)
  origin.write('local', 'tail')
  const staging = `--in shared:/${name} --in local --out out --to shared:/${name}.d`
  await origin.json('run', '--where', `Name == "${worker.name}"`, ...staging.split(' '), `cat ${name} local >out`)
  expect((await worker.text(`fs cat shared:/${name}.d/out`)) === `${content}tail`).toBe(true)
  for (const { name: through, dataDir } of [origin, worker]) {
    await origin.text(`--data ${dataDir} get @last --to ${name}-${through}`)
    expect(origin.read(`${name}-${through}/out`) === `${content}tail`).toBe(true)
  }
}

/** Controls a job that runs on `worker`. Its owner sends actions through that node, which forwards them to `origin`. */
async function checkJobActions(origin: GridNode, worker: GridNode): Promise<void> {
  const forwarded = (line: string): Promise<string> => origin.text(`--data ${worker.dataDir} ${line}`)
  const id = await origin.submit({
    run: `trap 'echo signalled' WINCH; echo ready; ${origin.loopUntil('never')}`,
    where: `Name == "${worker.name}" || Name == "${origin.name}"`,
    rank: `Name == "${worker.name}" ? 1 : 0`,
    checkpoint: true,
  })
  await origin.waitForJob(id, 'running')
  await worker.waitForJob(id, 'running')
  await expect.poll(() => origin.text(`logs ${id}`)).toBe('ready\n')
  await forwarded(`signal ${id} WINCH`)
  await expect.poll(() => origin.text(`logs ${id}`)).toBe('ready\nsignalled\n')
  await forwarded(`suspend ${id}`)
  await origin.waitForJob(id, 'suspended')
  await forwarded(`resume ${id}`)
  await origin.waitForJob(id, 'running')
  await origin.text(`exec ${id} --no-terminal -- touch marker`)
  await origin.text(`migrate ${id}`)
  await origin.waitForJob(id, isRunningAttempt(2))
  expect(await origin.text(`exec ${id} --no-terminal -- ls marker`)).toBe('marker\n')
  await forwarded(`cancel ${id}`)
  await origin.waitForJob(id, 'cancelled')
}

/** Submits a job with a field that the first release lacks. It runs only if all job log replicas can read it. */
async function checkNewFormat(origin: GridNode, outdated: string): Promise<void> {
  origin.env['TOKEN'] = 'sesame'
  const outcome = await origin.run('run', '--secret', 'TOKEN', 'test "$TOKEN" = sesame')
  if (outdated === '') expect(outcome).toMatchObject({ status: 0 })
  else expect(outcome.stderr).toContain(`replicas of this node's job log: ${outdated} (JOB_FIELD_UNSUPPORTED)`)
}

/** Runs a batch script on all three nodes, whatever their versions. */
async function checkReleasedScript(origin: GridNode): Promise<void> {
  origin.write('each.sh', '#!/bin/sh\n#SBATCH -N 3 -o out\n#ROOST batch: false\necho "$SLURM_NODEID"\n')
  for (const command of ['submit each.sh', 'wait @last', 'get @last --to each']) await origin.text(command)
  expect([0, 1, 2].map((unit) => origin.read(`each/${unit}/out`))).toEqual(['0\n', '1\n', '2\n'])
}

/** Uses the protocols that the first release lacks: folders, spaces, SQL and alerts. */
async function checkLaterFeatures(origin: GridNode, peer: GridNode): Promise<void> {
  const { name } = origin
  origin.write('project/input', name)
  const command = ['run', '--here', '--copy', '--where', `Name == "${peer.name}"`, 'cp input output']
  expect(await origin.runWith({ cwd: `${origin.home}/project` }, ...command)).toMatchObject({ status: 0 })
  expect(origin.read('project/output')).toBe(name)
  await origin.runAll(`space create of-${name} --others read`, `object put best 7 --space of-${name}`)
  const shared = (await origin.text('sql publish --help')).includes('--shared') ? ' --shared' : ''
  await origin.runAll(`sql publish of_${name} loss=0.25${shared}`, `alerts add of-${name} Cores<0`)
  await expect.poll(() => peer.text(`object get best --space of-${name}`)).toBe('7\n')
  await expect.poll(async () => (await peer.run('sql', `SELECT loss FROM of_${name}`)).stdout).toContain('0.25')
  await expect.poll(() => peer.text('alerts rules')).toContain(`of-${name}`)
}

/** Checks that `nodes` and `doctor --grid` name the release of the two machines that have not been upgraded. */
async function checkVersions(upgraded: GridNode, release: string): Promise<void> {
  const name = `0.${RELEASES.indexOf(release) + 1}`
  await expect.poll(() => upgraded.text('nodes')).toMatch(new RegExp(` n1 .* ${name}$`, 'm'))
  expect((await upgraded.run('doctor', '--grid')).stdout).toContain(`${name} on n1, n3`)
}

// To save time, only a sweep takes release 0.3 through these steps. Every run takes it through those further down.
describe.each(sweep(RELEASES.slice(0, 2), RELEASES))('a rolling upgrade from %s', (release) => {
  const grid = createGrid()
  const [n1, n2, n3] = grid
  /** A job with a unit on every node, which runs throughout the upgrade. */
  let longJob: string

  beforeAll(async () => {
    await startGrid(grid, buildRelease(release))
    // A write quorum of 3 makes every write reach both versions.
    await n1.text('fs mk shared --quorum 3')
    await n1.text('fs chmod 777 shared:/')
    if (release !== FIRST_RELEASE) await n1.text('object put first all')
    longJob = await n1.submit({ run: `echo start >>${n1.home}/starts; ${n1.loopUntil('finish')}`, nodes: 3 })
    await n1.waitForJob(longJob, 'running')
  })
  afterAll(() => removeGrid(grid))

  // The peer still runs the release in the first two steps.
  test.each([
    { name: 'n2', node: n2, peer: n1, outdated: 'n1, n3' },
    { name: 'n1', node: n1, peer: n3, outdated: 'n3' },
    { name: 'n3', node: n3, peer: n2, outdated: '' },
  ])('jobs, job actions and files work in both directions after upgrading $name', async ({ node, peer, outdated }) => {
    await node.stop()
    await node.start(CURRENT)
    await waitForMembers(grid)
    if (node === n2) await checkVersions(node, release)
    await Promise.all([checkJobActions(node, peer), checkJobActions(peer, node)])
    await Promise.all([waitForStores(node, 'shared'), waitForStores(peer, 'shared')])
    await Promise.all([checkFiles(node, peer), checkFiles(peer, node)])
    await checkNewFormat(node, release === FIRST_RELEASE ? outdated : '')
    if (release !== FIRST_RELEASE && node === n2)
      await Promise.all([checkLaterFeatures(node, peer), checkLaterFeatures(peer, node)])
    // No released daemon stores the members' default spaces.
    if (node === n2) await node.text('object put first n2')
    expect(await n2.text('object get first')).toBe('n2\n')
    if (release !== FIRST_RELEASE) expect(await node.text('object get first --space old_default')).toBe('all\n')
    if (node === n2) await checkReleasedScript(node)
    // The array is long enough for range leases, which replicas of the first release could not store.
    if (node === n2) expect(await node.json('run', '--array', '1-100', 'true')).toMatchObject({ state: 'done' })
  })

  test('a job that ran throughout finishes without a restart', async () => {
    n1.write('finish', '')
    await n1.waitForJob(longJob, 'done')
    expect(n1.read('starts')).toBe('start\n'.repeat(3))
    expect(grid.flatMap((node) => node.uncaught)).toEqual([])
  })

  test('the released CLI works against current daemons', async () => {
    // The tour previews the removal of a node, which a write quorum of 3 would rule out.
    await n1.text('fs policy shared --quorum 2')
    n1.install(buildRelease(release).entry)
    onTestFinished(() => n1.install(CURRENT.entry))
    expect(removedEntries('json-output', await tourCommands(grid, release), release)).toEqual([])
  })

  test('a released daemon joins the upgraded grid', async () => {
    const late = new GridNode('n4')
    onTestFinished(() => late.end())
    await late.start(buildRelease(release), '--join', (await n1.json('invite')).ticket)
    await expect.poll(async () => (await late.ask('/status')).nodes.alive).toBe(4)
  })
})

describe.skipIf(mountProblem() !== undefined)(`a rolling upgrade from ${THIRD_RELEASE} under writes`, () => {
  const grid = createGrid()
  const [n1, n2, n3] = grid

  beforeAll(async () => {
    await startGrid(grid, buildRelease(THIRD_RELEASE))
    await n1.text('fs mk shared')
    await n1.text('fs chmod 777 shared:/')
    await untilVolumeIsWhole(n1, 'shared')
  })
  afterAll(() => removeGrid(grid))

  test('released machines lose no acknowledged write while the first machine is upgraded', async () => {
    await upgradeUnderWrites(grid, n2, [])
    await checkVersions(n2, THIRD_RELEASE)
  })

  test('jobs, job actions, files and folders work in both directions', async () => {
    for (const check of [checkJobActions, checkFiles, checkLaterFeatures])
      await Promise.all([check(n1, n2), check(n2, n1)])
  })

  test('upgraded machines keep writing while the others follow', async () => {
    await upgradeUnderWrites(grid, n1, [n2])
    await upgradeUnderWrites(grid, n3, [n1, n2])
    expect(grid.flatMap((node) => node.uncaught)).toEqual([])
  })

  test('the commands that the release added work against current daemons', async () => {
    n1.install(buildRelease(THIRD_RELEASE).entry)
    const recorded = readRecording('json-output', THIRD_RELEASE)
    const tour = new Tour(n1, recorded)
    await tourThirdRelease(tour)
    expect(tour.lines.flatMap((line) => tour.missingFields(line))).toEqual([])
  })
})
