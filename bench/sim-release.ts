/** Compares whole `roost sim run` commands with a release: time, traffic, events and the quality of results. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { ROOT } from '../scripts/docs/pages.ts'
import { releaseDirectory } from './support/release.ts'
import { header, quick } from './support/report.ts'

/** The fields of `--json` that both versions print. */
interface Report {
  readonly cpuMs: number
  readonly events: number
  readonly selection?: {
    readonly recall: number
    readonly recallSettled: number
    readonly contacts: { readonly mean: number }
    readonly findMs: { readonly p50: number }
  }
  readonly membership?: {
    readonly detectMs: { readonly p50: number | null; readonly p99: number | null }
    readonly falsePositives: number
  }
  readonly sampling: { readonly deadLinkShare: number }
}

type Figures = Readonly<Record<string, number | null | undefined>>

const { values } = parseArgs({
  options: { quick: { type: 'boolean' }, 'no-traffic': { type: 'boolean' }, seed: { type: 'string', default: '1' } },
})
const [churnCount, samplingCount] = quick ? [40, 200] : [1_000, 100_000]

header('Simulations, compared with a release', { seed: values.seed })
const release = releaseDirectory()
execFileSync(process.execPath, ['scripts/bundle.ts'], { cwd: ROOT })
for (const line of [`churn --nodes ${churnCount}`, `sampling --nodes ${samplingCount}`])
  compare(`roost sim run ${line}`, (root) => runCommand(root, line))
if (!values['no-traffic']) compare('During churn, all protocols', measureTraffic)

function runCommand(root: string, line: string): Figures {
  const args = `sim run ${line} --seed ${values.seed} --json`.split(' ')
  const startMs = performance.now()
  const { cpuMs, events, selection, membership, sampling } = readJson<Report>(join(root, 'roost'), args)
  return {
    'whole command (s)': (performance.now() - startMs) / 1_000,
    'CPU time (s)': cpuMs / 1_000,
    'events, including growth': events,
    recall: selection?.recall,
    'recall of settled nodes': selection?.recallSettled,
    'contacts per query': selection?.contacts.mean,
    'query time, median (ms)': selection?.findMs.p50,
    'detection time, median (ms)': membership?.detectMs.p50,
    'detection time, p99 (ms)': membership?.detectMs.p99,
    'false positives': membership?.falsePositives,
    'dead links (share)': sampling.deadLinkShare,
  }
}

/** Repeats the churn run, because the release's report covers only two protocols and does not separate growth. */
function measureTraffic(root: string): Figures {
  const script = join(import.meta.dirname, 'support/churn-traffic.ts')
  return readJson(process.execPath, [script, root, String(churnCount), values.seed])
}

function readJson<Value>(program: string, args: readonly string[]): Value {
  const env = { ...process.env, ROOST_BUILT: '1' }
  return JSON.parse(execFileSync(program, args, { env, encoding: 'utf8', stdio: 'pipe', maxBuffer: Infinity })) as Value
}

function compare(title: string, measure: (root: string) => Figures): void {
  const [before, after] = [measure(release), measure(ROOT)]
  printRow(title, ['release', 'current', 'release/current'])
  for (const [name, old] of Object.entries(before)) {
    const now = after[name]
    if (typeof old !== 'number' || typeof now !== 'number') continue
    printRow(`  ${name}`, [
      Number(old.toPrecision(4)),
      Number(now.toPrecision(4)),
      now === 0 ? '' : (old / now).toFixed(2),
    ])
  }
}

function printRow(name: string, cells: readonly (string | number)[]): void {
  console.log(name.padEnd(40) + cells.map((cell) => String(cell).padStart(17)).join(''))
}
