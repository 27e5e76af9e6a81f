import { appendFileSync } from 'node:fs'
import type { Reporter, TestModule } from 'vitest/node'
import { SEED, sweep } from './support/seed.ts'

/**
 * Ends a run with the commands that replay its failures, and the line `N passed, N failed`.
 *
 * With `ROOST_TEST_STRICT` set, a skipped test fails the run, so a missing prerequisite cannot go unnoticed.
 * `ROOST_TEST_COUNTS` names a file to which the counts are appended, so that CI can add up the tiers.
 */
export default class CountReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    const counts = { passed: 0, failed: unhandledErrors.length, skipped: 0 }
    for (const module of modules) {
      const failedBefore = counts.failed
      for (const test of module.children.allTests()) {
        const { state } = test.result()
        if (state === 'passed' || state === 'failed') counts[state]++
        else if (!process.env['ROOST_TEST_STRICT'] || test.meta().isOptional) counts.skipped++
        else {
          counts.failed++
          console.log(`not run: ${module.relativeModuleId} > ${test.fullName}`)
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
    if (countsFile) appendFileSync(countsFile, `${passed} ${failed}\n`)
    console.log(`${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`)
  }
}

function scriptOf({ project: { name } }: TestModule): string {
  return sweep(name === 'e2e' || name === 'system' ? `test:${name}` : 'test', 'test:seeds')
}
