import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until, type Machine } from '../../../support/machine.ts'
import { gridOf, stablePort } from '../../../support/machines.ts'

const LARGE_BYTES = 110 * 2 ** 20
const machines: Machine[] = []
let members: Awaited<ReturnType<typeof gridOf>>
let [submitter, worker, bystander] = [] as unknown as [Machine, Machine, Machine]

beforeAll(async () => {
  members = await gridOf(3, machines, stablePort, { all: 'plugins: { aem: { keep: 2d } }\n' })
  ;[submitter, worker, bystander] = members.map(({ machine }) => machine) as [Machine, Machine, Machine]
})
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

async function finish(machine: Machine, node: string, command: string): Promise<string> {
  const { id } = await machine.json(
    'run',
    '-d',
    '--where',
    `Name == "${node}"`,
    '--out',
    'out',
    '--',
    'sh',
    '-c',
    command,
  )
  await machine.json('wait', id)
  return id
}

function backupsOn(machine: Machine, id: string): string[] {
  const root = join(machine.dataDir, 'plugins/aem/backups')
  mkdirSync(root, { recursive: true })
  return readdirSync(root, { recursive: true }).flatMap((name) => (name.includes(id) ? join(root, String(name)) : []))
}

test('the only copy of results is shown, announced before it expires, and keeps its machine until it is fetched', async () => {
  const id = await finish(bystander, 'n3', 'echo private >out; echo more >undeclared')
  const short = id.slice(0, 10)
  await expect
    .poll(async () => (await bystander.run('ps')).stderr, { timeout: 30_000 })
    .toContain(`unfetched results of ${short} expire`)
  expect((await submitter.run('ps')).stderr).not.toContain('expire')
  expect((await bystander.run('ps', '--all')).stdout).toMatch(/one copy, expire in /)
  expect((await bystander.run('show', id)).stdout).toMatch(/^results +on n3 until .*; not fetched; only one copy$/m)
  const refused = await bystander.run('leave')
  expect(refused.stderr).toContain(`only copy of results of ${id} (no other machine may read them)`)
  expect([refused.status === 0, backupsOn(submitter, id), backupsOn(worker, id)]).toEqual([false, [], []])

  await bystander.json('get', id)
  expect(readFileSync(join(bystander.home, 'out'), 'utf8')).toBe('private\n')
  expect((await bystander.run('leave')).stderr).toContain('only copy of results')
  await bystander.json('get', id, '--all')
  await until('the fetch is logged', async () => (await bystander.json('show', id)).results.isFetched)
  const { stdout, stderr } = await bystander.run('ps', '--all')
  expect(stdout + stderr).not.toMatch(/one copy|expire/)
  expect(await bystander.run('leave')).toMatchObject({ status: 0 })
}, 240_000)

test('large results and empty ones outlive their worker', async () => {
  const large = await finish(submitter, 'n2', `head -c ${LARGE_BYTES} /dev/zero >out`)
  const { id: blank } = await submitter.json('run', '-d', '--where', 'Name == "n2"', '--', 'true')
  await submitter.json('wait', blank)
  await expect
    .poll(async () => (await submitter.json('show', large)).results, { timeout: 90_000, interval: 1_000 })
    .toMatchObject({ singleCount: 0, lostCount: 0, hasFiles: true })
  expect([(await submitter.json('show', blank)).results, backupsOn(submitter, blank)]).toEqual([undefined, []])
  await worker.kill(members[1]!.daemon)
  await submitter.json('get', large)
  expect(statSync(join(submitter.home, 'out')).size).toBe(LARGE_BYTES)
  expect(await submitter.run('logs', blank)).toMatchObject({ status: 0, stdout: '' })
  expect(await submitter.run('get', blank)).toMatchObject({ status: 0 })
}, 240_000)
