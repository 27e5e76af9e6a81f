// Plays a generated working day locally and through `run --here`, and lists the differences. Needs root.
// --tasks sets the number of tasks with single jobs. The scenarios (test/same-as-local/scenarios.ts) are always played.
// Usage: node scripts/same-as-local.ts [SEED] [--tasks COUNT] [--short] [--build CHECKOUT]
import { execFileSync } from 'node:child_process'
import { parseArgs } from 'node:util'
import { generateDay } from '../test/same-as-local/day.ts'
import { playDay } from '../test/same-as-local/play.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { tasks: { type: 'string', default: '10' }, short: { type: 'boolean' }, build: { type: 'string' } },
})
const [seed, tasksCount] = [Number(positionals[0] ?? Date.now() % 1_000_000), Number(values.tasks)]
if (!Number.isSafeInteger(seed) || !(tasksCount >= 0))
  throw new Error('SEED must be an integer, and --tasks at least 0')
if (values.build === undefined) execFileSync(process.execPath, [`${import.meta.dirname}/bundle.ts`])
console.error(`seed ${seed}`)
const { faults, ...counts } = await playDay(generateDay({ seed, tasksCount, isLong: !values.short }), {
  build: values.build,
  say: (line) => console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`),
})
for (const fault of faults) console.log(fault)
console.log(JSON.stringify({ seed, ...counts, faultsCount: faults.length }, undefined, 2))
process.exitCode = faults.length === 0 ? 0 : 1
