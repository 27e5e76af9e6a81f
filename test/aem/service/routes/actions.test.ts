import { hc } from 'hono/client'
import { expect, test } from 'vitest'
import { JOB_ACTIONS, type JobAction } from '../../../../aem/protocol/index.ts'
import { jobRoutes, type JobApp } from '../../../../aem/service/routes/app.ts'

test.each(Object.keys(JOB_ACTIONS) as JobAction[])('the typed client reaches the route of %s', async (action) => {
  const jobs = { perform: async (id: string, { action: name }: { action: JobAction }) => ({ name, id }) }
  const app = jobRoutes({ jobs, observed: (job: object) => job } as never)
  const fetch = (url: string | URL | Request, init?: RequestInit) => app.request(url, init, { caller: { via: 'user' } })
  const response = await hc<JobApp>('http://roost', { fetch }).jobs[':id'][action].$post({ param: { id: 'AB' } })
  const { name, id } = await response.json()
  expect({ name, id }).toEqual({ name: action, id: 'ab' })
})
