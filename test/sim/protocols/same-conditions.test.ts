// @module-tag slow
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { type Scenario, simulate, type SimulateOptions, startDiscovery } from '../../../sim/library.ts'
import { churn } from '../../../sim/scenario/overlay/selection.ts'

const folder = mkdtempSync(join(tmpdir(), 'roost-conditions-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

const sessions = join(folder, 'sessions.csv')
writeFileSync(sessions, 'node,start_s,end_s\na,0,99\nb,0,3\nb,8,99\nc,6,99\nd,0,99\n')

/** Returns every query with its time and origin, and the state of every machine after each cycle. */
async function conditionsOf(options: SimulateOptions): Promise<{ queries: unknown[]; machines: unknown[] }> {
  const queries: unknown[] = []
  const machines: unknown[] = []
  const play: Scenario['play'] = async (context) => {
    const { simulation } = context
    const run = await startDiscovery(context)
    const { grid } = run
    const startMs = simulation.nowMs
    const timeOf = (ms: number): string => Math.max(-1, ms - startMs).toFixed(6)
    const find = grid.find.bind(grid)
    grid.find = (index, query) => {
      queries.push([timeOf(simulation.nowMs), grid.idAt(index), query.where, query.count])
      return find(index, query)
    }
    await run.play({
      onEnd() {
        for (let index = 0; index < grid.nodesCount; index++) {
          const id = grid.idAt(index)
          machines.push([id, grid.attributesAt(index), simulation.isUp(id), timeOf(grid.sinceMs(index))])
        }
      },
    })
    return {}
  }
  await simulate({ ...churn, play }, { nodes: 16, cycles: 4, queries: 12, share: 0.3, kill: '0.2@3', ...options })
  return { queries, machines }
}

test.each([
  ['replaced', '0.2'],
  ['restarted', sessions],
])('every protocol and kind of start meets the same machines, failures and queries if nodes are %s', async (_, how) => {
  const expected = await conditionsOf({ churn: how })
  expect(expected.queries).toHaveLength(12)
  for (const options of [
    { protocol: 'xtreemos' },
    { protocol: 'random-walk' },
    { protocol: 'central' },
    { protocol: 'full' },
    { start: 'established' },
    { reuse: folder },
  ])
    expect(await conditionsOf({ churn: how, ...options }), JSON.stringify(options)).toEqual(expected)
  expect(await conditionsOf({ churn: how, protocol: 'central', seed: 2 })).not.toEqual(expected)
})

test('measuring the cost does not change a run of roost', async () => {
  const options = { nodes: 10, cycles: 2, queries: 5 }
  const plain = await simulate('churn', options)
  const measured = await simulate('churn', { ...options, protocol: 'roost' })
  expect(measured.traceHash).toBe(plain.traceHash)
  expect(measured.sections).toEqual({ ...plain.sections, cost: expect.any(Object) })
})

test("the shares of roost's protocols add up to its traffic", async () => {
  const options = { nodes: 24, cycles: 6, queries: 5, share: 0.3, protocol: 'roost:cellSize=8' }
  const { byProtocol, sentBytesPerNodePerSecond } = (await simulate('churn', options)).sections['cost']!
  const shares = Object.values(byProtocol as Record<string, number>)
  expect(Math.min(...shares)).toBeGreaterThan(0)
  expect(shares.reduce((sum, share) => sum + share)).toBeCloseTo(sentBytesPerNodePerSecond as number)
})
