// Kills real daemons one at a time while clients read and write files through all of them.
// Usage: node scripts/killed-stores.ts [KILLS] [MINUTES] [SEED]
import { killedStores } from '../test/support/killed-stores.ts'

const [kills = '24', minutes = '10', seed = String(Date.now() % 1_000_000)] = process.argv.slice(2)
console.error(`node scripts/killed-stores.ts ${kills} ${minutes} ${seed}`)
const options = { killsCount: Number(kills), lastingMs: Number(minutes) * 60_000, seed: Number(seed) }
const report = await killedStores({ ...options, say: console.error })
console.log(JSON.stringify(report, undefined, 2))
process.exit(report.faults.length === 0 ? 0 : 1)
