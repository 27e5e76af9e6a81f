// Many short lives of machines that share files, under faults: node scripts/files-seeds.ts --seeds N --from S
import { parseArgs } from 'node:util'
import { play } from '../sim/play.ts'
import { files } from '../sim/scenario/files.ts'

const { values } = parseArgs({ options: { seeds: { type: 'string' }, from: { type: 'string' } } })
const count = Number(values.seeds ?? 1_000)
const from = Number(values.from ?? Date.now() % 1_000_000_000)
console.error(`node scripts/files-seeds.ts --from ${from} --seeds ${count}`)

// Half of all errors here are answers; their stacks are for those who look at one.
if (count > 1) Error.stackTraceLimit = 0
const failed: number[] = []
for (let seed = from; seed < from + count; seed++) {
  try {
    await play(files, { nodesCount: files.nodes.default, seed, passage: 'plain', given: {}, progress: () => undefined })
  } catch (thrown) {
    failed.push(seed)
    console.error(thrown instanceof Error ? (count === 1 ? thrown : `seed ${seed}: ${thrown.message}`) : thrown)
  }
  if ((seed - from + 1) % 100 === 0) console.error(`${seed - from + 1} seeds, ${failed.length} failed`)
}
const cpuMs = process.cpuUsage().user / 1_000
console.log(JSON.stringify({ seeds: count, failed, cpuMsEach: Math.round((10 * cpuMs) / count) / 10 }))
process.exit(failed.length === 0 ? 0 : 1)
