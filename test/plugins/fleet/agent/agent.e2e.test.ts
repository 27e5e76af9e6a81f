import type { ChildProcess } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { encodeSigned } from '../../../../lib/common/signing/index.ts'
import { signAsUser, socketFetch } from '../../../../node/client/index.ts'
import { SOCKET_NAME } from '../../../../node/data/index.ts'
import { until } from '../../../support/machine.ts'
import { FleetMachine, useFleet } from '../support/grid.ts'

const n1 = new FleetMachine('n1', { plugins: { aem: { users: false, copies: 1 } } })
const [n2, n3] = [new FleetMachine('n2'), new FleetMachine('n3')]
useFleet([n1, n2, n3], [n1, n2])

const on = ({ name }: FleetMachine): string[] => ['--where', `Name == "${name}"`]
const exec = (...args: string[]) => n1.run('fleet', 'exec', ...args)
const has = ({ home }: FleetMachine, file: string): boolean => existsSync(join(home, file))
const actionsOf = async (machine: FleetMachine): Promise<any[]> => (await machine.ask('/fleet/actions')).actions
const lastOn = async (machine: FleetMachine): Promise<any> => (await actionsOf(machine)).at(-1)
const block = (names: string, text: string): string => `---------------\n${names}\n---------------\n${text}\n`

test('nothing runs on a machine until its owner has agreed', async () => {
  const asked = await n3.runWith({}, 'fleet', 'enroll')
  expect(asked).toMatchObject({ status: 2, stderr: expect.stringMatching(/owner-n1.*Unix user.*any command.*--yes/s) })
  expect(await exec('--', 'echo', '$HOME;', "it's", '--json')).toMatchObject({
    status: 0,
    stdout: block('n[1-2] (2)', "$HOME; it's --json"),
    stderr: expect.stringContaining('skipping n3: not enrolled'),
  })
  expect(await exec('--where', 'true', 'touch ~/touched')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/n3: not enrolled\n.*2 of 3/),
  })
  expect([n1, n2, n3].map((machine) => has(machine, 'touched'))).toEqual([true, true, false])
})

test("a machine accepts only an admin's request, only once, and only while it is enrolled", async () => {
  const fetchOf = ({ dataDir }: FleetMachine) =>
    socketFetch(join(dataDir, SOCKET_NAME), { signal: AbortSignal.timeout(60_000), unreachableHint: '' })
  const requestBy = async (signer: FleetMachine, target: FleetMachine) => {
    const body = { node: (await target.ask('/status')).id, handle: '0'.repeat(12), work: { command: 'true' } }
    const signed = await signAsUser(signer.userDir, fetchOf(signer), { action: 'fleet.run', body })
    return () => fetchOf(target)('/fleet/actions', { method: 'POST', body: encodeSigned(signed) })
  }
  await expect((await requestBy(n2, n1))()).rejects.toThrow('owner-n2 is not an admin')
  await expect((await requestBy(n1, n3))()).rejects.toMatchObject({ code: 'NOT_ENROLLED' })
  const send = await requestBy(n1, n2)
  await send()
  await expect(send()).rejects.toMatchObject({ code: 'STATEMENT_STALE' })
})

test('the JSON API signs for every route that needs it', async () => {
  const rules = Object.entries<any>((await n2.ask('/openapi.json'))['x-roost-access'])
  const routes = rules.filter(([, { signed }]) => signed?.startsWith('fleet.')).map(([route]) => route)
  expect(routes).toContain('POST /fleet/actions')
  // The role is checked only after the signature and its action.
  for (const route of routes)
    await expect(n2.ask(route.replace('POST ', '/v1'), {}), route).rejects.toThrow('is not an admin')
  const { actions } = await n1.ask('/v1/fleet/actions/reads', { node: (await n2.ask('/status')).id })
  expect(actions).toContainEqual(expect.objectContaining({ command: 'touch ~/touched' }))
})

test('exec groups output, reports failures and keeps to its fan-out', async () => {
  await n3.json('fleet', 'enroll', '--yes')
  expect(await exec('echo', '--timeout', '5s', 'x')).toMatchObject({ status: 2, stdout: '' })
  const lock = join(n1.home, 'lock')
  const script = `mkdir ${lock}; sleep 0.1; rmdir ${lock}; [ -e ~/touched ] && echo yes || { echo no >&2; exit 7; }`
  expect(await exec('--fanout', '1', script)).toMatchObject({
    status: 1,
    stdout: block('n[1-2] (2)', 'yes') + block('n3', 'no'),
    stderr: expect.stringContaining('n3: exited with 7'),
  })
  expect((await n3.run('fleet', 'actions', (await lastOn(n3)).handle)).stdout).toBe(block('n3', 'no'))
  expect((await n1.run('fleet', 'actions', '--all')).stdout).toMatch(/n3 +failed .* owner-n1 +fleet exec +mkdir/)
  expect(await exec('--where', 'Coress > 0', 'true')).toMatchObject({
    status: 3,
    stderr: expect.stringContaining('`Cores > 0`'),
  })
})

test('Ctrl-C cancels the command, and starts it on no further machine', async () => {
  let child: ChildProcess | undefined
  const running = n1.runWith(
    { onSpawn: (one) => (child = one) },
    'fleet',
    'exec',
    '--fanout',
    '1',
    'touch ~/slow; sleep 600',
  )
  await until('it runs', () => has(n1, 'slow'))
  child?.kill('SIGINT')
  expect(await running).toMatchObject({
    status: 130,
    stderr: expect.stringContaining('n1: cancelled by owner-n1\nn[2-3]: not started'),
  })
})

