// Measures the start-up time of commands that do not contact a daemon.
//
// Baseline: `node -e 0`. Commands run from the TypeScript sources, and also from `dist/` if it is built. Use `--quick`
// for a short run.

import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const ROUND_COUNT = quick ? 5 : 31
const ROOT = join(import.meta.dirname, '..')
const LAUNCHER = join(ROOT, 'roost')

interface Candidate {
  readonly name: string
  readonly command: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly samplesMs: number[]
}

const isBuilt = existsSync(join(ROOT, 'dist', 'roost.js'))
const source = { ...process.env, ROOST_BUILT: '' }
const built = { ...process.env, ROOST_BUILT: '1' }
const candidates: Candidate[] = [
  { name: 'node -e 0 (baseline)', command: [process.execPath, '-e', '0'], env: source, samplesMs: [] },
  ...[['--version'], ['expr', '1']].flatMap((args): Candidate[] => {
    const command = [LAUNCHER, ...args]
    return [
      ...(isBuilt ? [{ name: `roost ${args.join(' ')}, built`, command, env: built, samplesMs: [] }] : []),
      { name: `roost ${args.join(' ')}, from source`, command, env: source, samplesMs: [] },
    ]
  }),
]

header('CLI start-up time, compared with Node.js alone', { rounds: ROUND_COUNT })
if (!isBuilt) console.log('  measuring the sources only; run `npm run build` to measure dist/ too')
// Interleave the commands so that background load affects them equally. The first round warms the caches.
for (let round = -1; round < ROUND_COUNT; round++)
  for (const { command, env, samplesMs } of candidates) {
    const ms = await timeMs(() => run(command, env))
    if (round >= 0) samplesMs.push(ms)
  }
const baselineMs = summary(candidates[0]!.samplesMs).median
for (const { name, samplesMs } of candidates) row(name, samplesMs, 'ms', baselineMs)

function run([program, ...args]: readonly string[], env: NodeJS.ProcessEnv): void {
  const { status, stderr } = spawnSync(program!, args, { env, encoding: 'utf8' })
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} exited with status ${status}: ${stderr}`)
}
