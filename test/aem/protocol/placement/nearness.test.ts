import { expect, test } from 'vitest'
import type { Plain } from '../../../../overlay/index.ts'
import { JobGrid } from '../job-grid.ts'

/** The controller, then three sites with 3, 5 and 7 machines. */
const ROUND_TRIPS_MS = [0, 90, 30, 1, 90, 30, 90, 90, 30, 1, 90, 30, 90, 90, 30, 1]
const FOLDER = { directory: '/p', snapshot: { sha256: '0'.repeat(64), files: 1, bytes: 2 ** 30 } }

test.each<[string, Record<string, Plain>, number[]]>([
  ['a gang on the nearest site', { nodes: 3 }, [1, 1, 1]],
  ['a gang on the nearest site that holds it', { nodes: 5 }, [30, 30, 30, 30, 30]],
  ['a gang across sites rather than let it wait', { nodes: 9 }, [1, 1, 1, 30, 30, 30, 30, 30, 90]],
  ['a gang by its rank first', { nodes: 2, rank: 'RoundTripMs' }, [90, 90]],
  ['a gang together rather than near its folder', { nodes: 4, stage: FOLDER }, [30, 30, 30, 30]],
  ['a large folder near its source', { stage: FOLDER }, [1]],
  ['a large volume input near its store', { stage: { from: { big: 'home:/big' } } }, [30]],
])('places %s', async (_, job, expectedMs) => {
  const roundTripMsTo = (node: string): number => ROUND_TRIPS_MS[grid.ids.indexOf(node)] ?? 31
  const grid: JobGrid = new JobGrid({
    ...{ seed: 1, machineCount: ROUND_TRIPS_MS.length, cores: 1 },
    wrapPorts: (_node, { nodes }) => ({
      roundTripMsTo,
      inputs: {
        find: async () => new Map([['store', 2 ** 30]]),
        bring: async () => {},
        recall: async () => ({ state: 'none' }),
      },
      nodes: {
        ...nodes,
        async find({ count, rank }, { except }) {
          const ids = grid.ids.slice(1).filter((id) => !except?.has(id))
          const candidates = ids.map((id) => ({ id, attributes: {}, rank: rank ? roundTripMsTo(id) : 0 }))
          return { candidates: candidates.slice(0, count), rejections: [] }
        },
      },
    }),
  })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  const id = grid.submit(grid.ids[0]!, { run: 'exit 0 in 900000', ...job })
  await grid.sim.run(1_000)
  const placedMs = grid.view(id)?.units.map(({ node }) => roundTripMsTo(node!))
  expect(placedMs?.toSorted((one, other) => one - other)).toEqual(expectedMs)
})
