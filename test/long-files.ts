/**
 * Test files that `.ci/run` leaves out unless it is given `--all`. Their tiers' own commands always run them. A file
 * belongs here only if it is slow and cheaper tests or simulations cover its main path.
 */
export const LONG_FILES = [
  // Load, long outages and long operation.
  'test/node/daemon/{flap,partition,sleep,no-master}.system.test.ts',
  'test/node/daemon/{many,many-jobs,suspend,rolling-upgrade,shutdown}.e2e.test.ts',
  'test/node/replica/catch-up.e2e.test.ts',
  'test/year/year.system.test.ts',
  // Discovery and directories on larger grids, and whole networks with proxies and NATs.
  'test/node/daemon/{cells,find,applications}.e2e.test.ts',
  'test/node/daemon/{networks,reach}.system.test.ts',
  // Tools for developers and researchers. The package test runs the demo too.
  'test/node/dev/{demo,dev-grid}.e2e.test.ts',
  'test/sim/sweep/sweep.{e2e,system}.test.ts',
]