test("a reboot waits for maintenance and for running jobs, and leaving keeps the owner's drain", async () => {
  const gate = join(n1.home, 'gate')
  writeFileSync(gate, '')
  const { id } = await n1.json(
    'submit',
    join(
      n1.directoryOf({
        'job.yaml': JSON.stringify({ run: `while [ -e ${gate} ]; do sleep 0.1; done`, where: 'Name == "n1"' }),
      }),
      'job.yaml',
    ),
  )
  await until('the job runs', async () => (await n1.ask(`/aem/jobs/${id}`)).state === 'running')
  expect(await n1.run('fleet', 'run', 'reboot', ...on(n1))).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('n1: waiting for the machine to be drained'),
  })
  await n1.json('node', 'drain', '--reason', 'mine')
  await until('it waits for the job', async () => (await lastOn(n1)).reason === 'waiting for 1 running job')
  expect(has(n1, 'reboots')).toBe(false)
  rmSync(gate)
  await until('it reboots', () => has(n1, 'reboots'))
  await n1.json('fleet', 'leave')
  expect(await lastOn(n1)).toMatchObject({ name: 'reboot', state: 'cancelled' })
  expect((await n1.ask('/status')).maintenance).toMatchObject([{ reason: 'mine' }])
  expect((await n1.ask('/nodes/n1')).attributes).not.toHaveProperty('Enrolled')
  await n1.json('node', 'undrain')
})

test('a killed daemon takes its command with it, is named as unreachable, and resumes its queue', async () => {
  await exec(
    '--detach',
    ...on(n2),
    `exec >/dev/null 2>&1; trap 'touch ~/ended; exit' TERM; echo first >>~/runs; while :; do sleep 0.1; done`,
  )
  await exec('--detach', ...on(n2), 'echo second >>~/runs')
  await until('the first runs', () => has(n2, 'runs'))
  await n2.down()
  await until('the first has ended', () => has(n2, 'ended'))
  expect(await exec('--where', 'Enrolled && FreeDisk >= 0', 'echo up')).toMatchObject({
    status: 1,
    stdout: block('n3', 'up'),
    stderr: expect.stringContaining('n2: unreachable'),
  })
  await n2.up()
  await until('the second has run', async () => (await lastOn(n2)).state === 'succeeded')
  expect((await actionsOf(n2)).at(-2)).toMatchObject({ state: 'interrupted' })
  expect(readFileSync(join(n2.home, 'runs'), 'utf8')).toBe('first\nsecond\n')
  for (const machine of [n1, n2, n3]) await machine.untilAlive(3)
})

test('an owner who allows one named action allows only the command that they saw', async () => {
  const apply = (word: string) =>
    n1.json(
      'fleet',
      'apply',
      n1.directoryOf({ 'grid.yaml': `actions: {greet: {command: echo ${word}}, other: {command: id}}` }),
    )
  const run = (name: string) => n1.run('fleet', 'run', name, ...on(n3))
  await apply('hello')
  expect(await n3.run('fleet', 'enroll', '-y', '--allow', 'great')).toMatchObject({
    status: 3,
    stderr: expect.stringContaining('greet'),
  })
  expect((await n3.run('fleet', 'enroll', '-y', '--allow', 'greet')).stderr).toContain('run: echo hello')
  expect(await n1.run('fleet', 'rollout', ...on(n3))).toMatchObject({ status: 0 })
  expect(await run('greet')).toMatchObject({ status: 0, stdout: block('n3', 'hello') })
  for (const { stderr } of [await run('other'), await run('reboot'), await exec(...on(n3), 'id')])
    expect(stderr).toContain('owner does not allow')
  await apply('changed')
  expect(await n1.run('fleet', 'rollout', ...on(n3))).toMatchObject({ status: 0 })
  expect(await run('greet')).toMatchObject({ status: 1, stdout: '', stderr: expect.stringContaining('has changed') })
})

test('a failed step keeps its machine drained across a restart, until an admin ends that', async () => {
  await n1.json('fleet', 'apply', n1.directoryOf({ 'grid.yaml': 'actions: {sick: {command: exit 1, timeout: 1s}}' }))
  expect(await n1.run('fleet', 'rollout', '--check', 'sick', ...on(n2))).toMatchObject({ status: 1 })
  await n2.down('SIGTERM')
  await n2.up()
  expect((await n2.run('fleet', 'status')).stdout).toContain('drained   rollout 3')
  await until('it is undrained', async () => (await n1.run('fleet', 'undrain', ...on(n2))).status === 0)
  expect((await n2.ask('/status')).maintenance).toEqual([])
})

test('the audit log has every change and action, but no arguments of commands', async () => {
  const expected =
    'enroll allow leave drain undrain action.queued action.started action.failed action.interrupted'.split(' ')
  let text = ''
  await until('all records have arrived', async () => {
    text = JSON.stringify(await n1.json('vo', 'audit', '--action', 'fleet', '-n', '1000'))
    return expected.every((action) => text.includes(`"fleet.${action}"`))
  })
  expect(text).toContain('exec touch')
  expect(text).not.toContain('touched')
})

test("an admin's key that has been rotated out runs nothing until it is granted the rights again", async () => {
  await n1.json('vo', 'rotate')
  expect(await exec(...on(n2), 'true')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('without admin rights'),
  })
  await n1.json('vo', 'sessions', 'grant', 'n1')
  await until('n2 knows', async () => (await exec(...on(n2), 'true')).status === 0)
})
