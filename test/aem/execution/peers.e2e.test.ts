import { existsSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { hostsIn } from '../../../aem/execution/index.ts'
import { NODE, orderFor, run, startLauncher } from './fixture.ts'

const OTHER = NODE.replace('Fake', 'Real')
const peers = [NODE, OTHER]

test('a unit gets a peer list and an MPI host file', async () => {
  const hostOf = (node: string): string | undefined => (node === NODE ? '192.0.2.1' : undefined)
  const started = startLauncher({ hostOf })
  const order = orderFor('cat "$ROOST_PEERS" "$ROOST_HOSTFILE"', { peers, count: 2, cores: 3 })
  expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
  const output = readFileSync(started.launcher.directoryOf(order.unitId).stream('stdout'), 'utf8')
  expect(output).toBe(`0 ${NODE} 192.0.2.1\n1 ${OTHER} -\n192.0.2.1 slots=3\n`)
})

test('the peer files are removed when the unit ends', async () => {
  const started = startLauncher({ hostOf: () => '192.0.2.1' })
  const order = orderFor('test -s "$ROOST_PEERS"')
  expect(await run(started, order)).toEqual({ kind: 'exited', code: 0 })
  await expect.poll(() => existsSync(started.launcher.directoryOf(order.unitId).peers.directory)).toBe(false)
})

test('whole nodes are listed with their own sizes', async () => {
  const started = startLauncher({ hostOf: (node) => (node === NODE ? 'small' : 'large'), coresOf: () => 8 })
  const command = 'cat "$ROOST_HOSTFILE"; echo $SLURM_JOB_CPUS_PER_NODE $SLURM_TASKS_PER_NODE'
  const order = orderFor(command, { peers, count: 2, cores: 2, exclusive: true, tasks: { cores: 2 } })
  await run(started, order)
  const output = readFileSync(started.launcher.directoryOf(order.unitId).stream('stdout'), 'utf8')
  expect(output).toBe('small slots=2\nlarge slots=8\n2,8 1,4\n')
})

test("the peer list is updated when a node's address changes", async () => {
  const hosts = new Map([[OTHER, '192.0.2.2']])
  const started = startLauncher({ hostOf: (node) => hosts.get(node) })
  const order = orderFor('until grep -q 192.0.2.9 "$ROOST_PEERS"; do sleep 0.05; done', { peers, count: 2 })
  await started.launcher.start(order)
  hosts.set(OTHER, '192.0.2.9')
  started.launcher.nodeChanged(OTHER)
  expect(await started.exitOf(order.unitId)).toEqual({ kind: 'exited', code: 0 })
})

test('the peer list follows resizes and ignores stale updates', async () => {
  const started = startLauncher({})
  const order = orderFor('sleep 600', { peers, count: 2 })
  await started.launcher.start(order)
  await started.launcher.regroup(order.unitId, { asOf: 9, peers: [NODE, OTHER, OTHER], absent: [1] })
  await started.launcher.regroup(order.unitId, { asOf: 7, peers })
  const directory = started.launcher.directoryOf(order.unitId)
  expect(readFileSync(directory.peers.peers, 'utf8')).toBe(`0 ${NODE} -\n2 ${OTHER} -\n`)
  expect(directory.readOrder()?.order).toMatchObject({ peers: [NODE, OTHER, OTHER], absent: [1] })
  await started.launcher.signal(order.unitId, 'KILL')
  await started.exitOf(order.unitId)
})

test.each([
  [['/ip4/127.0.0.1/tcp/1', '/ip4/192.0.2.1/tcp/1'], '192.0.2.1'],
  [['/ip4/127.0.0.1/tcp/1'], '127.0.0.1'],
  [['/ip4/192.0.2.7/tcp/1/p2p/x/p2p-circuit', '/ip6/2001:db8::1/tcp/1'], '2001:db8::1'],
  [['/dns4/node.example/tcp/443/wss'], 'node.example'],
  [['/dns4/proxy.example/tcp/443/wss', '/ip4/192.0.2.1/tcp/1'], '192.0.2.1'],
  [['/ip4/192.0.2.7/tcp/1/p2p/x/p2p-circuit'], undefined],
])('from %j, the chosen host is %s', (addresses, host) => {
  expect(hostsIn(addresses)[0]).toBe(host)
})
