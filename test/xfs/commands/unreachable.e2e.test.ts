import { afterAll, beforeAll, test } from 'vitest'
import { Machine, until } from '../../support/machine.ts'

/** Four real daemons. Volume `lost` has catalog replicas on m1, m2 and m3, and loses m2 and m3. m4 has never used it. */

const machines = [new Machine(), new Machine(), new Machine(), new Machine()] as const
const [m1, m2, m3, m4] = machines

async function countNodes(machine: Machine, state: string): Promise<number> {
  return (await machine.ask('/nodes')).nodes.filter((node: { state: string }) => node.state === state).length
}

beforeAll(async () => {
  const join = async (machine: Machine, name: string) =>
    machine.up('--name', name, '--join', (await m1.json('invite')).ticket)
  await m1.up('--name', 'm1')
  const [second, third] = await Promise.all([join(m2, 'm2'), join(m3, 'm3')])
  await until('m1 sees three nodes', async () => (await countNodes(m1, 'alive')) === 3)
  await m1.json('fs', 'mk', 'lost')
  await join(m4, 'm4')
  await until('m4 sees four nodes', async () => (await countNodes(m4, 'alive')) === 4)
  await Promise.all([m2.kill(second), m3.kill(third)])
  for (const machine of [m1, m4])
    await until('two nodes are dead', async () => (await countNodes(machine, 'dead')) === 2, 90_000)
  await m1.json('fs', 'mk', 'fine')
  await m1.run('fs', 'touch', 'fine:/file')
}, 240_000)
afterAll(() => Promise.all(machines.map((machine) => machine.end())))

const REASON = 'volume lost is unreachable: its catalog needs 2 of m1, m2, m3; m2, m3 are down'

test.concurrent('commands that cover all volumes show the reachable ones, name the rest and fail', async ({
  expect,
}) => {
  const commands = [['ls'], ['df'], ['health'], ['repair'], ['find', 'true']]
  for (const { status, stdout, stderr } of await Promise.all(commands.map((args) => m1.run('fs', ...args)))) {
    expect(stderr).toContain(REASON)
    expect(stdout).toContain('fine')
    expect(status).not.toBe(0)
  }
})

test.concurrent('JSON output and the HTTP API list unreachable volumes', async ({ expect }) => {
  const [reply, { stdout, stderr }] = await Promise.all([m1.ask('/xfs/volumes'), m1.run('--json', 'fs', 'ls')])
  expect(reply).toEqual({
    volumes: ['fine', 'lost'],
    unreachable: [{ name: 'lost', reason: REASON }],
    downNodes: ['m2', 'm3'],
  })
  expect(JSON.parse(stdout)).toEqual(reply)
  expect(JSON.parse(stderr)).toMatchObject({ code: 'GROUP_UNREACHABLE' })
})

test.concurrent('a node without a replica also reports the volume as unreachable, and does not reuse its name', async ({
  expect,
}) => {
  const [listed, read, made] = await Promise.all([
    m4.run('fs', 'ls'),
    m4.run('fs', 'ls', 'lost:/'),
    m4.run('fs', 'mk', 'lost'),
  ])
  expect(listed.stdout).toBe('fine:\nlost: (unreachable)\n')
  expect(read.stderr).toContain('volume lost is unreachable')
  expect(made.stderr).toContain('EEXIST')
})

test.concurrent('scrub fails and names the nodes that it could not check', async ({ expect }) => {
  expect((await m1.run('fs', 'scrub', 'fine')).stderr).toContain('not scrubbed on m2, m3 (STORES_UNREACHABLE')
})
