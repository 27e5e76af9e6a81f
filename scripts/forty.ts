// Starts many daemons, kills and restarts half of them, then removes the bootstrap node. Prints each measurement next
// to its target.
// Usage: node scripts/forty.ts [DAEMONS] [SEED]
import { runMassFailure, type Figure } from '../test/support/mass-failure.ts'

const [daemonCount = '40', seed = String(Date.now() % 1_000_000)] = process.argv.slice(2)
console.error(`node scripts/forty.ts ${daemonCount} ${seed}`)

const missed: Figure[] = []
await runMassFailure({
  daemonCount: Number(daemonCount),
  seed: Number(seed),
  say: (line) => console.error(`  ${line}`),
  onFigure: (figure) => {
    const { what, value, unit, target } = figure
    const isMissed = target !== undefined && value > target
    if (isMissed) missed.push(figure)
    const beside = target === undefined ? '' : `  at most ${target} ${unit}${isMissed ? '  MISSED' : ''}`
    console.log(`${what.padEnd(56)} ${value.toFixed(1).padStart(7)} ${unit}${beside}`)
  },
})
process.exit(missed.length === 0 ? 0 : 1)
