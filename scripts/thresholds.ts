// Crosses the thresholds of test/thresholds/table.ts on real daemons. Ten consecutive seeds run every case.
// Usage: ROOST_BUILT=1 node scripts/thresholds.ts SEED [--short | --only PATTERN] [--roost OTHER/roost]
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { longPlan, shortPlan, wholePlan } from '../test/thresholds/plan.ts'
import { crossThresholds } from '../test/thresholds/run.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { short: { type: 'boolean' }, only: { type: 'string' }, roost: { type: 'string' } },
})
const seed = Number(positionals[0])
if (!Number.isSafeInteger(seed) || seed < 0) throw new Error('the first argument must be a seed, such as 1')

const { loads, outages } = (values.short ? shortPlan : values.only ? wholePlan : longPlan)(seed)
const isWanted = ({ name }: { readonly name: string }): boolean => new RegExp(values.only ?? '').test(name)
const plan = { loads: loads.filter(isWanted), outages: outages.filter(isWanted) }
const count = plan.loads.length + plan.outages.length
if (count === 0) throw new Error(`no case matches ${values.only}`)

const faults = await crossThresholds(plan, {
  seed,
  launcher: values.roost && resolve(values.roost),
  say: console.error,
})
console.log([...faults, `seed ${seed}: ${faults.length} faults in ${count} cases`].join('\n\n'))
process.exit(faults.length === 0 ? 0 : 1)
