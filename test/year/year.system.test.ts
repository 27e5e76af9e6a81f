import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { until } from '../support/machine.ts'
import { NO_MOUNT, SmallDisk } from '../support/small-disk.ts'
import { Lab, type LabMachine } from './lab.ts'

/** A year in the life of a small grid, in a few minutes. Each test continues where the one before it ended. */

/** Certificates last 30 days, so each step of this length needs a renewal. */
const STEP_DAYS = 26
const lab = new Lab()
const disk = SmallDisk.mount(512 * 1024)
const recoveryFile = join(lab.dir, 'grid.key')
let n1: LabMachine, n2: LabMachine, n3: LabMachine, n4: LabMachine
let hasFailed = false

beforeEach(({ skip, onTestFailed }) => {
  skip(disk === undefined, NO_MOUNT)
  if (hasFailed) throw new Error('an earlier part of the year failed')
  onTestFailed(() => void (hasFailed = true))
})

afterAll(async () => {
  await lab.end()
  disk?.unmount()
})

const ticketFrom = async ({ machine }: LabMachine): Promise<string> => (await machine.json('invite')).ticket

test('the grid is installed', async () => {
  n1 = await lab.install('n1')
  n2 = await lab.install('n2')
  n3 = await lab.install('n3', { ROOST_DATA: join(disk!.path, 'data') })
  await lab.start(n1)
  for (const node of [n2, n3]) {
    cpSync(join(n1.machine.userDir, 'user.key'), join(node.machine.userDir, 'user.key'))
    await lab.start(node, '--join', await ticketFrom(n1))
  }
  await lab.settle()
  await n1.machine.json('fs', 'mk', 'lab', '--copies', '3', '--shared')
  // This job waits all year, and outlives the machine that accepted it.
  await n1.machine.untilReplicated(await lab.submit(n1.machine, 'patient', { where: 'december' }))
  for (const node of [n1, n2, n3]) await lab.work(node)
})

test('it is restarted, one machine at a time', async () => {
  await lab.pass(STEP_DAYS / 2)
  for (const node of [n3, n1, n2]) {
    await lab.stop(node, 'SIGTERM')
    await lab.start(node)
    await lab.settle()
    await lab.work(node)
  }
  await n1.machine.json('vo', 'backup', recoveryFile)
  await lab.pass(STEP_DAYS / 2)
})

test('machines reboot, and then all lose power at once', async () => {
  for (const nodes of [[n2], [n1], [n3, n2, n1]]) {
    await lab.pass(STEP_DAYS)
    for (const node of nodes) await lab.stop(node)
    for (const node of nodes) await lab.start(node)
    await lab.settle()
    await lab.work(nodes[0]!)
  }
})

test('a disk fills up, and is freed', async () => {
  await lab.pass(STEP_DAYS)
  disk!.fill()
  await until(
    'n3 has noticed',
    async () => (await n2.machine.ask('/find', { where: 'FreeDisk < 1MiB' })).nodes.length > 0,
  )
  await lab.work(n2)
  expect((await n2.machine.run('doctor', '--grid')).stdout).toMatch(/n3 +failed +disk/)
  disk!.free()
  await lab.settle()
  await lab.work(n3)
})

test('a clone is turned away, and joins with its own identity', async () => {
  await lab.pass(STEP_DAYS)
  n4 = await lab.install('n4')
  await lab.stop(n2, 'SIGTERM')
  cpSync(n2.machine.home, n4.machine.home, { recursive: true, filter: (path) => !path.endsWith('.sock') })
  await lab.start(n2)
  await lab.settle()
  expect((await n4.machine.run('up')).stderr).toContain('IDENTITY_IN_USE')
  await lab.work(n2)
  await n4.machine.json('node', 'reset-identity')
  await lab.start(n4, '--join', await ticketFrom(n2))
  await lab.settle()
  await lab.work(n4)
})

test('the first machine is lost for good, and removed', async () => {
  await lab.pass(STEP_DAYS)
  await lab.stop(n1)
  for (const { machine } of lab.running) await machine.untilAlive(3)
  await lab.work(n3)
  await n2.machine.json('vo', 'recover', recoveryFile)
  await n2.machine.json('node', 'rm', 'n1')
  await lab.work(n2)
})

test('a machine is off for longer than its certificate lasts', async () => {
  await lab.stop(n3, 'SIGTERM')
  for (const node of [n2, n4]) {
    await lab.pass(STEP_DAYS)
    await lab.work(node)
  }
  await lab.start(n3)
  await lab.settle()
  await lab.work(n3)
})

test('after a year, every acknowledged job and file is intact', async () => {
  while (lab.day < 365) await lab.pass(Math.min(STEP_DAYS, 365 - lab.day))
  await lab.settle()
  await n4.machine.json('node', 'label', 'december=true')
  await lab.verify(n4)
  await until('no check fails on any machine', async () => (await n4.machine.run('doctor', '--grid')).status === 0)
  expect(lab.all.flatMap(({ machine }) => machine.uncaught)).toEqual([])
})
