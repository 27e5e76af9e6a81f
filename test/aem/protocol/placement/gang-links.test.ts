import { expect, test } from 'vitest'
import type { Plain } from '../../../../overlay/index.ts'
import { JobGrid } from '../job-grid.ts'

/** Builds a grid whose machines are on the networks that their letters name. Machine 0 submits, and runs nothing. */
async function gridOn(networks: string[]) {
  const networksOf = (node: string): string[] => Array.from(networks[grid.ids.indexOf(node) - 1] ?? '')
  const reachedFrom = async (from: string, others: readonly string[]) =>
    new Map(
      others
        .filter((to) => ![from, to].some((node) => networksOf(node).includes('?')))
        .map((to) => {
          const shared = networksOf(to).filter((network) => networksOf(from).includes(network))
          return [to, shared.map((network) => `${network}${grid.ids.indexOf(to)}`)]
        }),
    )
  const grid: JobGrid = new JobGrid({
    ...{ seed: 1, machineCount: networks.length + 1, cores: 1, hasExactSearch: true },
    wrapPorts: () => ({ reachedFrom }),
  })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  grid.drain(grid.ids[0]!)
  await grid.sim.run(10)
  return {
    grid,
    async submit(job: Record<string, Plain>): Promise<string> {
      const id = grid.submit(grid.ids[0]!, { run: 'exit 0 in 900000', ...job })
      await grid.sim.run(2_000)
      return id
    },
    /** Returns the addresses that each of a job's units was given. */
    hostsOf: (id: string) =>
      [...grid.machines.values()].flatMap(({ running }) =>
        running.filter(({ jobId }) => jobId === id).map(({ hosts }) => hosts?.toSorted().join(' ')),
      ),
  }
}

test.each([
  ['their LAN if they share one', ['av', 'av'], 2, 'a1 a2'],
  ['the VPN if one is elsewhere', ['av', 'av', 'bv'], 3, 'v1 v2 v3'],
  ['the only site that holds it', ['a', 'b', 'c', 'b', 'a', 'd', 'e', 'f', 'g', 'b'], 3, 'b10 b2 b4'],
  ['a pair among many single machines', [...Array.from({ length: 20 }, () => ''), 'a', 'a'], 2, 'a21 a22'],
  ['nodes that cannot be tested', ['?', 'a'], 2, undefined],
])('a gang uses %s', async (_, networks, nodes, hosts) => {
  const { submit, hostsOf } = await gridOn(networks)
  expect(hostsOf(await submit({ nodes }))).toEqual(Array.from({ length: nodes }, () => hosts))
})

test('a gang waits with the reason until its nodes can connect, and holds none meanwhile', async () => {
  const networks = ['a', 'b']
  const { grid, submit, hostsOf } = await gridOn(networks)
  const gang = await submit({ nodes: 2 })
  expect(grid.view(gang)).toMatchObject({ state: 'queued', reason: expect.stringContaining('cannot connect to') })
  const singles = [await submit({ run: 'exit 0 in 3000' }), await submit({ run: 'exit 0 in 3000' })]
  await grid.sim.run(5_000)
  expect(singles.map((id) => grid.view(id)?.state)).toEqual(['done', 'done'])
  networks[1] = 'a'
  await grid.sim.run(120_000)
  expect(hostsOf(gang)).toEqual(['a1 a2', 'a1 a2'])
})

test('a gang waits for busy nodes that can connect, although others are free', async () => {
  const networks = ['a', 'a', 'a', 'a']
  const { grid, submit } = await gridOn(networks)
  const first = await submit({ nodes: 2, run: 'exit 0 in 20000' })
  const busy = grid.view(first)!.units.map(({ node }) => node!)
  for (const at of networks.keys()) if (!busy.includes(grid.ids[at + 1]!)) networks[at] = ''
  const second = await submit({ nodes: 2 })
  await grid.sim.run(20_000)
  expect(
    grid
      .view(second)!
      .units.map(({ node }) => node)
      .toSorted(),
  ).toEqual(busy.toSorted())
})
