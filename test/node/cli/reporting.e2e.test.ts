import type { ChildProcess } from 'node:child_process'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

// Two real daemons with different users. Volume `home` is created before m2 joins.

const m1 = new Machine({ ROOST_NAME: 'm1', ROOST_USER_NAME: 'admin' })
const m2 = new Machine({ ROOST_NAME: 'm2', ROOST_USER_NAME: 'guest' })
let firstDaemon: ChildProcess

beforeAll(async () => {
  firstDaemon = await m1.up()
  await m1.json('fs', 'mk', 'home', '--copies', '1')
  m2.configure('plugins: { aem: { copies: 1 } }')
  await m2.up('--join', (await m1.json('invite')).ticket)
  await until('both machines are up', async () => (await m2.ask('/status')).nodes.alive === 2)
})
afterAll(() => Promise.all([m1.end(), m2.end()]))

function writeJob(text: string, name = 'job.yaml'): string {
  writeFileSync(join(m1.home, name), text)
  return join(m1.home, name)
}

async function runJob(fields: object, status = 0): Promise<string> {
  const { id } = await m1.json('submit', writeJob(JSON.stringify({ where: 'Name == "m1"', ...fields })))
  expect(await m1.run('wait', id)).toMatchObject({ status })
  return id
}

test('--json reports warnings as one object on stderr, whether the command succeeds or fails', async () => {
  const warnings = expect.arrayContaining([expect.stringContaining('--partition')])
  const script = (line: string): string =>
    writeJob(`#!/bin/sh\n#SBATCH --partition=short\n#ROOST batch: false\n${line}\ntrue\n`, 'job.sh')
  const accepted = await m1.run('--json', 'submit', script(''))
  expect(JSON.parse(accepted.stdout)).toHaveProperty('id')
  expect(JSON.parse(accepted.stderr)).toEqual({ warnings })
  const refused = await m1.run('--json', 'submit', script('#ROOST stage: { in: [absent] }'))
  expect(JSON.parse(refused.stderr)).toMatchObject({ code: 'FILE_UNREADABLE', warnings })
  expect(await m1.run('--json', 'invite')).toMatchObject({ status: 0, stderr: '' })
})

test('get fails for a missing output, unless the job failed or another element wrote it', async () => {
  const get = async (fields: object, status = 0): Promise<unknown[]> => {
    const id = await runJob(fields, status)
    const fetched = await m1.run('get', id, '--to', id)
    return [fetched.status, fetched.stderr]
  }
  const missing = expect.stringContaining('output file "b" was not found')
  const stage = { out: ['a', 'b', '*.log', '{c,}'] }
  expect(await get({ run: 'touch a', stage })).toEqual([3, missing])
  expect(await get({ run: 'touch a; exit 3', stage }, 3)).toEqual([0, missing])
  const array = { run: 'touch $(echo a b | cut -d" " -f$ROOST_ARRAY_INDEX) x', stage }
  expect(await get({ ...array, array: '1-2' })).toEqual([0, ''])
  expect(await get({ ...array, array: '1-3' })).toEqual([3, expect.stringContaining('element 3: output file')])
})

test('a folder job fails to fetch if it did not write a named output', async () => {
  const directory = join(m1.home, 'project')
  mkdirSync(directory)
  writeFileSync(join(directory, 'kept'), '')
  const id = await runJob({ run: 'touch made', stage: { here: true, directory, out: ['made', 'kept', 'absent'] } })
  const { status, stderr } = await m1.run('get', id)
  expect([status, stderr]).toEqual([3, expect.stringContaining('output file "absent" was not found')])
})

test('staging from and to a volume moves whole trees, or fails the job', async () => {
  mkdirSync(join(m1.home, 'tree/sub'), { recursive: true })
  writeFileSync(join(m1.home, 'tree/sub/file'), 'data\n')
  for (const [name, target] of Object.entries({ good: 'sub/file', dir: 'sub' }))
    symlinkSync(target, join(m1.home, 'tree', name))
  await m1.json('fs', 'put', '-r', 'tree', 'home:/')
  const run = 'mkdir out; cat in/good in/dir/file >out/.both'
  const stage = { from: { in: 'home:/tree' }, out: ['out'], to: 'home:/results' }
  await runJob({ run, stage })
  expect((await m1.run('fs', 'cat', 'home:/results/out/.both')).stdout).toBe('data\ndata\n')
  const id = await runJob({ run, stage: { ...stage, out: ['out', 'absent'], to: 'home:/other' } }, 73)
  expect((await m1.run('show', id)).stdout).toContain('output file "absent" was not found')
  symlinkSync('nowhere', join(m1.home, 'tree/broken'))
  await m1.json('fs', 'put', '-r', 'tree', 'home:/damaged')
  const file = writeJob(JSON.stringify({ run, where: 'Name == "m1"', stage: { from: { in: 'home:/damaged' } } }))
  const { status, stdout } = await m1.run('--json', 'submit', '--wait', file)
  expect(status).not.toBe(0)
  expect(JSON.parse(stdout).reason).toContain('"broken": it is a broken link')
})

