// Runs many short simulations of a replica group with injected faults.
// Usage: node scripts/replica-seeds.ts --seeds N --from S [--dynamic]
import { parseArgs } from 'node:util'
import { runWithFaults } from '../test/overlay/replica/fault-run.ts'
import { dynamicProfileOf, profileOf } from '../test/overlay/replica/faults.ts'

const { values } = parseArgs({
  options: { seeds: { type: 'string' }, from: { type: 'string' }, dynamic: { type: 'boolean' } },
})
const count = Number(values.seeds ?? 1_000)
const from = Number(values.from ?? Date.now() % 1_000_000_000)
console.error(`node scripts/replica-seeds.ts --from ${from} --seeds ${count}${values.dynamic ? ' --dynamic' : ''}`)

// Many errors here are ordinary replies, so only collect stack traces when replaying a single seed.
if (count > 1) Error.stackTraceLimit = 0
const totals: Record<string, number> = {}
const failed: number[] = []
for (let seed = from; seed < from + count; seed++) {
  const profile = values.dynamic ? dynamicProfileOf(seed) : profileOf(seed)
  try {
    for (const [name, figure] of Object.entries(await runWithFaults(seed, {}, profile)))
      totals[name] = (totals[name] ?? 0) + figure
  } catch (thrown) {
    failed.push(seed)
    console.error(thrown instanceof Error ? (count === 1 ? thrown : thrown.message) : thrown)
  }
  if ((seed - from + 1) % 1_000 === 0) console.error(`${seed - from + 1} seeds, ${failed.length} failed`)
}
const cpuMs = process.cpuUsage().user / 1_000
console.log(JSON.stringify({ seeds: count, failed, cpuMsEach: Math.round((10 * cpuMs) / count) / 10, ...totals }))
process.exit(failed.length === 0 ? 0 : 1)
