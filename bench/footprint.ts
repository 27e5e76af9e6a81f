/**
 * Compares the resident memory of idle daemons with that of idle Nomad agents, three of each. Needs root and
 * `peers/nomad_bench.sh`. Run it with ROOST_BUILT=1.
 */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ENTRY } from '../test/support/entry.ts'
import { withGrid } from './support/grid.ts'
import { residentMib } from './support/process.ts'
import { header, quick, row, summary } from './support/report.ts'

/** Nomad's script also measures 10 s after the start. */
const idleMs = quick ? 1_000 : 10_000
const restMs = quick ? 1_000 : 90_000

header('Resident memory of an idle daemon with all plugins, compared with an idle Nomad agent', { idleMs, restMs })
const nomad = quick ? undefined : measureNomad()
if (nomad) row('Nomad agent, idle', nomad, 'MiB')
await withGrid(3, async ({ dir, daemons }) => {
  const report = (name: string): void =>
    row(
      name,
      daemons.map(({ process: { pid } }) => residentMib(pid)),
      'MiB',
      nomad && summary(nomad).median,
    )
  await sleep(idleMs)
  report('daemon, idle (target: ratio 1.25)')
  for (const command of ['run --nodes 3 -- true', 'fs mk home', 'fs put - home:/file'])
    execFileSync(process.execPath, [ENTRY, ...command.split(' ')], {
      env: { ...process.env, ROOST_DEV_DIR: dir },
      stdio: 'ignore',
    })
  await sleep(restMs)
  report('daemon, idle after a job and a volume')
})

function measureNomad(): number[] {
  const script = join(import.meta.dirname, 'peers/nomad_bench.sh')
  const lines = execFileSync('bash', [script, '1'], { encoding: 'utf8' }).split('\n')
  return (JSON.parse(lines.find((line) => line.includes('agent memory, idle'))!) as { rss_mib: number[] }).rss_mib
}