test("a dry run applies the daemon's size limit to the signed job", async () => {
  // The description alone is within the limit.
  const file = writeJob(`run: echo ${'x'.repeat(28 * 1024 - 200)}`)
  const refused = await m1.run('submit', file)
  expect(refused.stderr).toContain('exceeds the limit of 28672 bytes')
  expect(await m1.run('submit', '--dry-run', file)).toEqual(refused)
  expect((await m2.run('submit', '--dry-run', file)).status).toBe(0)
})

test('shows another member by name in text, and by id in JSON', async () => {
  const id = await runJob({ run: 'true', where: 'Name == "m2"' })
  const { owner } = await m2.json('show', id)
  expect(owner).toMatch(/^12D3\w+$/)
  const { stdout } = await m2.run('show', id)
  expect(stdout).toContain(`${owner} (admin)`)
  expect(stdout).toContain('by admin at m1')
  expect((await m2.run('usage')).stdout).toMatch(/^admin /m)
  await m1.run('fs', 'touch', 'home:/owned')
  expect((await m1.run('fs', 'ls', '-l', 'home:/owned')).stdout).toContain(' admin ')
  expect((await m1.run('fs', 'stat', 'home:/owned')).stdout).toContain(`${owner} (admin)`)
})

const text = async (machine: Machine, line: string): Promise<string> => {
  const { stdout, stderr } = await machine.run(...line.split(' '))
  return stdout + stderr
}

test.each([
  ['status', /^member +guest\n[^]*^work +accepting jobs\njobs +0 running here$/m],
  ['node label rack=7 -old', /^rack = 7\nold is not set\n$/],
  ['node drain --reason two\nlines', /--reason: expected one line.*\nsee `roost help node drain`/],
  ['nodes --csv', /^id,name,state,for,cores,memory,.*\r\n\w+,m2,alive,\d+,\d+,\d+,/],
  ['usage --member admin --format csv', /^user,name,jobsCount,.*\r\n12D3\w+,admin(,[\d.]+)+\r\n$/],
  ['ps --all --user me', /^no jobs\n$/],
])('`roost %s` prints %s', async (line, expected) => {
  expect(await text(m2, line)).toMatch(expected)
})

test('names the action of a refused request', async () => {
  expect(await text(m2, 'fleet status --all')).toContain('DENIED')
  await expect.poll(() => text(m2, 'vo audit --action fleet.targets')).toMatch(/guest +fleet\.targets /)
})

test('mentions a small grid only with --verbose', async () => {
  expect(await text(m1, 'run -d --verbose -- true')).toContain('the job log is stored')
  expect(await text(m1, 'run -d -- true')).not.toContain('the job log is stored on 2')
})

test("an invalid configuration does not block commands, unless it leaves the daemon's directory in doubt", async () => {
  m2.configure('labels:\n\track: 7')
  expect(await text(m2, 'node pause')).toMatch(/paused by its owner[^]*warning: .*config.yaml:\d+:1/)
  m2.configure('labels:\n  rack:')
  expect(await text(m2, 'node resume')).toMatch(/lending[^]*labels.rack: expected text/)
  m2.configure('name: a\n\tdata: /elsewhere')
  expect(await text(m2, 'node pause')).toContain('CONFIG_MALFORMED')
  m2.configure('plugins: { aem: { copies: 1 } }')
})

test("fs ls fails when a volume's only catalog replica is down", async () => {
  await m1.kill(firstDaemon)
  await until('m2 notices the failure', async () => (await m2.ask('/status')).nodes.alive === 1)
  const { status, stderr } = await m2.run('fs', 'ls')
  expect(stderr).toContain('m1 is down (GROUP_UNREACHABLE')
  expect(status).not.toBe(0)
})

test('tells a machine that has shut down from a network fault, and from a revoked one', async () => {
  await m1.up()
  await until('both machines are up', async () => (await m1.ask('/status')).nodes.alive === 2)
  await m2.json('down')
  await until('m1 notices', async () => (await m1.ask('/status')).nodes.left === 1)
  expect(await text(m1, 'nodes')).toMatch(/m2 +stopped/)
  expect((await m1.run('sql', 'SELECT name, state FROM node_states')).stdout).toMatch(/m2 +stopped/)
  const advice = await text(m1, 'doctor')
  expect(advice).toContain('m2 shut down')
  expect(advice).not.toContain('firewall')
  await m1.json('vo', 'revoke', 'm2', '--force')
  expect(await text(m1, 'nodes')).toMatch(/m2 +revoked/)
  expect(await text(m1, 'status')).toContain('0 stopped, 1 revoked')
})

test("doctor lists the daemon's background tasks, and keeps them from other members", async () => {
  const listed = (await m1.run('doctor', '--tasks')).stdout
  expect(listed).toMatch(/^store scrub .* waiting +0 +.* ago +-/m)
  for (const name of ['volume repair', 'saved file collection', 'quarantine purge']) expect(listed).toContain(name)
  expect(await m1.ask('/doctor/shared')).not.toHaveProperty('tasks')
})
