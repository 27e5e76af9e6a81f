// The stored formats that release 0.3 added, as listed under "Stored formats" in the manual.
import { cpSync, globSync, readFileSync, statSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { mountProblem } from '../../xfs/mount/control/index.ts'
import { until } from '../support/machine.ts'
import { addMachine, remember, UP_ALONE, type Check, type Format, type Writer } from './format.ts'
import type { GridNode } from './grid.ts'
import { buildRelease, CURRENT, SECOND_RELEASE, THIRD_RELEASE } from './release.ts'

export const THIRD_FORMATS: readonly Format[] = [
  { name: 'a job of format 4, with the files from which it resumes', since: THIRD_RELEASE, write: writeResumableJob },
  { name: 'a catalog of format 4, with its trash and snapshots', since: THIRD_RELEASE, write: writeRaisedCatalog },
  { name: 'a catalog of format 5, with its trash and snapshots', since: THIRD_RELEASE, write: writeNewCatalog },
  {
    name: 'an updated job of format 5, with a queue, a table and manifest 2',
    since: THIRD_RELEASE,
    write: writeTableJob,
  },
  { name: "the record of a folder's fetched results", since: THIRD_RELEASE, write: writeResults },
  { name: 'a service with a grant for a volume', since: THIRD_RELEASE, write: writeService },
  { name: 'a parent job and its child', since: THIRD_RELEASE, write: writeChildJob },
  { name: "an array's journals and shared usage records", since: THIRD_RELEASE, write: writeArray },
  { name: 'a placement rule, appended objects and a dissolved catalog', since: THIRD_RELEASE, write: writeVolumes },
  { name: "API tokens, availability, a cordon and a plugin's state", since: THIRD_RELEASE, write: writeNodeState },
  { name: 'a saved simulator grid', since: THIRD_RELEASE, write: writeSimulatorGrid },
  {
    name: 'the session and journal of a dead mount',
    since: THIRD_RELEASE,
    isSkipped: mountProblem() !== undefined,
    write: writeMountJournal,
  },
]

/** Submits a job from a folder, which is sent along, and returns its id. */
async function submitFolder(node: GridNode, folder: string, job: object, ...flags: string[]): Promise<string> {
  node.write(`${folder}/job.yaml`, JSON.stringify(job))
  const command = ['--json', 'submit', '--here', '--copy', ...flags, 'job.yaml']
  const { status, stdout, stderr } = await node.runWith({ cwd: join(node.home, folder) }, ...command)
  expect(status, stderr).toBe(0)
  return JSON.parse(stdout).id
}

async function writeResumableJob({ grid: [n1, n2, n3] }: Writer): Promise<Check> {
  const run = `test -e epoch && exec cat epoch; echo 7 | tee epoch >${n1.home}/trained; ${n1.loopUntil('never')}`
  await n2.text('node label Trains=true')
  const id = await submitFolder(n1, 'training', { run, where: 'Trains == true' }, '--resume')
  await n1.waitForJob(id, (job) => job.state === 'running' && n1.read('trained') !== '')
  await n2.text('node label Trains=false')
  await n1.text(`requeue ${id}`)
  await n1.waitForJob(id, 'queued')
  return async () => {
    await n3.text('node label Trains=true')
    await n1.waitForJob(id, 'done')
    expect(await n1.text(`logs ${id}`)).toBe('7\n')
  }
}

/** A new volume gets format 5. One from release 0.2 rises only to 4 when it gets a trash. */
async function writeRaisedCatalog(writer: Writer): Promise<Check> {
  const machine = addMachine(writer, 'archive')
  await machine.start(buildRelease(SECOND_RELEASE))
  await machine.text('fs mk kept --copies 1')
  await machine.stop()
  await machine.start(writer.build)
  const check = await writeTrash(machine)
  await machine.stop()
  return async () => {
    await machine.start(CURRENT)
    await check()
    await machine.stop()
  }
}

async function writeNewCatalog({ grid: [n1] }: Writer): Promise<Check> {
  await n1.text('fs create kept')
  return writeTrash(n1)
}

/** Fills the trash, the snapshots and the change log of the volume `kept`. */
async function writeTrash(node: GridNode): Promise<Check> {
  const { cursor } = await node.runAll('fs policy kept --trash 2d', 'fs watch kept:/ --once')
  const large = 'deleted'.repeat(30_000)
  node.write('papers/draft', 'first')
  node.write('papers/old/notes', large)
  await node.runAll('fs sync papers/ kept:/', 'fs snap make kept monday', 'fs rm -r kept:/old')
  await node.text('fs put - kept:/draft', 'second')
  await node.text('fs snap schedule kept --every 1d --keep 3')
  const check = await remember(node, 'fs undelete --list kept:/', 'fs snap schedule kept')
  return async () => {
    await check()
    expect(await node.text(`fs watch kept:/ --once --cursor ${cursor}`)).toContain('kept:/old/notes')
    await node.runAll('fs undelete kept:/old', 'fs undelete kept:/draft --to kept:/earlier')
    expect(await node.text('fs cat kept:/earlier kept:/draft kept:/.snap/monday/draft')).toBe('firstsecondfirst')
    expect((await node.text('fs cat kept:/old/notes')) === large).toBe(true)
  }
}

async function writeTableJob({ grid: [n1] }: Writer): Promise<Check> {
  // A file of over 1 MiB is cut by its contents, which takes manifest 2.
  n1.write('sweep/numbers', Array.from({ length: 400_000 }, (_, index) => `${index + 1}\n`).join(''))
  n1.write('sweep/rates.csv', 'rate\nslow\nfast\n')
  await n1.text('vo queue create short --max-time 3h')
  const job = { run: 'seq 400000 | cmp - numbers && echo {rate} >{rate}.out', where: 'Name == "nowhere"' }
  const id = await submitFolder(n1, 'sweep', job, ...'--each-row rates.csv --queue short --hold'.split(' '))
  await n1.text(`job update ${id} --time 2h --where Name=="n2"`)
  const { description } = await n1.runAll(`show ${id}`)
  expect(description.stage.snapshot).toMatchObject({ version: 2 })
  const checkQueues = await remember(n1, 'vo queue ls')
  return async () => {
    await checkQueues()
    expect(await n1.runAll(`show ${id}`)).toMatchObject({ description })
    await n1.runAll(`release ${id}`, `wait ${id}`, `get ${id}`)
    expect(n1.read('sweep/slow.out') + n1.read('sweep/fast.out')).toBe('slow\nfast\n')
  }
}

/** Only that record tells an ignored result, which the next job gets, from any other ignored file. */
async function writeResults({ grid: [n1] }: Writer): Promise<Check> {
  const train = async (): Promise<void> => {
    const outcome = await n1.runWith({ cwd: join(n1.home, 'fit') }, 'run', '--here', '--copy', 'echo epoch >>model')
    expect(outcome.status, outcome.stderr).toBe(0)
  }
  n1.write('fit/.gitignore', 'model\n')
  await train()
  return async () => {
    await train()
    expect(n1.read('fit/model')).toBe('epoch\nepoch\n')
  }
}

async function writeService({ grid: [n1, n2] }: Writer): Promise<Check> {
  const run = `cat small >>${n1.home}/served; ${n1.loopUntil('crash')}; rm ${n1.home}/crash`
  n1.write('service.yaml', JSON.stringify({ run, stage: { from: { small: 'plain:/small' } } }))
  const { id } = await n1.runAll('submit --service web --health-cmd true service.yaml')
  const untilPublished = (): Promise<void> =>
    until('the service is published', async () => (await n2.text('app find')).includes('web'))
  await untilPublished()
  return async () => {
    await untilPublished()
    const before = n1.read('served')
    n1.write('crash', '')
    await until('a new copy has read the volume', () => n1.read('served') === `${before}second`)
    await n1.text(`cancel ${id}`)
  }
}

async function writeChildJob({ grid: [n1] }: Writer): Promise<Check> {
  n1.write('parent.yaml', JSON.stringify({ run: "echo 'run: echo child' | roost submit --hold -" }))
  const { id } = await n1.runAll('submit --children 1 parent.yaml')
  await n1.text(`wait ${id}`)
  return async () => {
    const { jobs } = await n1.runAll(`ps --all --parent ${id}`)
    expect(jobs).toMatchObject([{ state: 'held' }])
    await n1.runAll(`release ${jobs[0].id}`, `wait ${jobs[0].id}`)
    expect(await n1.text(`logs ${jobs[0].id}`)).toBe('child\n')
  }
}

async function writeArray({ grid: [n1] }: Writer): Promise<Check> {
  const id = await n1.submit({ run: 'echo element', array: '1-200' })
  await n1.waitForJob(id, 'done')
  const check = await remember(n1, `show ${id}`, `usage --job ${id}`)
  return async () => {
    await check()
    expect((await n1.text(`logs ${id}`)).match(/element$/gm)).toHaveLength(200)
  }
}

async function writeVolumes({ grid: [n1] }: Writer): Promise<Check> {
  await n1.runAll('fs create placed --copies 2 --where Name!="n1"', 'fs create gone', 'fs touch gone:/old')
  await n1.text('fs rm-volume gone --yes')
  const parts = ['a', 'b', 'c'].map((letter) => letter.repeat(100_000))
  for (const part of parts) await n1.text('fs put --append - placed:/log', part)
  return async () => {
    expect((await n1.text('fs cat placed:/log')) === parts.join('')).toBe(true)
    expect(await n1.runAll('fs policy placed')).toMatchObject({ where: expect.stringContaining('n1') })
    await n1.text('fs create gone')
    await expect(n1.text('fs stat gone:/old')).rejects.toThrow('ENOENT')
  }
}

async function writeNodeState(writer: Writer): Promise<Check> {
  const machine = addMachine(writer, 'desk')
  cpSync(join(writer.build.root, 'examples/plugin'), join(machine.home, 'tally'), { recursive: true })
  machine.configure('plugins: { ~/tally: {} }')
  await machine.runAll(
    UP_ALONE,
    'tally visits --add 3',
    'node availability sometimes',
    'node cordon alone --reason dusty',
  )
  const { token } = await machine.runAll('api token create --scope read --name dashboard')
  await machine.text('down')
  return async () => {
    machine.install(CURRENT.entry)
    expect(await machine.runAll(UP_ALONE, 'tally visits --add 1')).toMatchObject({ value: 4 })
    expect(await machine.text('nodes')).toMatch(/sometimes.*dusty/)
    const { url } = await machine.runAll('api env')
    const response = await fetch(`${url}/jobs`, { headers: { authorization: `Bearer ${token}` } })
    expect(response.status, await response.text()).toBe(200)
    await machine.text('down')
  }
}

async function writeSimulatorGrid(writer: Writer): Promise<Check> {
  const machine = addMachine(writer, 'study')
  const line = 'sim run selection --nodes 12 --cycles 3 --queries 5 --share 0.3 --seed 1 --reuse grown.grid'
  const savedAtMs = (): number => statSync(join(machine.home, 'grown.grid')).mtimeMs
  await machine.text(line)
  const before = savedAtMs()
  return async () => {
    machine.install(CURRENT.entry)
    await machine.text(line)
    expect(savedAtMs()).toBe(before)
  }
}

async function writeMountJournal(writer: Writer): Promise<Check> {
  const machine = addMachine(writer, 'crashed')
  await machine.start(writer.build)
  await machine.text('fs create home --copies 1')
  using mount = await machine.mount('home')
  await mkdir(join(mount.directory, 'new'))
  await writeFile(join(mount.directory, 'new/first'), 'early')
  await machine.stop('SIGKILL')
  await writeFile(join(mount.directory, 'new/second'), 'only in the journal')
  const journals = globSync(join(machine.dataDir, 'plugins/xfs/journals/*'))
  expect(journals.some((path) => readFileSync(path).includes('only in the journal'))).toBe(true)
  return async () => {
    await machine.start(CURRENT)
    await expect.poll(() => machine.text('fs cat home:/new/first home:/new/second')).toBe('earlyonly in the journal')
    await machine.stop()
  }
}
