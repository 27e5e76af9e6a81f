// Runs a simulator scenario with many seeds, and lists the seeds that fail.
// Usage: node scripts/seeds.ts SCENARIO --seeds N --from S [--nodes N] [SCENARIO OPTIONS]
import { parseArgs } from 'node:util'
import { play } from '../sim/play.ts'
import { SCENARIOS } from '../sim/scenario/index.ts'
import { readNodes, SETTING_NAMES } from '../sim/settings.ts'

const flags = ['seeds', 'from', 'nodes', ...SETTING_NAMES].map((name) => [name, { type: 'string' }] as const)
const { values, positionals } = parseArgs({ options: Object.fromEntries(flags), allowPositionals: true })
const { seeds = 1_000, from: first = Date.now() % 1_000_000_000, nodes, ...given } = values
const [count, from] = [Number(seeds), Number(first)]
const scenario = SCENARIOS.get(positionals[0] ?? '')
if (!scenario) {
  console.error(`specify a scenario: ${[...SCENARIOS.keys()].join(', ')}`)
  process.exit(2)
}
const nodesCount = Number(nodes ?? readNodes(scenario, undefined, given))
console.error(`${count} seeds from ${from}`)

// Many errors here are ordinary replies, so only collect stack traces when replaying a single seed.
if (count > 1) Error.stackTraceLimit = 0
const failed: number[] = []
for (let seed = from; seed < from + count; seed++) {
  try {
    await play(scenario, { nodesCount, seed, codecMode: 'plain', given, progress: () => undefined })
  } catch (thrown) {
    failed.push(seed)
    console.error(thrown instanceof Error ? (count === 1 ? thrown : `seed ${seed}: ${thrown.message}`) : thrown)
  }
  if ((seed - from + 1) % 100 === 0) console.error(`${seed - from + 1} seeds, ${failed.length} failed`)
}
const cpuMs = process.cpuUsage().user / 1_000
console.log(JSON.stringify({ seeds: count, failed, cpuMsEach: Math.round((10 * cpuMs) / count) / 10 }))
process.exit(failed.length === 0 ? 0 : 1)
