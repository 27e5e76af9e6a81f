import { expect, test } from 'vitest'
import { jobName } from '../../../aem/client/index.ts'
import { plainRoutes } from '../../../aem/commands/v1/index.ts'
import { withLastJob } from '../../../aem/commands/v1/last-job.ts'
import type { JobList } from '../../../aem/index.ts'
import { RoostError } from '../../../overlay/index.ts'

/** Newest first: one job of the caller's, then more of another member's than a list holds, then many of the caller's. */
const JOBS = ['me', ...Array(1_100).fill('other'), ...Array(1_200).fill('me')].map((owner, at) => ({
  id: String(at),
  owner,
  submittedAtMs: 10_000 - at,
}))

async function fetch(input: string): Promise<Response> {
  const query = new URL(input, 'http://roost').searchParams
  const limit = Number(query.get('limit') ?? 1_000)
  const matching = JOBS.filter(({ owner }) => owner === (query.get('user') ?? owner))
  return Response.json({ jobs: matching.slice(0, limit), unreached: [], isWhole: matching.length <= limit })
}

async function list(query: string, sign = async () => ({ signer: 'me' })): Promise<JobList> {
  const client = { fetch, sign, signal: new AbortController().signal }
  return (await (await plainRoutes().app.request(`/jobs${query}`, {}, { client })).json()) as JobList
}

test("other members' jobs do not push the caller's out of the list", async () => {
  const jobs = JOBS.filter(({ owner }, at) => at < 1_000 || owner === 'me')
  expect(await list('')).toEqual({ jobs, unreached: [], isWhole: false })
})

test('a `limit` or `user` is kept to, and a caller who is not logged in gets the newest jobs', async () => {
  expect((await list('?limit=1000')).jobs).toEqual(JOBS.slice(0, 1_000))
  expect((await list('?user=other')).jobs).toEqual(JOBS.slice(1, 1_001))
  const refuse = (): Promise<never> => Promise.reject(new RoostError('NOT_MEMBER', 'no member is logged in'))
  expect((await list('', refuse)).jobs).toEqual(JOBS.slice(0, 1_000))
})

test("`@last` is the caller's newest job from this machine", async () => {
  const jobs = [
    { id: 'elsewhere', controller: 'far' },
    { id: 'child', controller: 'here', parent: 'own' },
    { id: 'own', controller: 'here' },
    { id: 'older', controller: 'here' },
  ]
  const client = {
    fetch: async () => Response.json({ jobs }),
    sign: async () => ({ signer: 'me' }),
    node: async () => 'here',
  }
  expect(jobName(await withLastJob(client as never), '@last_7')).toBe('own_7')
})
