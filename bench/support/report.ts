import { execFileSync } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem } from 'node:os'

/** Shared benchmark output: a title, the parameters and the machine, then result rows with ratios to a baseline. */

/** Whether to do a short run. CI uses this to check that the benchmarks still work. */
export const quick = process.argv.includes('--quick')

export function header(question: string, parameters: Readonly<Record<string, string | number>>): void {
  console.log(question)
  console.log(line({ ...parameters, quick: String(quick) }))
  const memoryGib = Math.round(totalmem() / 2 ** 30)
  console.log(
    line({
      node: process.version,
      cpus: availableParallelism(),
      model: cpus()[0]?.model.trim() ?? 'unknown',
      memoryGib,
      commit: commit(),
    }),
  )
  const before = processorTicks()
  process.once('exit', () => {
    const after = processorTicks()
    const share = (after.stolen - before.stolen) / (after.all - before.all)
    if (share >= STEAL_WARNING_SHARE) console.log(`  CPU steal time during the run: ${(100 * share).toFixed(0)}%`)
  })
}

/** Steal time at which to warn. Above it, latency-bound rates such as sequential commits mostly reflect the host. */
const STEAL_WARNING_SHARE = 0.02

/** Returns CPU ticks since boot. `stolen` is the time that the hypervisor gave to other machines (proc(5)). */
function processorTicks(): { readonly all: number; readonly stolen: number } {
  const text = existsSync('/proc/stat') ? readFileSync('/proc/stat', 'utf8') : ''
  const ticks = text.split(/\s+/, 9).slice(1).map(Number)
  return { all: ticks.reduce((sum, count) => sum + count, 0), stolen: ticks[7] ?? 0 }
}

/** Prints a result row: median, p95, p99 (given at least 100 samples) and the ratio to the baseline, if any. */
export function row(name: string, samples: readonly number[], unit: string, baselineMedian?: number): void {
  const { median, p95, p99 } = summary(samples)
  // bench/page.ts collects the results in this file.
  const file = process.env['ROOST_BENCH_RESULTS']
  if (file)
    appendFileSync(file, `${JSON.stringify({ name, median, unit, baseline: baselineMedian, count: samples.length })}\n`)
  const tail = samples.length < 100 ? '' : `  p99 ${format(p99).padStart(9)} ${unit}`
  const ratio = baselineMedian === undefined ? '' : `  ratio ${format(median / baselineMedian)}`
  console.log(
    `  ${name.padEnd(44)} median ${format(median).padStart(9)} ${unit}  p95 ${format(p95).padStart(9)} ${unit}${tail}${ratio}`,
  )
}

export interface Summary {
  readonly median: number
  readonly p95: number
  readonly p99: number
}

/** Returns the median, p95 and p99 by nearest rank. `samples` must not be empty. */
export function summary(samples: readonly number[]): Summary {
  const sorted = [...samples].sort((a, b) => a - b)
  const at = (share: number): number =>
    sorted[Math.min(sorted.length - 1, Math.max(0, Math.ceil(share * sorted.length) - 1))]!
  return { median: at(0.5), p95: at(0.95), p99: at(0.99) }
}

/** Runs an action and returns its duration in milliseconds. */
export async function timeMs(action: () => unknown): Promise<number> {
  const startMs = performance.now()
  await action()
  return performance.now() - startMs
}

function format(value: number): string {
  if (value >= 1000) return value.toFixed(0)
  return value >= 10 ? value.toFixed(1) : value.toFixed(3)
}

function line(fields: Readonly<Record<string, string | number>>): string {
  return `  ${Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')}`
}

/** Returns the short hash of the checked-out commit, or `unknown`. */
export function commit(): string {
  try {
    return execFileSync('git', ['rev-parse', '--short', 'HEAD'], {
      cwd: import.meta.dirname,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim()
  } catch {
    return 'unknown'
  }
}
