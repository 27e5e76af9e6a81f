import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, type Member } from '../../support/machines.ts'

/** Real daemons in a grid that has outgrown one cell. They ask three nodes at a time. */
const COUNT = 12
const machines: Machine[] = []
let first: Machine
let remote: Member & { name: string }

const NAMES = Array.from({ length: COUNT }, (_, index) => `n${index + 1}`).sort()
const POLL = { timeout: 45_000, interval: 500 }
const namesOf = (nodes: { name: string }[] = []) => nodes.map(({ name }) => name).sort()
const find = (machine: Machine, where: string) => machine.ask('/find', { where, count: 100 })

function submit(machine: Machine, job: object): Promise<{ id: string }> {
  writeFileSync(join(machine.home, 'job.json'), JSON.stringify(job))
  return machine.json('submit', 'job.json')
}

beforeAll(async () => {
  const settings = async () => ({ ROOST_SOFTWARE: 'sh', ROOST_LABELS: `Rack=${machines.length}` })
  const all = 'discovery: { cell-size: 8, layout-interval: 20s, fan-out: 3 }'
  const members = await gridOf(COUNT, machines, settings, { all, hasSeveralCells: true })
  first = machines[0]!
  for (const machine of machines)
    await until('all stores are found', async () => (await find(machine, 'FreeStore > 0')).nodes.length === COUNT)
  await until('the home cell has split', async () => (await first.ask('/nodes?scope=cell')).nodes.length <= 8)
  const home = (await first.ask('/nodes?scope=cell')).nodes.map(({ id }: Member) => id)
  const index = members.findIndex(({ id }) => !home.includes(id))
  remote = { ...members[index]!, name: `n${index + 1}` }
}, 400_000)

afterAll(() => Promise.all(machines.map((machine) => machine.end())))

test('routes searches through the cells of a layout', async () => {
  const search = async () => {
    const { nodes, explanation } = await find(first, 'Rack >= 9')
    return { names: namesOf(nodes), grouping: explanation.grouping, asksOtherCells: explanation.contactCount > 0 }
  }
  await expect
    .poll(search, { timeout: 60_000, interval: 100 })
    .toEqual({ names: ['n10', 'n11', 'n12'], grouping: expect.arrayContaining(['rack']), asksOtherCells: true })
})

test('runs a job in another cell, and lists it there', async () => {
  const where = `Name == "${remote.name}"`
  expect(await first.run('run', '--where', where, '--', 'echo', 'far')).toMatchObject({ status: 0, stdout: 'far\n' })
  const listed = async () => (await remote.machine.json('ps', '--all')).jobs
  await expect.poll(listed, { timeout: 30_000, interval: 500 }).toHaveLength(1)
  expect((await first.json('ps', '--all', '--node', remote.name)).jobs).toHaveLength(1)
})

test('counts copies in other cells as available', async () => {
  await first.json('fs', 'mk', 'data', '--copies', '3', '--quorum', '3')
  // Twelve different chunks spread over most stores.
  const chunks = Array.from({ length: 12 }, (_, index) => Buffer.alloc(2 ** 20, index + 1))
  writeFileSync(join(first.home, 'file'), Buffer.concat(chunks))
  await first.json('fs', 'put', 'file', 'data:/file')
  const health = async () => (await first.json('fs', 'health', 'data', '--now')).volumes[0].byCopies?.slice(0, 3)
  await expect.poll(health, { timeout: 45_000, interval: 1_000 }).toEqual([0, 0, 0])
})

