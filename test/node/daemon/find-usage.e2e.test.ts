import type { ChildProcess } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { connect } from '../../../client.ts'
import { Machine, until } from '../../support/machine.ts'
import { gridOf, stablePort, type Member } from '../../support/machines.ts'

const machines: Machine[] = []
let first: Member
let second: Member
beforeAll(async () => {
  ;[first, second] = (await gridOf(2, machines, stablePort)) as [Member, Member]
  await first.machine.json('node', 'label', 'shelf=2')
  await second.machine.json('node', 'label', 'shelf=7')
  await until(
    'the labels have spread',
    async () => (await first.machine.ask('/find', { where: 'shelf > 0' })).nodes.length === 2,
  )
})
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

test('lists machines, picked columns, a distribution and the attributes', async () => {
  const { machine } = first
  expect((await machine.json('find')).nodes).toHaveLength(2)
  expect((await machine.run('find', '--cores', '1', '--columns', 'shelf,os')).stdout).toMatch(/^n2 +7 +LINUX$/m)
  expect((await machine.run('find', '--summary', 'shelf')).stdout).toMatch(/^7 +1 +50% +#+$/m)
  expect((await machine.run('attributes')).stdout).toMatch(/^shelf +number +no +2 /m)
  expect(await machine.run('find', '--columns', 'shlef')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('did you mean shelf?'),
  })
})

test('explains an empty result', async () => {
  const { status, stdout, stderr } = await first.machine.run('find', 'shelf > 8 && Cores >= 1')
  expect([status, stdout]).toEqual([0, ''])
  expect(stderr).toContain('`shelf > 8` excludes 2 of 2 machines; without it, 2 would match')
  expect(stderr).toMatch(/the largest has 7[^]*n2 .*shelf = 7\n +n1 .*shelf = 2/)
  expect((await first.machine.json('find', 'Os == linux')).diagnosis.suggestion).toBe('Os == "linux"')
})

test.each([
  [['find'], []],
  [['app', 'find'], []],
  [
    ['run', '--where'],
    ['--', 'true'],
  ],
])('%j suggests a correction', async (before, after) => {
  expect((await first.machine.run(...before, 'Os = "linux"', ...after)).stderr).toContain(
    'did you mean `Os == "linux"`?',
  )
})

test('runs a standing query for the client library, through the gateway of a client', async () => {
  const laptop = new Machine()
  machines.push(laptop)
  await laptop.up('--client', '--join', (await first.machine.json('invite')).ticket)
  const client = await connect({ dataDir: laptop.dataDir, userDir: laptop.userDir })
  for await (const event of client.watch({ where: 'shelf == 7' })) {
    if (event.type !== 'match') continue
    expect(event.name).toBe('n2')
    break
  }
  await laptop.end()
})

test('watches through a live change, a restart of its daemon and a death', async () => {
  let child!: ChildProcess
  let text = ''
  const onSpawn = (spawned: ChildProcess): unknown =>
    (child = spawned).stdout!.on('data', (chunk: string) => (text += chunk))
  const ended = first.machine.runWith({ onSpawn }, 'find', 'Production && shelf == 7', '--watch')
  const untilLast = (event: string): Promise<void> =>
    until(`n2 is reported as ${event}`, () => text.trim().split('\n').at(-1)!.includes(event))
  await untilLast('+matches')
  await second.machine.json('node', 'drain')
  await untilLast('-changed')
  await first.machine.kill(first.daemon, 'SIGTERM')
  await second.machine.json('node', 'undrain')
  await first.machine.up()
  await untilLast('+matches')
  await second.machine.kill(second.daemon)
  await untilLast('-down')
  child.kill('SIGINT')
  expect(await ended).toMatchObject({ status: 130, stderr: expect.stringContaining('reconnecting') })
})
