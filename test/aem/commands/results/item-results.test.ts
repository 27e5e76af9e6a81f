import { expect, test } from 'vitest'
import { arrangeByItem } from '../../../../aem/commands/results/item-results.ts'
import { recordRerun } from '../../../../aem/commands/runs.ts'
import type { ResultPlan } from '../../../../aem/service/index.ts'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { folderWith } from '../../data/folders/fixture.ts'

const [FIRST, RERUN] = ['a'.repeat(26), 'b'.repeat(26)]
const NOTHING = { entries: [], failures: [], unmatched: [] }

/** Returns the context of a machine that knows an array and its partial rerun. Requests that match `failing` fail. */
function contextWith(failing: RegExp): CommandContext {
  const units = [{ unitId: `${FIRST}_1.0.1`, index: 0, element: 1, node: 'node' }]
  const context = {
    stateDir: folderWith({}),
    output: { progress() {} },
    node: async () => 'node',
    sign: () => Promise.reject(new RoostError('NOT_MEMBER', 'nobody is logged in')),
    async fetch(url: string) {
      if (failing.test(url)) throw new RoostError('RESULTS_UNAVAILABLE', 'its machine is off')
      const id = url.includes(FIRST) ? FIRST : RERUN
      return Response.json({ id, labels: {}, isArray: true, outputs: [], units })
    },
  } as unknown as CommandContext
  recordRerun(context, RERUN, { id: FIRST, isPartial: true })
  return context
}

test.each([/a\/results$/, /\/list$/])('another run of the array is reported if %s fails', async (failing) => {
  const plan = { id: RERUN, isArray: true } as ResultPlan
  const expected = { code: 'RESULTS_UNAVAILABLE', message: expect.stringContaining('run aaaaaaaaaa cannot be listed') }
  await expect(arrangeByItem(contextWith(failing), plan, NOTHING, {})).rejects.toMatchObject(expected)
  const errors: RoostError[] = []
  await arrangeByItem(contextWith(failing), plan, NOTHING, { onUnlisted: (error) => errors.push(error) })
  expect(errors).toMatchObject([expected])
})
