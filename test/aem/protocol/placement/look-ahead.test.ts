import { expect, test } from 'vitest'
import { availabilityAttributes, type Attributes, type Plain } from '../../../../overlay/index.ts'
import { JobGrid } from '../job-grid.ts'

const MACHINES_COUNT = 12
const CLOSING = { LentTime: 3_600 }
const DESKTOP = availabilityAttributes({ kind: 'sometimes', share: 0.3, isStated: false })
const SERVER = availabilityAttributes({ kind: 'always', share: 1, isStated: false })
const SHORT = { limits: { time: '20m' } }
const TEN_HOURS = { limits: { time: '10h' } }

test.each<[string, Attributes, Attributes, Record<string, Plain>]>([
  ['a long job prefers the machine whose hours outlast it', { LentTime: 50_000 }, CLOSING, TEN_HOURS],
  ['a long job prefers lending hours to availability', DESKTOP, { ...SERVER, ...CLOSING }, TEN_HOURS],
  ['a long job prefers the machine that stays up', SERVER, DESKTOP, {}],
  ['a short parent prefers the machine that stays up', SERVER, DESKTOP, { ...SHORT, children: 5 }],
  [
    'a short job that may not restart prefers the machine that stays up',
    SERVER,
    DESKTOP,
    { ...SHORT, retry: { 'node-loss': 0 } },
  ],
  ['a long job prefers its rank to both', { ...DESKTOP, ...CLOSING }, SERVER, { ...TEN_HOURS, rank: 'Mips' }],
])('%s, but leaves no machine idle', async (_, preferred, others, job) => {
  const grid: JobGrid = new JobGrid({
    ...{ seed: 1, machineCount: MACHINES_COUNT, cores: 3 },
    wrapPorts: (_node, { nodes }) => ({
      nodes: {
        ...nodes,
        async find(query, options) {
          const { candidates, rejections } = await nodes.find(query, options)
          const described = candidates.map(({ id }) =>
            id === best ? { id, attributes: preferred, rank: query.rank ? 1 : 0 } : { id, attributes: others, rank: 0 },
          )
          return { candidates: described, rejections }
        },
      },
    }),
  })
  const best = grid.ids[7]!
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  const submit = async (): Promise<string | undefined> => {
    const id = grid.submit(grid.ids[0]!, { run: 'exit 0 in 900000', ...job })
    await grid.sim.run(1_000)
    return grid.view(id)?.units[0]?.node
  }
  await grid.sim.run(100)
  // The search for this job leaves cached nodes, which are not the best for the next one.
  grid.submit(grid.ids[0]!, { run: 'exit 0 in 1', ...SHORT })
  await grid.sim.run(200)
  expect([await submit(), await submit(), await submit()]).toEqual([best, best, best])
  expect(await submit()).toBeDefined()
})
