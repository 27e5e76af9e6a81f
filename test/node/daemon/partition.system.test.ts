import { expect, test } from 'vitest'
import { whyNoNamespaces } from '../../support/namespaces.ts'
import { partition } from '../../support/partition.ts'

const whyNot = whyNoNamespaces()
if (whyNot !== undefined) console.warn(`skipped: ${whyNot}`)

/** `node scripts/partition.ts` runs this scenario with 10 daemons on each side. */
test.skipIf(whyNot !== undefined)(
  'each side of a partition keeps working as far as it can, and they merge when it heals',
  { timeout: 400_000 },
  async () => {
    const { faults, acknowledgedCount, jobsCount } = await partition({ halfCount: 4, cutMs: 60_000 })
    expect(faults).toEqual([])
    expect(acknowledgedCount).toBeGreaterThan(10)
    expect(jobsCount).toBeGreaterThan(4)
  },
)
