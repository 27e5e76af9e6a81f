import { afterAll, beforeAll, expect, test } from 'vitest'
import { GridNode } from '../../support/grid-node.ts'
import { until } from '../../support/machine.ts'

// The tests share one grid and build on each other.
const [n1, n2, n3, n4, n5] = [
  new GridNode('n1'),
  new GridNode('n2'),
  new GridNode('n3'),
  new GridNode('n4'),
  new GridNode('n5'),
]

const check = async (node: GridNode, name: string): Promise<any> =>
  (await node.ask('/doctor')).checks.find((one: any) => one.name === name)
const member = async (node: GridNode, name: string): Promise<any> =>
  (await node.ask('/vo/members')).members.find((one: any) => one.name === name)
const join = async (node: GridNode, by: GridNode): Promise<void> =>
  node.start('--join', (await by.json('invite')).ticket)

beforeAll(async () => {
  await n1.start('--grid', 'lab')
  await join(n2, n1)
  await expect(join(n3, n2)).rejects.toThrow('ask user-n1 for a ticket, or to run `roost vo inviters add user-n2`')
  expect(await n1.text('vo inviters add everyone')).toBe('may invite: admins, everyone\n')
  await until('n2 may invite', async () => (await n2.ask('/vo/permissions')).invite === undefined)
  await join(n3, n2)
  for (const node of [n1, n2, n3])
    await until('all are alive', async () => (await node.ask('/status')).nodes.alive === 3)
})
afterAll(async () => {
  await n4.run('down')
  await Promise.all([n1, n2, n3, n4, n5].map((node) => node.end()))
})

test('only admins administer, the last one stays, and doctor asks for a second one or a backup', async () => {
  await expect(n2.text('vo role user-n2 admin')).rejects.toThrow('ask user-n1')
  await expect(n2.text('vo inviters rm everyone')).rejects.toThrow('ask user-n1')
  await expect(n1.text('vo inviters rm user-n2')).rejects.toThrow('does not name user-n2')
  await expect(n2.text('vo policy clear')).rejects.toThrow('DENIED')
  await expect(n1.text('vo revoke user-n1')).rejects.toThrow('last admin')
  await expect(n1.text('vo revoke nobody')).rejects.toThrow('MEMBER_NOT_FOUND')
  expect((await check(n1, 'admins')).state).toBe('warning')
  expect(await n1.run('vo', 'rotate')).toMatchObject({ status: 0, stderr: expect.stringContaining('sessions grant') })
  await n1.text('vo role user-n2 admin')
  expect((await check(n1, 'admins')).state).toBe('ok')
  await n1.text('vo role user-n2 member')
  await expect(n1.text('vo backup node.yaml')).rejects.toThrow('already exists')
  expect((await check(n1, 'admins')).state).toBe('warning')
  await n1.text(`vo backup ${n2.home}/lab.recovery`)
  await n1.text('vo group add physics user-n2 user-n3')
  expect(await n1.text('vo group rm physics user-n2')).toMatch(/physics +user-n3\n/)
  await expect
    .poll(() => n2.text('vo members'))
    .toMatch(/user-n2 +\w+ +member +active +- +user-n1 +n2\nuser-n3 +\w+ +member +active +physics +user-n2 +n3/)
  expect((await check(n2, 'admins')).state).toBe('ok')
})

