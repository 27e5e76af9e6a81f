import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { DAEMON_WORKERS_COUNT, LongestFirst } from './test/ci/durations.ts'

type ProjectOptions = NonNullable<TestProjectInlineConfiguration['test']>

const read = (file: string): string => readFileSync(join(import.meta.dirname, file), 'utf8')

/** Catches a test that hangs. No test asserts how fast something is; that is what bench/ is for. */
const HANG_MS = 300_000
/** A tour of all commands can take a quarter of an hour on the half core that each daemon test gets. */
const DAEMON_HANG_MS = 6 * HANG_MS

/** Returns whether a file has tests in the tier that `scripts/test` runs. Other files are not even loaded. */
function isInTier(file: string): boolean {
  const text = read(file)
  const isAllSlow = text.includes('@module-tag slow')
  if (process.env['ROOST_TEST_TIER'] === 'sim') return isAllSlow || /\bSLOW\b.*long-test/.test(text)
  return process.env['ROOST_TEST_TIER'] !== 'quick' || !isAllSlow
}

const FILES = globSync('test/**/*.test.ts', { cwd: import.meta.dirname })
const WITHOUT_DAEMONS = FILES.filter((file) => !/\.(smoke|e2e|system)\.test\.ts$/.test(file) && isInTier(file))

/** The simulator changes V8's settings for the life of a process, so its tests share processes only with each other. */
const SIMULATOR = WITHOUT_DAEMONS.filter((file) => file.startsWith('test/sim/'))

/** Returns whether a test needs Vite's module runner, because it replaces modules or imports JSX. */
const needsVite = (file: string): boolean =>
  file.startsWith('test/clients/web/') || /vi\.(mock|resetModules)\(/.test(read(file))
const TRANSFORMED = WITHOUT_DAEMONS.filter(needsVite)

/** Lets Node.js load the modules. Vite loads them more slowly, and turns every use of an import into a chain of getters. */
const NATIVE: ProjectOptions = {
  experimental: { viteModuleRunner: false, nodeLoader: false },
  setupFiles: ['test/compile-cache.ts', 'test/setup.ts'],
}

const CPU_BOUND: ProjectOptions = {
  maxWorkers: '100%',
  // Loading the modules afresh for each file would take minutes in all.
  isolate: false,
  sequence: { groupOrder: 1 },
  ...NATIVE,
  // Simulations allocate heavily; a large young generation saves a fifth of their time.
  execArgv: ['--min-semi-space-size=64', '--max-semi-space-size=64', '--no-parallel-scavenge'],
}

/** These grids fill both cores. Linux gives each detached daemon a share of its own, so they would starve other tests. */
const LARGE_GRIDS = [
  'test/node/daemon/find.e2e.test.ts',
  'test/node/daemon/cells.e2e.test.ts',
  'test/package.system.test.ts',
  'test/compat/stored-data.system.test.ts',
  // Its emulated PC keeps real time, and misses its deadlines without a core of its own.
  'test/examples/netboot-guest.system.test.ts',
]

function daemonProjects(tier: 'e2e' | 'system', env: Record<string, string> = {}): ProjectOptions[] {
  const files = FILES.filter((file) => file.endsWith(`.${tier}.test.ts`))
  const shared = {
    env,
    maxWorkers: DAEMON_WORKERS_COUNT,
    sequence: { groupOrder: 5 },
    testTimeout: DAEMON_HANG_MS,
    hookTimeout: DAEMON_HANG_MS,
  }
  return [
    { name: tier, include: files.filter((file) => !needsVite(file)), exclude: LARGE_GRIDS, ...shared, ...NATIVE },
    {
      name: `${tier}-alone`,
      include: files.filter((file) => LARGE_GRIDS.includes(file)),
      ...shared,
      ...NATIVE,
      maxWorkers: 1,
      sequence: { groupOrder: 6 },
    },
    { name: `${tier}-transformed`, include: files.filter(needsVite), ...shared },
  ]
}

/** Asking every installed program for its version takes a sixth of a daemon's start. Only system tests need them. */
const NO_SOFTWARE_SCAN = { ROOST_TEST_SOFTWARE: 'sh' }

/** The projects run in this order. The CPU-bound ones never overlap with daemons, which they would starve. */
const PROJECTS: readonly ProjectOptions[] = [
  { name: 'simulator', include: SIMULATOR, exclude: TRANSFORMED, ...CPU_BOUND },
  { name: 'unit', include: WITHOUT_DAEMONS, exclude: [...SIMULATOR, ...TRANSFORMED], ...CPU_BOUND },
  { name: 'transformed', include: TRANSFORMED, maxWorkers: '100%' },
  { name: 'smoke', include: ['test/**/*.smoke.test.ts'] },
  ...daemonProjects('e2e', NO_SOFTWARE_SCAN),
  ...daemonProjects('system'),
]

export default defineConfig({
  test: {
    tags: [{ name: 'slow', description: 'Runs in `npm run test:sim` instead of `npm test`.' }],
    sequence: { sequencer: LongestFirst },
    reporters: ['default', './test/count-reporter.ts'],
    projects: PROJECTS.map((project, index) => ({
      test: {
        setupFiles: ['test/setup.ts'],
        sequence: { groupOrder: index + 1 },
        pool: 'forks',
        testTimeout: HANG_MS,
        hookTimeout: HANG_MS,
        ...project,
        expect: { poll: { timeout: 30_000 } },
      },
    })),
  },
})
