import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createGrid, GridNode, startGrid } from '../../support/grid-node.ts'
import { Machine, until } from '../../support/machine.ts'

const DEFAULT = '/shared/spaces/default'
/** The laptop's default space, once it is shared. */
const CAROL = '/shared/spaces/@carol'
const grid = createGrid()
const [n1, n2, n3] = grid
const laptop = new Machine({ ROOST_USER_NAME: 'carol' })
const machines = [...grid, laptop]

beforeAll(async () => {
  await startGrid(grid)
  await laptop.json('join', '--client', (await n1.json('invite')).ticket)
})
afterAll(async () => {
  await laptop.run('down')
  await Promise.all(machines.map((machine) => machine.end()))
  expect(machines.flatMap(({ uncaught }) => uncaught)).toEqual([])
})

const codeOf = (reply: Promise<unknown>): Promise<string> =>
  reply.then(
    () => 'ok',
    ({ code }) => code,
  )

async function increment(machine: Machine): Promise<void> {
  for (;;) {
    const [{ value = 0, version = 0 } = {}] = (await machine.ask(`${DEFAULT}/reads`, { keys: ['count'] })).objects
    const transaction = { if: [{ key: 'count', version }], put: [{ key: 'count', value: value + 1 }] }
    const code = await codeOf(machine.ask(`${DEFAULT}/transactions`, transaction))
    if (code === 'ok') return
    expect(code).toBe('VERSION_MISMATCH')
  }
}

test('members who all start at once each get a default space of their own, in one group, and lose no update', async () => {
  await Promise.all([...machines, ...machines].map(increment))
  for (const machine of machines) expect(await machine.ask(`${DEFAULT}/objects/count`)).toMatchObject({ value: 2 })
  const { spaces } = await laptop.json('space', 'ls')
  expect(spaces).toMatchObject([{ name: 'default', ownerName: 'carol', others: 'none', replicas: ['n1', 'n2', 'n3'] }])
  expect((await n1.ask('/node/replicas', {})).replicas.filter(({ id }: any) => id.startsWith('space.'))).toHaveLength(1)
  expect(await n2.run('object', 'get', 'count', '--space', '@carol')).toMatchObject({ status: 4 })
  expect(await codeOf(n2.ask('/shared/spaces/old_default'))).toBe('SPACE_NOT_FOUND')
})

test("a member's jobs use their default space on any machine, and others do once it is shared", async () => {
  const put = `curl -sf -X PUT --unix-socket "$ROOST_SOCKET" http://roost${DEFAULT}/objects/best -d '{"value": 1}'`
  expect(await laptop.run('run', '--where', 'Name == "n2"', '--', put)).toMatchObject({ status: 0 })
  expect(await codeOf(n2.ask(`${DEFAULT}/objects/best`))).toBe('KEY_NOT_FOUND')
  await laptop.json('space', 'set', 'default', '--others', 'write')
  expect(await n2.text('object get best --space @carol')).toBe('1\n')
  expect((await n2.json('space', 'ls')).spaces).toMatchObject([{ name: '@carol' }, { name: 'default' }])
})

test('odd keys and large numbers come back unchanged', async () => {
  const [key, json] = ['a/../%2F ?#é', '{"id":18446744073709551615,"x":1.0,"__proto__":null}']
  const { version } = await n1.json('object', 'put', key, json, '-s', '@carol')
  expect((await laptop.run('object', 'get', key)).stdout).toBe(`${json}\n`)
  expect((await n2.json('object', 'ls', 'a/', '-s', '@carol')).objects).toMatchObject([{ key, version }])
  expect(await n2.run('object', 'rm', key, '-s', '@carol', '--if-version', '1')).toMatchObject({ status: 7 })
  await n2.json('object', 'rm', key, '-s', '@carol', '--if-version', `${version}`)
  expect(await codeOf(n1.ask(`${CAROL}/objects/${encodeURIComponent(key)}`))).toBe('KEY_NOT_FOUND')
})

test.each([
  [{ puts: [] }, 'USAGE'],
  [{ put: [{ key: 'a' }] }, 'USAGE'],
  [{ put: [{ key: 'a', value: 1 }], delete: ['a'] }, 'USAGE'],
  [{ put: [{ key: 'a', value: 'x'.repeat(50_000) }] }, 'MESSAGE_TOO_LARGE'],
])('a bad transaction is refused (%#)', async (transaction, code) => {
  expect(await codeOf(n1.ask(`${DEFAULT}/transactions`, transaction))).toBe(code)
})

