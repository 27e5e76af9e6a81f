import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { NO_OWNERS } from '../support/owners.ts'
import { SEED } from '../support/seed.ts'
import { generateDay } from './day.ts'
import { playDay } from './play.ts'

const NO_TOOLS = ['cc', 'cmake', 'git', 'make', 'python3', 'sqlite3'].some(
  (name) => spawnSync(name, ['--version']).error,
)

test.skipIf(NO_OWNERS || NO_TOOLS)(
  'a working day through roost ends like a local one',
  { timeout: 1_200_000 },
  async () => {
    const { faults, runsCount } = await playDay(generateDay({ seed: SEED, tasksCount: 10, isLong: false }))
    expect(faults.join('\n'), `replay with: node scripts/same-as-local.ts ${SEED} --short`).toBe('')
    expect(runsCount).toBeGreaterThanOrEqual(35)
  },
)