test('without the first machine, a recovery file restores administration and machines still join', async () => {
  await n1.stop('SIGKILL')
  await n2.text('vo recover -', `\uFEFF${n2.read('lab.recovery').replaceAll('\n', '\r\n')}`)
  await expect(n2.text('vo revoke user-n1')).rejects.toThrow('could not ask n1')
  await n2.text('vo revoke user-n1 --force')
  await expect.poll(async () => (await member(n3, 'user-n1')).state).toBe('revoked')
  const ticket = await n3.text('invite --uses 3 --role node --label Site=lyon')
  n4.write('ticket', ticket)
  n4.configure('plugins:\n  aem: { users: false }\n')
  await n4.text('join --ticket-file ticket --name n4 --listen 127.0.0.1 --port 0 --api-port 0')
  n5.env['ROOST_TICKET'] = ticket
  await n5.start('--join', 'env')
  await expect.poll(async () => (await n2.ask('/find', { where: 'Site == "lyon"' })).nodes.length).toBe(2)
  await expect(n4.text('invite')).rejects.toThrow('NOT_MEMBER')
  await expect(n4.text('fs mk mine')).rejects.toThrow('NOT_MEMBER')
  const { tickets } = await n2.json('vo', 'tickets')
  expect(tickets).toMatchObject([{ uses: 3, usedCount: 2, role: 'node', issuer: { name: 'user-n3' } }])
  await n2.text(`vo tickets cancel ${tickets[0].id}`)
  await expect.poll(async () => (await n3.json('vo', 'tickets')).tickets).toEqual([])
  await until('a member has invited from a node-only machine', async () =>
    (await n3.json('--data', n5.dataDir, 'invite')).ticket.startsWith('roost1-'),
  )
})

test('a node-only member cannot submit until the role is restored', async () => {
  await n2.text('vo role user-n3 node')
  await expect.poll(async () => (await member(n3, 'user-n3')).role).toBe('node')
  await expect(n3.text('run true')).rejects.toThrow('may lend machines')
  await n2.text('vo role user-n3 member')
  await expect.poll(async () => (await member(n3, 'user-n3')).role).toBe('member')
})

test("a revocation drains and then ends the member's jobs, and reaches a node that was offline", async () => {
  const submit = async (job: object): Promise<string> => {
    n3.write('job.yaml', JSON.stringify(job))
    return (await n3.json('--data', n2.dataDir, 'submit', 'job.yaml')).id
  }
  // A job log with replicas on both n1 and n3 would lose its majority with the revocation.
  await n2.untilAlive(4)
  const running = await submit({ run: n2.loopUntil('never'), where: 'Name == "n4"' })
  const waiting = await submit({ run: 'true', where: 'Name == "none"' })
  await n2.waitForJob(running, ({ state, copies }) => state === 'running' && copies === 3)
  expect(await n2.text('vo revoke user-n3 --drain 1h')).toMatch(
    /revoked user-n3 .*, n3 .*\n.*still in the grid: n4 .*, n5 /,
  )
  await expect.poll(async () => (await check(n3, 'membership'))?.detail).toContain('revoked')
  expect(await n3.text('status')).toContain('member   no longer')
  expect(await n3.run('up', '--detach')).toMatchObject({
    stdout: expect.stringContaining('it lends nothing'),
    stderr: expect.stringContaining('no longer in the grid lab'),
  })
  await expect(submit({ run: 'true' })).rejects.toThrow('CREDENTIAL_REVOKED')
  await n2.waitForJob(waiting, 'cancelled')
  await n2.waitForJob(running, 'running')
  await n2.text('vo revoke user-n3')
  await n2.waitForJob(running, 'cancelled')

  await n5.stop()
  await n2.text('vo revoke n4')
  await n5.start()
  await expect.poll(() => n5.text('vo members')).toMatch(/revoked .* n4\n/)
})

test('dissolving needs the name, and reaches the other nodes', async () => {
  // n5 has just restarted. It merges the roster before it admits n2, and only admitted peers get new statements.
  await expect.poll(async () => (await n2.ask('/find', { where: 'Name == "n5"' })).nodes.length).toBe(1)
  await expect(n2.text('vo dissolve other')).rejects.toThrow('named lab')
  await n2.text('vo dissolve lab')
  await expect.poll(async () => (await check(n5, 'membership'))?.detail).toContain('dissolved')
  await expect(n2.text('invite')).rejects.toThrow('dissolved')
  expect([n1, n2, n3, n5].flatMap((node) => node.uncaught)).toEqual([])
})
