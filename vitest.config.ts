import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'

type ProjectOptions = NonNullable<TestProjectInlineConfiguration['test']>

/** Catches a test that hangs. No test asserts how fast something is; that is what bench/ is for. */
const HANG_MS = 300_000

/**
 * Matches an import of a test helper that keeps state in its module, such as a stream of peer ids. In a shared process,
 * a test's inputs would then depend on which files ran before it.
 */
const STATEFUL_HELPER = /\/(manual-env|nodes|column|support)\.ts'/

/**
 * Tests of pure code. They share processes, because loading the modules for each file would take minutes in all. The
 * simulator's engine and scenarios do not, because they tune the garbage collector of their process.
 */
const PURE = globSync(
  [
    'test/{overlay,fuzz,aem/protocol,aem/description,xfs/protocol}/**/*.test.ts',
    'test/sim/{churn,history,metrics,population,queries,workload}/*.test.ts',
  ],
  { cwd: import.meta.dirname },
).filter((file) => !STATEFUL_HELPER.test(readFileSync(join(import.meta.dirname, file), 'utf8')))
const WITH_DAEMONS = '**/*.{smoke,e2e,system,soak}.test.ts'

/** Simulations allocate heavily; a large young generation saves a fifth of their time. */
const CPU_BOUND: ProjectOptions = {
  maxWorkers: '100%',
  execArgv: ['--min-semi-space-size=64', '--max-semi-space-size=64', '--no-parallel-scavenge'],
}

/** Daemon tests mostly wait, so three files fit on two cores. */
const DAEMON_FILES_COUNT = 3

/** The projects run in this order and never overlap, so simulations cannot starve daemons that depend on timing. */
const PROJECTS: readonly ProjectOptions[] = [
  { name: 'pure', include: PURE, exclude: [WITH_DAEMONS], isolate: false, ...CPU_BOUND },
  { name: 'unit', include: ['test/**/*.test.ts'], exclude: [...PURE, WITH_DAEMONS], ...CPU_BOUND },
  { name: 'smoke', include: ['test/**/*.smoke.test.ts'] },
  { name: 'e2e', include: ['test/**/*.e2e.test.ts'], maxWorkers: DAEMON_FILES_COUNT },
  { name: 'system', include: ['test/**/*.system.test.ts'], maxWorkers: DAEMON_FILES_COUNT },
  { name: 'soak', include: ['test/**/*.soak.test.ts'], maxWorkers: DAEMON_FILES_COUNT },
]

export default defineConfig({
  test: {
    reporters: ['default', './test/count-reporter.ts'],
    projects: PROJECTS.map((project, index) => ({
      test: {
        ...project,
        sequence: { groupOrder: index + 1 },
        pool: 'forks',
        setupFiles: ['test/setup.ts'],
        testTimeout: HANG_MS,
        hookTimeout: HANG_MS,
        expect: { poll: { timeout: 30_000 } },
      },
    })),
  },
})
