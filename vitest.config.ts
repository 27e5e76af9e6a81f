import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'

/** Catches a test that hangs. No test asserts how fast something is; that is what bench/ is for. */
const HANG_MS = 300_000

/**
 * The tiers, in the order in which they run. They never overlap, so simulations cannot starve daemons that depend on
 * timing. Daemon tests mostly wait, so more of them fit on two cores.
 */
const TIERS = [
  { name: 'unit', include: ['test/**/*.test.ts'], exclude: ['**/*.{smoke,e2e,system}.test.ts'], maxWorkers: '100%' },
  { name: 'smoke', include: ['test/**/*.smoke.test.ts'], maxWorkers: 1 },
  { name: 'e2e', include: ['test/**/*.e2e.test.ts'], maxWorkers: 3 },
  { name: 'system', include: ['test/**/*.system.test.ts'], maxWorkers: 3 },
]

export default defineConfig({
  test: {
    reporters: ['default', './test/count-reporter.ts'],
    projects: TIERS.map((tier, index): TestProjectInlineConfiguration => ({
      test: {
        ...tier,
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
