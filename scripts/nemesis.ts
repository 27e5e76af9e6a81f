// Injects faults into real daemons under ordinary work, and checks that nothing is lost. It needs root.
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Nemesis } from '../test/nemesis/nemesis.ts'
import { drawPlan, drawSoakPlan } from '../test/nemesis/plan.ts'
import { whyNoNamespaces } from '../test/support/namespaces.ts'
import { ROOT } from './docs/pages.ts'

const USAGE = `usage: node scripts/nemesis.ts SEED MINUTES [OPTIONS]
  --build DIR         test that built checkout instead of the working tree
  --no-load           skip the fault that loads the host
  --soak              never restart the first machine, and check that its use of resources levels off
  --plant             damage the grid at the end, so that the run must fail
  --keep              keep the history and logs even if the run passes`

const flag = { type: 'boolean', default: false } as const
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { build: { type: 'string' }, 'no-load': flag, soak: flag, plant: flag, keep: flag },
})
const [seed = -1, minutes = 0] = positionals.map(Number)
const isValid = Number.isSafeInteger(seed) && seed >= 0 && Number.isFinite(minutes) && minutes >= 0.5
const problem = isValid ? whyNoNamespaces() : USAGE
if (problem) {
  console.error(problem)
  process.exit(2)
}

const plan = (values.soak ? drawSoakPlan : drawPlan)(seed, minutes)
const episodes = plan.episodes.filter((episode) => !values['no-load'] || episode === 'roll' || episode.fault !== 'load')
const nemesis = new Nemesis({
  plan: { ...plan, episodes },
  build: prepareBuild(values.build),
  keepsLogs: values.keep,
  replay: `node scripts/nemesis.ts ${process.argv.slice(2).join(' ')}`,
  say: console.error,
})
for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void nemesis.end().finally(() => process.exit(2)))
try {
  const violations = [...(await nemesis.run()), ...(values.plant ? await nemesis.plant() : [])]
  console.log(nemesis.report(violations))
  process.exitCode = violations.length === 0 ? 0 : 1
} finally {
  await nemesis.end()
}
process.exit()

function prepareBuild(directory: string | undefined): string {
  if (directory !== undefined) return resolve(directory)
  execFileSync(process.execPath, ['scripts/bundle.ts'], { cwd: ROOT })
  return ROOT
}
