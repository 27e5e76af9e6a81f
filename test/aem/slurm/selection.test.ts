import { expect, test } from 'vitest'
import { actOnJobs, selectJobs } from '../../../aem/commands/slurm/job-selection.ts'
import { ACTIVE_STATES, isEndState, parseStates } from '../../../aem/commands/slurm/states.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

const NUMBER = '1000000000'
const idOf = (last: string): string => last.padStart(26, '0')
const job = (id: string, more = {}) => ({
  id,
  owner: 'me',
  state: 'done',
  labels: {},
  units: [],
  submittedAtMs: 1,
  ...more,
})

/** Stands for a daemon whose jobs all have one number, which a real one cannot be made to give them. */
function contextWith(...jobs: { id: string }[]): CommandContext {
  async function fetch(url: string): Promise<Response> {
    if (url.endsWith(`/${NUMBER}`))
      throw new RoostError('ID_AMBIGUOUS', 'several jobs', { data: { ids: jobs.map(({ id }) => id) } })
    return Response.json(jobs.find(({ id }) => url.endsWith(id)) ?? { nodes: [], members: [] })
  }
  return { fetch, sign: async () => ({ signer: 'me' }), output: { progress() {} } } as unknown as CommandContext
}

test("lists the user's newest submission for a shared number, but acts on none", async () => {
  const context = contextWith(
    job(idOf('a')),
    job(`${idOf('b')}_7`, { submittedAtMs: 3 }),
    job(idOf('c'), { submittedAtMs: 2 }),
    job(idOf('d'), { submittedAtMs: 4, owner: 'other' }),
  )
  expect((await selectJobs(context, { ids: [NUMBER] })).rows.map(({ id }) => id)).toEqual([idOf('c')])
  await expect(actOnJobs(context, { ids: [NUMBER] }, async () => {})).rejects.toThrow('several jobs')
})

test('gives a very large group of elements one row', async () => {
  const groups = [
    { state: 'done', count: 999_998, indexes: '3-1000000' },
    { state: 'failed', count: 2, indexes: '1-2' },
  ]
  const { rows } = await selectJobs(contextWith(job(idOf('a'), { array: { groups } })), { ids: [idOf('a')] })
  expect(rows.length).toBe(3)
  expect(await Promise.all(rows.map((row) => row.state()))).toEqual(['FAILED', 'FAILED', 'COMPLETED'])
})

test('a job is completing from its cancellation until it has stopped', async () => {
  const cancelling = { by: 'me', reason: '' }
  const groups = ['cancelled', 'running'].map((state, index) => ({ state, count: 1, indexes: String(index) }))
  const jobs = [
    job(idOf('a'), { state: 'running', interruption: 'frozen', cancelling }),
    job(idOf('b'), { state: 'running', startedAtMs: 1, array: { groups }, cancelling }),
    job(idOf('c'), { state: 'cancelled', cancelling }),
  ]
  const { rows } = await selectJobs(contextWith(...jobs), { ids: jobs.map(({ id }) => id), states: ACTIVE_STATES })
  const shown = await Promise.all(rows.map(async (row) => [row.id, await row.state()]))
  expect(Object.fromEntries(shown)).toEqual({ [idOf('a')]: 'COMPLETING', [`${idOf('b')}_1`]: 'COMPLETING' })
})

test('takes every state code in squeue(1), and looks for ended jobs only if they can match', () => {
  const states = parseStates('BF CA CD CF CG DL F NF OOM PD PR R RD RF RH RQ RS RV SI SE SO ST S TO'.split(' '))
  expect(new Set(states)).toEqual(new Set(parseStates(['all'])))
  expect(states.filter(isEndState)).toEqual(parseStates(['CA', 'CD', 'F', 'NF', 'OOM', 'TO']))
})
