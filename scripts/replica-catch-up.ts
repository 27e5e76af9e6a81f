// Measures how a replica catches up with a large state while its group of three daemons keeps serving requests.
// Usage: node scripts/replica-catch-up.ts [MIB]
import { summary } from '../bench/support/report.ts'
import { catchUp } from '../test/support/catch-up.ts'

const mib = Number(process.argv[2] ?? 1_024)
console.error(`node scripts/replica-catch-up.ts ${mib}`)
const run = await catchUp(mib * 1_048_576, (line) => console.error(line))

const times = (samples: readonly number[]): string => {
  const { median, p95 } = summary(samples)
  return `median ${median.toFixed(1)} ms, p95 ${p95.toFixed(1)} ms, max ${Math.max(...samples).toFixed(0)} ms`
}
const memory = ({ before, most }: { before: number; most: number }): string =>
  `${before.toFixed(0)} MiB before, peak ${most.toFixed(0)} MiB`
const rate = run.stateBytes / 1_048_576 / (run.catchUpMs / 1_000)
console.log(`state            ${(run.stateBytes / 1_048_576).toFixed(0)} MiB`)
console.log(`caught up in     ${(run.catchUpMs / 1_000).toFixed(1)} s, ${rate.toFixed(0)} MiB/s`)
console.log(`disk baseline    ${(run.writeMs / 1_000).toFixed(1)} s; ratio ${(run.catchUpMs / run.writeMs).toFixed(1)}`)
console.log(`commands before  ${times(run.quietMs)}`)
console.log(`commands during  ${times(run.meanwhileMs)} (${run.meanwhileMs.length} commands)`)
console.log(`leader           ${memory(run.leaderMib)}`)
console.log(`member           ${memory(run.memberMib)}`)
const isSame = JSON.stringify(run.digests[0]) === JSON.stringify(run.digests[1])
console.log(`states           ${isSame ? 'identical' : `differ: ${run.digests.join(' and ')}`}`)
process.exit(isSame ? 0 : 1)
