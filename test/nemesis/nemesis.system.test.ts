import { expect, onTestFinished, test } from 'vitest'
import { canMount } from '../support/mount.ts'
import { whyNoNamespaces } from '../support/namespaces.ts'
import { SEED } from '../support/seed.ts'
import { Nemesis } from './nemesis.ts'
import { drawShortPlan } from './plan.ts'

const PLANTED = [
  'appends/lost-write',
  'edits/wrong-content',
  'files/lost-file',
  'files/stale-file',
  'jobs/lost-result',
  'jobs/ran-twice',
  'jobs/wrong-end',
  'objects/forked-read',
  'objects/lost-write',
  'objects/stale-object',
  'permissions/leak',
  'publishing/torn-file',
  'quotas/over-quota',
  'rewrites/torn-file',
  'runs/truncated-output',
  's3/lost-file',
  'sqlite/lost-write',
  'states/false-state',
]

test.skipIf(!canMount() || whyNoNamespaces())('faults lose no work, and planted damage is found', async () => {
  const replay = `ROOST_SEED=${SEED} npm run test:system -- test/nemesis`
  const nemesis = new Nemesis({ plan: drawShortPlan(SEED), replay })
  onTestFinished(() => nemesis.end())
  const violations = await nemesis.run()
  expect(violations.length, nemesis.report(violations)).toBe(0)

  const found = new Set((await nemesis.plant()).map(({ kind }) => kind))
  expect(PLANTED.filter((kind) => !found.has(kind))).toEqual([])
})