test('a watch shows a transaction and an expiry', async () => {
  const revision = Number(
    await n1.text('object txn -s @carol --if w/a=0 --put w/a=1 --put w/b=two --put other=3 --ttl 1h'),
  )
  await n1.text('object renew -s @carol w/b --ttl 200ms')
  expect(await n3.text(`object watch -s @carol w/ --prefix --after ${revision - 1} --count 2`)).toBe(
    `${revision}\tput\tw/a\t1\n${revision}\tput\tw/b\t"two"\n${revision + 1}\texpire\tw/b\n`,
  )
})

test("a laptop's private space is open to its jobs, and to other members only as its owner says", async () => {
  const topic = '/shared/spaces/lab/topics/done'
  expect(await codeOf(n2.ask('/shared/spaces/lab'))).toBe('SPACE_NOT_FOUND')
  await laptop.json('space', 'create', 'lab')
  const publish = `curl -sf --unix-socket "$ROOST_SOCKET" http://roost${topic} -d '{"messages": ["from the job"]}'`
  expect(await laptop.run('run', '--where', 'Name == "n2"', '--', publish)).toMatchObject({ status: 0 })
  expect(await codeOf(n2.ask(topic))).toBe('DENIED')
  await laptop.json('space', 'set', 'lab', '--others', 'read')
  expect(await n2.json('topic', 'subscribe', 'done', '-s', 'lab', '--after', '0', '-n', '1')).toMatchObject({
    data: 'from the job',
    member: (await n2.ask('/shared/spaces/lab')).owner,
    job: expect.any(String),
  })
  expect(await codeOf(n2.ask(topic, { messages: [1] }))).toBe('DENIED')
  expect(await n2.run('space', 'rm', 'lab')).toMatchObject({ status: 4 })
  await n1.text('space rm lab')
  expect(await codeOf(laptop.ask(topic))).toBe('SPACE_NOT_FOUND')
})

test('the grid policy refuses a publisher, and ends a subscription', async () => {
  const publish = (machine: GridNode, topic: string) =>
    codeOf(machine.ask(`${DEFAULT}/topics/${topic}`, { messages: [1] }))
  await publish(n2, 'staff')
  const started = Promise.withResolvers()
  const subscriber = n2.runWith(
    { onSpawn: (child) => child.stdout!.once('data', started.resolve) },
    'topic',
    'subscribe',
    'staff',
    '--after',
    '0',
  )
  await started.promise
  n1.write(
    'policy.cedar',
    `forbid (principal, action, resource == Topic::"staff") unless { principal in Role::"admin" };
    forbid (principal, action == Action::"space.create", resource);
    forbid (principal, action == Action::"object.write", resource == Space::"default");`,
  )
  await n1.text('vo policy set policy.cedar')
  await until('the policy applies', async () => (await publish(n2, 'staff')) === 'DENIED')
  expect([await publish(n1, 'staff'), await publish(n2, 'public')]).toEqual(['ok', 'ok'])
  expect(await n2.run('object', 'put', 'a', '1')).toMatchObject({ status: 4 })
  const newcomer = new Machine()
  onTestFinished(() => newcomer.run('down').then(() => newcomer.end()))
  await newcomer.json('join', '--client', (await n1.json('invite')).ticket)
  expect(await codeOf(newcomer.ask(`${DEFAULT}/objects`))).toBe('ok')
  expect(await subscriber).toMatchObject({ status: 4, stderr: expect.stringContaining('forbids topic.subscribe') })
})

test("a subscriber gets each message once, although its machine, the space's leader, is killed and restored from a backup", async () => {
  const leads = async (node: GridNode): Promise<boolean> =>
    (await node.ask('/node/replicas', {})).replicas.some(
      ({ id, state }: any) => id.startsWith('space.default') && state === 'leader',
    )
  let leader!: GridNode
  await until('there is a leader', async () =>
    Boolean((leader = grid[(await Promise.all(grid.map(leads))).indexOf(true)]!)),
  )
  const other = grid.find((node) => node !== leader)!
  const lines = Array.from({ length: 600 }, (_, number) => `line ${number}\n`)
  const started = Promise.withResolvers()
  const subscribe = ['topic', 'subscribe', 'log', '-s', '@carol', '--after', '0', '--count', '600']
  const subscribers = [
    leader.runWith({ onSpawn: (child) => child.stdout!.once('data', started.resolve) }, ...subscribe),
    other.run(...subscribe),
  ]
  await other.text('topic publish log -s @carol', lines.slice(0, 300).join(''))
  await started.promise
  const backup = join(other.home, 'leader.tar.gz')
  await leader.text(`backup ${backup}`)
  await leader.stop('SIGKILL')
  await other.text('topic publish log -s @carol', lines.slice(300).join(''))
  await leader.text(`restore ${backup} --force`)
  await leader.start()
  for (const outcome of await Promise.all(subscribers))
    expect(outcome).toMatchObject({ status: 0, stdout: lines.join('') })
  expect(await leader.text('object get count')).toBe('2\n')
})
