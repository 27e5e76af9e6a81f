import fc from 'fast-check'
import { expect, test } from 'vitest'
import { arranged, type Arrangement } from '../../../../aem/protocol/jobspec/arrangement.ts'
import { ALWAYS } from '../../../../sim/jobs/index.ts'
import { assertInvariants } from '../faults.ts'
import { JobGrid } from '../job-grid.ts'

const nodesIn = (sites: readonly (string | undefined)[]) =>
  sites.map((Site, id) => ({ id, attributes: { ...(Site !== undefined && { Site }) } }))
const nodes = nodesIn(['lyon', 'lyon', 'lyon', 'oslo', 'oslo', 'rome'])
const sites = (how: Arrangement, count: number, beside: readonly string[] = []): string =>
  arranged(nodes, count, how, nodesIn(beside))
    .slice(0, count)
    .map(({ attributes }) => attributes.Site)
    .join(' ')

test('spreads nodes over the most sites or packs them into the fewest', () => {
  expect(sites({}, 4)).toBe('lyon lyon lyon oslo')
  expect(sites({ spread: 'Site' }, 4)).toBe('lyon oslo rome lyon')
  expect(sites({ pack: 'Site' }, 2)).toBe('oslo oslo')
  expect(sites({ pack: 'Site' }, 4)).toBe('lyon lyon lyon oslo')
})

test('takes existing units into account when adding nodes', () => {
  expect(sites({ spread: 'Site' }, 2, ['lyon', 'rome'])).toBe('oslo lyon')
  expect(sites({ pack: 'Site', placesMax: 1 }, 2, ['rome'])).toBe('rome')
  expect(sites({ pack: 'Site', placesMax: 1 }, 2, ['bonn'])).toBe('')
})

test('keeps the order if no node has the attribute', () => {
  expect(arranged(nodes, 2, { pack: 'Zone' })).toEqual(nodes)
})

test('property: any consecutive selection respects the minimum or maximum', () => {
  const site = fc.constantFrom('lyon', 'oslo', 'rome', undefined)
  const bound = fc.integer({ min: 1, max: 3 })
  const how = fc.oneof(
    bound.map((placesMin) => ({ spread: 'Site', placesMin })),
    bound.map((placesMax) => ({ pack: 'Site', placesMax })),
  )
  fc.assert(
    fc.property(fc.array(site, { maxLength: 12 }), fc.integer({ min: 1, max: 5 }), how, (there, count, asked) => {
      const found = arranged(nodesIn(there), count, asked)
      const { placesMin = 0, placesMax = Infinity } = asked as Arrangement
      for (let first = 0; first + count <= found.length; first++) {
        const places = new Set(found.slice(first, first + count).map(({ attributes }) => attributes.Site))
        expect(places.has(undefined)).toBe(false)
        expect(places.size).toBeGreaterThanOrEqual(placesMin)
        expect(places.size).toBeLessThanOrEqual(placesMax)
      }
      // An arrangement must also be found whenever one exists.
      const sizes = [...Map.groupBy(there.filter(Boolean), (name) => name)].map(([, { length }]) => length)
      const largest = sizes.toSorted((one, other) => other - one).slice(0, placesMax)
      const capacityCount = largest.reduce((sum, size) => sum + size, 0)
      expect(found.length >= count).toBe(capacityCount >= count && Math.min(sizes.length, count) >= placesMin)
    }),
  )
})

test('queued gangs are spread or packed as requested on a busy grid', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 6, cores: 2, sitesCount: 2 })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 50 })
  await grid.sim.run(100)
  for (const [index, id] of grid.ids.entries())
    grid.submit(id, { run: `exit 0 after ${20_000 + 3_000 * index}`, cores: 2, priority: 9 })
  await grid.sim.run(2_000)
  const ask = (how: Readonly<Record<string, { readonly by: string; min?: number; max?: number }>>) =>
    grid.submit(grid.ids[0]!, { run: 'exit 0 after 10000', cores: 2, nodes: 2, ...how })
  const packed = [1, 2, 3].map(() => ask({ pack: { by: 'Site', max: 1 } }))
  const spread = [1, 2, 3].map(() => ask({ spread: { by: 'Site', min: 2 } }))
  await grid.sim.run(180_000)
  const sitesOf = (jobId: string): number => {
    const started = [...grid.machines].filter(([, { started: units }]) =>
      units.some(({ order }) => order.jobId === jobId),
    )
    return new Set(started.map(([id]) => grid.ids.indexOf(id) % 2)).size
  }
  expect(packed.map(sitesOf)).toEqual([1, 1, 1])
  expect(spread.map(sitesOf)).toEqual([2, 2, 2])
  assertInvariants(grid, 1)
})
