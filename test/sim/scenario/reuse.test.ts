// @module-tag slow
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Report, type ScenarioContext, simulate, type SimulateOptions, Simulation } from '../../../sim/library.ts'
import { drawsFor, uniformPopulation } from '../../../sim/population/index.ts'
import { tuningFor } from '../../../sim/protocols/index.ts'
import { DiscoveryGrid } from '../../../sim/scenario/grids/discovery-grid.ts'
import { establish } from '../../../sim/scenario/phases/established.ts'
import { decodeGrid, encodeGrid } from '../../../sim/scenario/reuse/grid-file.ts'
import { captureTables, restoreTables } from '../../../sim/scenario/reuse/tables.ts'

const folder = mkdtempSync(join(tmpdir(), 'roost-reuse-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const file = join(folder, 'small.grid')
let first: Report
beforeAll(async () => void (first = await run({})))

function run(options: SimulateOptions): Promise<Report> {
  return simulate('churn', { nodes: 12, cycles: 2, queries: 10, share: 0.3, reuse: file, ...options })
}

test('a later run skips growth and repeats the first exactly', async () => {
  const lines: string[] = []
  const { traceHash, sections } = await run({ progress: (line) => lines.push(line) })
  expect({ traceHash, sections }).toEqual({ traceHash: first.traceHash, sections: first.sections })
  expect(lines).toContain(`reusing the grid in ${file}`)
  expect(lines.join()).not.toContain('have settled')
})

test('a directory keeps one grid for all runs that grow alike', async () => {
  const reuse = join(folder, 'new/grids/')
  for (const options of [{}, { churn: 0.1, want: 2, loss: 0 }, { seed: 2 }, { protocol: 'central', seed: 3 }])
    await run({ reuse, ...options })
  expect(readdirSync(reuse).sort()).toEqual([
    expect.stringMatching(/^12-nodes-seed-1-/),
    expect.stringMatching(/^12-nodes-seed-2-/),
  ])
})

test.each([
  [{ nodes: 13 }, 'was grown with 12 nodes, but this run has 13 nodes'],
  [{ seed: 2 }, 'was grown with --seed 1, but this run has --seed 2'],
  [{ loss: 0.1 }, 'was grown with --loss 0, but'],
  [{ latency: 'constant:5' }, 'but this run has --latency constant:5'],
  [{ connections: 'tcp' }, 'was grown with --connections instant'],
  [{ population: 'synthetic' }, 'was grown with a --population'],
  [{ protocol: 'central' }, 'cannot be combined with --protocol central'],
  [{ attackers: 0.1 }, 'cannot be combined with --attackers'],
  [{ start: 'established' }, 'cannot be combined with --start established'],
])('refuses a file for a run with %o', async (options, message) => {
  await expect(run(options)).rejects.toMatchObject({ code: 'USAGE', message: expect.stringContaining(message) })
})

test('uses a file from another version of the protocols, with a warning', async () => {
  const { parameters, tables } = decodeGrid(readFileSync(file), file, {})
  const reuse = join(folder, 'older.grid')
  const protocols = parameters['protocols']!.replace(/revision \w+/, 'revision 0')
  writeFileSync(reuse, encodeGrid({ parameters: { ...parameters, protocols }, tables }))
  const lines: string[] = []
  expect((await run({ reuse, progress: (line) => lines.push(line) })).traceHash).toBe(first.traceHash)
  expect(lines.join()).toContain("another version of roost's protocols grew")
})

test('refuses a path that cannot be written', async () => {
  await expect(run({ reuse: join(file, 'below') })).rejects.toThrow('--reuse: cannot write')
})

test.each<[string, (text: string) => string, string]>([
  ['truncated', (text) => text.slice(0, -1), 'is damaged'],
  ['cut inside its header', (text) => text.slice(0, 14), 'is damaged'],
  ['altered', (text) => `${text.slice(0, 100)}altered${text.slice(107)}`, 'is damaged'],
  ['newer', (text) => text.replace(' 1 ', ' 2 '), 'has format 2'],
  ['empty', () => '', 'is not a saved grid'],
  ['something else', () => 'cores,site\n', 'is not a saved grid'],
])('refuses a file that is %s, and leaves it alone', async (name, change, message) => {
  const reuse = join(folder, name)
  const text = change(readFileSync(file, 'latin1'))
  writeFileSync(reuse, text, 'latin1')
  await expect(run({ reuse })).rejects.toThrow(`${reuse} ${message}`)
  expect(readFileSync(reuse, 'latin1')).toBe(text)
})

function emptyGrid(nodesCount: number, connections: 'instant' | 'tcp' = 'instant'): [ScenarioContext, DiscoveryGrid] {
  const tuning = tuningFor({ cellSize: 128 })
  const simulation = new Simulation({ seed: 1, connections })
  const context = { simulation, nodesCount, settings: { tuning }, samples: drawsFor(1, 'story'), progress: () => {} }
  return [context, new DiscoveryGrid(simulation, { population: uniformPopulation(2, 1), tuning })]
}

test('a restored grid keeps its open connections', async () => {
  const [context, original] = emptyGrid(40, 'tcp')
  await establish(context, original, 40)
  for (let peer = 1; peer < 40; peer++) context.simulation.network.connections!.open(0, peer)
  const [later, restored] = emptyGrid(40, 'tcp')
  await restoreTables(later, restored, captureTables(original, context.simulation.network))
  expect(later.simulation.network.connections!.peersOf(0)).toHaveLength(39)
})

test('a grid of several cells keeps its layout and cells, and queries use them at once', async () => {
  const nodesCount = 140
  const [context, original] = emptyGrid(nodesCount)
  await establish(context, original, nodesCount)
  const saved = captureTables(original, context.simulation.network)
  const [later, restored] = emptyGrid(nodesCount)
  await restoreTables(later, restored, decodeGrid(encodeGrid({ parameters: {}, tables: saved }), file, {}).tables)
  const { layouts, memberLists } = captureTables(restored, later.simulation.network)
  expect(memberLists.length).toBeGreaterThan(3)
  expect(memberLists).toEqual(saved.memberLists)
  expect(layouts).toEqual(saved.layouts)
  expect(restored.up.filter((index) => !restored.discoveryAt(index).selectionState.isLayoutUsed)).toEqual([])
})
