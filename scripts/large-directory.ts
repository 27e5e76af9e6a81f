// Runs the file commands on one huge directory with a small JavaScript heap, and prints the peak memory of each.
// A command that keeps something for every entry runs out of heap and fails.
//
//   ROOST_BUILT=1 node scripts/large-directory.ts [ENTRIES]

import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from '../bench/support/copies.ts'
import { withGrid } from '../bench/support/grid.ts'
import { peakResidentMib } from '../bench/support/process.ts'

const HEAP_MIB = 96
const entriesCount = Number(process.argv[2] ?? 1_000_000)

await withGrid(1, async ({ dir, daemons }) => {
  const roost = [join(import.meta.dirname, '../roost'), '--config', join(dir, 'config.yaml'), '--data', join(dir, '1')]
  const measure = async (line: string): Promise<void> => {
    const script = `/usr/bin/time -f '%M %e %U' "$@" fs ${line} | wc -c`
    const env = { ...process.env, NODE_OPTIONS: `--max-old-space-size=${HEAP_MIB}` }
    const { stderr } = await run('bash', ['-o', 'pipefail', '-c', script, '-', ...roost], { cwd: dir, env })
    const [kib, seconds, cpuSeconds] = stderr.trim().split(/\s/).slice(-3)
    console.log(`${line.padEnd(28)} ${Math.round(Number(kib) / 1_024)} MiB, ${seconds} s (${cpuSeconds} s of CPU)`)
  }
  mkdirSync(join(dir, 'big'))
  for (let number = 0; number < entriesCount; number++) writeFileSync(join(dir, 'big', `sample-${number}.dat`), '')
  for (const line of ['mk v', 'put -r big v:/', 'sync --delete big v:/']) await measure(line)
  rmSync(join(dir, 'big'), { recursive: true })
  for (const line of ['ls v:/big', 'ls -l v:/big', 'ls --json v:/big', 'export v', 'get -r v:/big', 'rm -r v:/big'])
    await measure(line)
  if (readdirSync(join(dir, 'big')).length !== entriesCount) throw new Error('get did not bring back every file')
  for (const { process } of daemons)
    console.log(`the daemon, with the catalog: ${Math.round(peakResidentMib(process.pid))} MiB`)
})
