import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { defineProtocol, type Found, type NodeContext, simulate } from '../../sim/library.ts'

/** A folder without node_modules, as with a global installation. */
const folder = mkdtempSync(join(tmpdir(), 'roost-library-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))
cpSync(join(import.meta.dirname, '../../examples/sim'), folder, { recursive: true })

const SMALL = { nodes: 20, cycles: 2, queries: 10, share: 0.3, want: 'all' }
let moduleCount = 0

function moduleWith(source: string, extension = 'mjs'): string {
  const file = join(folder, `module-${moduleCount++}.${extension}`)
  writeFileSync(file, source)
  return file
}

function scenarioWith(fields: string): string {
  return `export default { name: 'a', summary: 'b', nodes: { min: 1, max: 9, default: 2 }, settings: {},\n${fields} }`
}

test('the example protocol finds every match, and its latency is exactly that of its timer', async () => {
  const { sections } = await simulate('selection', { ...SMALL, protocol: join(folder, 'flood.mjs:hops=9') })
  expect(sections['selection']).toMatchObject({
    recall: 1,
    findMs: { p99: expect.closeTo(1_000) },
  })
  // Each of the other 19 nodes answers once. All other messages are copies of the query.
  const floodedCount = Number(sections['cost']!['messagesPerQuery']) - 19
  expect(sections['selection']!['contacts']).toMatchObject({ mean: expect.closeTo(floodedCount, -1) })
})

test('the example scenario runs with any protocol, and its replay command names the module', async () => {
  const file = join(folder, 'outage.mjs')
  const { sections, replay } = await simulate(file, { nodes: 20, queries: 10, protocol: 'central' })
  expect(sections['outage']!['failedMachines']).toBeGreaterThan(0)
  expect(sections['selection']).toMatchObject({ recallSettled: 1 })
  expect(replay).toContain(`roost sim run ${file} --nodes 20`)
})

test("the guide's protocol runs, and the reference explains each of its costs", async () => {
  const guide = readFileSync(join(import.meta.dirname, '../../docs/guides/simulator.md'), 'utf8')
  const reference = readFileSync(join(import.meta.dirname, '../../docs/reference/simulator.md'), 'utf8')
  const { sections } = await simulate('selection', {
    ...SMALL,
    protocol: moduleWith(/```js\n(.*?)```/s.exec(guide)![1]!),
  })
  expect(sections['selection']!['recall']).toBeGreaterThan(0)
  for (const field of Object.keys(sections['cost']!)) expect(reference).toContain(`\`${field}\``)
})

test('loads TypeScript with a byte order mark and CRLF', async () => {
  const file = moduleWith(`\uFEFFconst n: number = 3\r\n${scenarioWith('play: () => ({ mine: { n } })')}`, 'mts')
  expect((await simulate(file)).sections).toEqual({ mine: { n: 3 } })
})

test.each([
  ['export const a = 1', /no default export/],
  ['\nexport default {,}', /cannot load .*, at .*mjs:2$/],
  ['\n\nmissing()', /missing is not defined, at .*mjs:3$/],
  ["import { nothing } from 'roost-grid/sim'", /export named 'nothing'/],
  ['await 1; export default {}', /top-level await/],
  ['export default 1', /scenario: expected an object/],
  [scenarioWith(''), /scenario\.play: expected a function/],
  [scenarioWith("play() {}, settings: { cycle: '1' }"), /scenario\.settings: unknown field "cycle"/],
  [scenarioWith('play() {}'), /play\(\): expected an object/],
  [scenarioWith('play: () => ({ count: 1 })'), /play\(\)\.count: expected an object of numbers/],
  [scenarioWith('play: () => ({ seed: {} })'), /"seed" is reserved/],
  [scenarioWith('play() { missing() }'), /missing is not defined, at .*mjs:2$/],
])('explains what is wrong with the module %j', async (source, message) => {
  await expect(simulate(moduleWith(source))).rejects.toThrow(message)
})

test('refuses a missing module, a scenario in place of a protocol, and a misspelt option', async () => {
  await expect(simulate('./absent.mjs')).rejects.toThrow('cannot load ./absent.mjs: no such file')
  await expect(simulate('churn', { ...SMALL, protocol: join(folder, 'outage.mjs') })).rejects.toThrow(
    'protocol.setup: expected a function',
  )
  await expect(simulate('churn', { node: 5 } as object)).rejects.toMatchObject({ hint: 'did you mean nodes?' })
})

describe('a bug in a protocol fails the run', () => {
  const found = (...peers: string[]): Found => ({ peers })

  test.each<[string, (node: NodeContext, where: string) => Promise<Found>, string]>([
    ['a result that does not match', async ({ host }) => found(host.self), 'query results are live and match'],
    [
      'a repeated result',
      async ({ host, confirm }, where) => ((await confirm(host.self, where)) ? found(host.self, host.self) : found()),
      'query results are live and match',
    ],
    ['a query that never ends', () => new Promise(() => {}), 'no query hangs'],
    ['an exception', () => Promise.reject(new Error('planted')), 'library.test.ts:'],
    ['a malformed result', async () => ({}) as Found, 'find().peers: expected a list'],
  ])('%s', async (_, find, message) => {
    const protocol = defineProtocol({
      name: 'buggy',
      setup: () => ({ startNode: (node) => ({ find: ({ where }) => find(node, where), storedCount: () => 0 }) }),
    })
    await expect(simulate('selection', { ...SMALL, protocol })).rejects.toMatchObject({
      code: 'SIMULATION_VIOLATION',
      message: expect.stringContaining(message),
    })
  })
})