test('checks the nodes of all cells', async () => {
  const { nodes } = await first.ask('/doctor/grid')
  expect(nodes.filter(({ checks }: any) => checks.some(({ name }: any) => name === 'disk'))).toHaveLength(COUNT)
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

test('lists and resolves the nodes of all cells', async () => {
  const listed = await first.json('nodes')
  expect([namesOf(listed.nodes), listed.unreached]).toEqual([NAMES, undefined])
  expect((await first.json('status')).nodes.alive).toBe(COUNT)
  expect(namesOf((await first.ask('/machines')).machines)).toEqual(NAMES)
  expect(await first.json('node', 'show', remote.name)).toMatchObject({
    id: remote.id,
    attributes: { FreeCores: expect.any(Number) },
  })
  expect(await first.run('node', 'show', `n${COUNT}x`)).toMatchObject({
    stderr: expect.stringContaining(`did you mean n${COUNT}?`),
  })
  expect(await first.json('metrics', remote.name)).toMatchObject({ target: { id: remote.id }, unreached: [] })
  expect(await first.json('fs', 'replica', 'add', 'data:/file', remote.name)).toMatchObject({ store: remote.id })
})

test('collects jobs, usage and records from all cells', async () => {
  await remote.machine.run('run', '--where', `Name == "${remote.name}"`, '--', 'true')
  const { id } = await submit(remote.machine, { name: 'waits', where: 'Rack == 99', run: 'true' })
  expect(await first.ask('/aem/jobs')).toMatchObject({ jobs: [{ id }], unreached: [] })
  const env = { ...first.env, PATH: (await first.json('slurm', 'env')).path }
  const slurm = (tool: string, ...args: string[]) => execFileSync(tool, args, { env, encoding: 'utf8' }).trim()
  const number = slurm('squeue', '-h', '-o', '%i')
  expect(slurm('sacct', '-n', '-X', '-j', number, '-o', 'JobName')).toBe('waits')
  expect(await first.ask(`/aem/jobs/${number}`)).toMatchObject({ id })
  expect(slurm('sinfo', '-h', '-N', '-o', '%N').split('\n').sort()).toEqual(NAMES)
  await expect.poll(async () => namesOf((await first.json('top', '--once')).nodes), POLL).toEqual(NAMES)
  expect(await first.json('usage')).toMatchObject({ unreached: [] })
  const exported = await first.run('usage', '--records', 'json')
  expect([exported.stdout.trim().split('\n').length, exported.stderr]).toEqual([2, ''])
  expect((await first.run('sql', '--csv', 'SELECT count(*) AS n FROM nodes')).stdout).toMatch(
    new RegExp(`^n\\s+${COUNT}\\s+$`),
  )
  expect(await first.json('vo', 'audit', '--node', remote.name)).toMatchObject({
    isComplete: true,
    records: expect.arrayContaining([expect.objectContaining({ action: 'job.submit' })]),
  })
  await remote.machine.json('fleet', 'enroll', '--yes')
  expect((await first.run('fleet', 'exec', '--', 'echo', 'reached')).stdout).toContain('reached')
})

test('migrates a job to a node of another cell', async () => {
  const run = `trap 'exit 85' USR1; echo ready; while :; do sleep 0.2; done`
  const job = { run, rank: 'Name == "n1" ? 1 : 0', checkpoint: { signal: 'USR1', within: '20s' } }
  const { id } = await submit(first, job)
  await expect.poll(async () => (await first.run('logs', id)).stdout, POLL).toContain('ready')
  await first.json('migrate', id, '--to', remote.name)
  await expect.poll(async () => (await first.ask(`/aem/jobs/${id}`)).units[0].node, POLL).toBe(remote.id)
  await first.json('cancel', id)
})

test('lists the alerts of all cells, also on a client', async () => {
  await first.json('alerts', 'add', 'racked', 'Rack >= 0')
  const laptop = new Machine()
  machines.push(laptop)
  await laptop.up('--client', '--join', (await first.json('invite')).ticket)
  const subjects = async (machine: Machine) =>
    (await machine.ask('/monitor/alerts')).alerts
      .flatMap(({ rule, subject }: any) => (rule === 'racked' ? subject : []))
      .sort()
  for (const machine of [first, laptop]) await expect.poll(() => subjects(machine), POLL).toEqual(NAMES)
  expect(namesOf((await laptop.json('nodes')).nodes)).toEqual(NAMES)
})

test('names a node of another cell that is down, and reads its results from a backup', async () => {
  const { id } = await submit(first, { where: `Name == "${remote.name}"`, run: 'echo kept' })
  await first.json('wait', id)
  await remote.machine.kill(remote.daemon)
  await expect.poll(async () => (await first.ask(`/nodes/${remote.name}`)).state, POLL).toBe('dead')
  for (const command of [['top', '--once'], ['usage'], ['metrics', 'grid']])
    expect(namesOf((await first.json(...command)).unreached)).toContain(remote.name)
  expect(namesOf((await first.json('vo', 'audit')).unanswered)).toEqual([remote.name])
  expect((await first.ask('/xfs/volumes')).downNodes).toEqual([remote.name])
  expect((await first.run('logs', id)).stdout).toBe('kept\n')
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})
