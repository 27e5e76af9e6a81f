// Kills real daemons one at a time while jobs run on all of them.
// Usage: node scripts/killed-grid.ts [DAEMONS] [JOBS] [SEED]
import { killedGrid } from '../test/support/killed-grid.ts'

const [daemons = '5', jobs = '500', seed = String(Date.now() % 1_000_000)] = process.argv.slice(2)
console.error(`node scripts/killed-grid.ts ${daemons} ${jobs} ${seed}`)
const report = await killedGrid({
  daemonCount: Number(daemons),
  jobCount: Number(jobs),
  seed: Number(seed),
  say: (line) => console.error(line),
})
console.log(JSON.stringify(report, undefined, 2))
process.exit(report.faults.length === 0 ? 0 : 1)
