import { appendFileSync } from 'node:fs'
import type { Reporter, TestModule } from 'vitest/node'
import { recordDurations } from './ci/durations.ts'
import { SEED, sweep } from './support/seed.ts'

declare module 'vitest' {
  interface TaskMeta {
    /** Set by a test that runs another framework's tests, which are counted in its place. */
    innerCounts?: { passed: number; failed: number }
  }
}

/** The quick and sim tiers share files. Vitest reports the other tier's tests as skipped, but they do not count. */
const TIER = process.env['ROOST_TEST_TIER']

/**
 * Ends a run with its ten slowest files, the commands that replay its failures, and the line `N passed, N failed`.
 *
 * With `ROOST_TEST_STRICT` set, a skipped test fails the run, so a missing prerequisite cannot go unnoticed.
 * `ROOST_TEST_COUNTS` names a file to which the counts are appended, so that CI can add up the tiers, and
 * `ROOST_TEST_FAILURES` one that collects the failures, so that CI can repeat them at the end of its long log.
 * `ROOST_TEST_RECORD` updates the durations by which CI plans its run.
 */
export default class CountReporter implements Reporter {
  /** Records failures at once, so that they can be read during a long run. */
  onTestModuleEnd(module: TestModule): void {
    for (const suite of [module, ...module.children.allSuites()]) noteFailure(module.relativeModuleId, suite.errors())
    for (const test of module.children.allTests('failed'))
      noteFailure(`${module.relativeModuleId} > ${test.fullName}`, test.result().errors ?? [])
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    reportDurations(modules)
    const counts = { passed: 0, failed: unhandledErrors.length, skipped: 0 }
    noteFailure('unhandled error', unhandledErrors)
    for (const module of modules) {
      const failedBefore = counts.failed
      for (const test of module.children.allTests()) {
        if (TIER === (test.tags.includes('slow') ? 'quick' : 'sim')) continue
        const { state } = test.result()
        const name = `${module.relativeModuleId} > ${test.fullName}`
        const { innerCounts } = test.meta()
        if (innerCounts) {
          counts.passed += innerCounts.passed
          counts.failed += Math.max(innerCounts.failed, state === 'failed' ? 1 : 0)
        } else if (state === 'passed' || state === 'failed') counts[state]++
        else if (!process.env['ROOST_TEST_STRICT'] || test.meta().isOptional) counts.skipped++
        else {
          counts.failed++
          console.log(`not run: ${name}`)
          noteFailure(name, [{ message: 'skipped' }])
        }
      }
      if (module.state() !== 'failed') continue
      // A file that fails to load, or fails in a hook, may contain no failed test.
      if (counts.failed === failedBefore) counts.failed++
      console.log(`replay: ROOST_SEED=${SEED} npm run ${scriptOf(module)} -- ${module.relativeModuleId}`)
    }
    const { passed, failed, skipped } = counts
    if (failed > 0) process.exitCode = 1
    const countsFile = process.env['ROOST_TEST_COUNTS']
    if (countsFile) appendFileSync(countsFile, `${passed} ${failed} ${skipped}\n`)
    console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`)
  }
}

function reportDurations(modules: readonly TestModule[]): void {
  const measure = (module: TestModule): [string, number] => {
    const { setupDuration, collectDuration, duration } = module.diagnostic()
    return [module.relativeModuleId, Math.ceil((setupDuration + collectDuration + duration) / 100) / 10]
  }
  if (process.env['ROOST_TEST_RECORD'])
    recordDurations(modules.filter((module) => module.state() === 'passed').map(measure))
  if (modules.length < 2) return
  const slowest = modules.map(measure).sort(([, one], [, other]) => other - one)
  console.log('slowest files:')
  for (const [file, seconds] of slowest.slice(0, 10)) console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`)
}

function noteFailure(name: string, errors: readonly unknown[]): void {
  const file = process.env['ROOST_TEST_FAILURES']
  if (!file) return
  for (const { message, stack, diff = '' } of errors as (Partial<Error> & { diff?: string })[])
    appendFileSync(
      file,
      `FAILED ${name}\n${(stack ?? message)?.slice(0, FAILURE_CHARS_MAX)}\n${diff.slice(0, FAILURE_CHARS_MAX)}\n`,
    )
}

const FAILURE_CHARS_MAX = 700

function scriptOf({ project: { name } }: TestModule): string {
  if (TIER === 'sim') return 'test:sim'
  return sweep(/^(e2e|system)/.test(name) ? 'test:daemons' : 'test', 'test:seeds')
}
