import { expect, test } from 'vitest'
import { isJobNumber, jobNumberOf, readDescription } from '../../../../aem/protocol/index.ts'
import { findByNumber } from '../../../../aem/service/api/job-numbers.ts'

const idOf = (prefix: string): string => prefix.padEnd(26, 'a')
const ARRAY = idOf('k3zzzx')

/** Searches a node that controls `ARRAY` and has a peer with `numbered`. Real ids cannot be made to collide. */
function find(
  id: string,
  { suffix = '', numbered = [] as string[], unreached = [] as object[] } = {},
): Promise<unknown> {
  const view = { id: ARRAY, description: readDescription({ run: 'true', array: '0-9,5000000' }) }
  return findByNumber(jobNumberOf(id), suffix, {
    agent: { views: () => [view], view: () => view },
    logGroups: { ids: () => [] },
    archive: { ids: async () => [] },
    controllers: {
      list: async () => ({ answers: [{ list: { jobs: [], numbered } }], unreached }),
    },
  } as never)
}

test.each([idOf('000000'), idOf('zzzzzz'), `${idOf('zzzzzz')}_9999999`])('%s has a 31-bit number', (id) => {
  expect(isJobNumber(String(jobNumberOf(id)))).toBe(true)
  expect(jobNumberOf(id)).toBeLessThan(2 ** 31)
})

test.each(['', '_0', '_9', '_5000000'])(
  'finds the array or element %j by its own number and by index',
  async (suffix) => {
    expect(await find(ARRAY + suffix)).toBe(ARRAY + suffix)
    expect(await find(ARRAY, { suffix })).toBe(ARRAY + suffix)
  },
)

test('refuses a number that a job on another node has too', async () => {
  await expect(find(ARRAY, { numbered: [idOf('k3zzzxb')] })).rejects.toMatchObject({ code: 'ID_AMBIGUOUS' })
  await expect(find(`${ARRAY}_0`, { numbered: [idOf('k3zzzy')] })).rejects.toMatchObject({ code: 'ID_AMBIGUOUS' })
})

test("does not take a peer's job that has another number, or that may not be the only one", async () => {
  const numbered = [idOf('m')]
  expect(await find(idOf('n'), { numbered })).toBeUndefined()
  await expect(find(idOf('m'), { numbered, unreached: [{ code: 'CALL_TIMEOUT' }] })).rejects.toThrow(
    'could not be searched',
  )
})
