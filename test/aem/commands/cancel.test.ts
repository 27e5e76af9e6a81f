import { expect, test } from 'vitest'
import { cancel } from '../../../aem/commands/control/cancel.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'

/** Cancels jobs with these states by name, and returns the order in which the daemon got the requests. */
async function cancelAll(states: string[], refused?: number) {
  const jobs = states.map((state, index) => ({ id: String(index).padStart(26, '0'), state }))
  const seen = { requests: [] as number[], lookups: 0, lines: 0, atOnce: 0, document: undefined as unknown }
  let pending = 0
  const context = {
    sign: async () => ({}),
    output: { line: () => seen.lines++, document: (document: unknown) => (seen.document = document) },
    async fetch(url: string, init?: RequestInit) {
      if (url.includes('/jobs?')) return Response.json({ jobs: jobs.filter(({ state }) => state !== 'done') })
      const index = Number(url.split('/')[5])
      if (init?.method === 'POST') seen.requests.push(index)
      else seen.lookups++
      seen.atOnce = Math.max(seen.atOnce, ++pending)
      await new Promise(setImmediate)
      pending--
      if (init?.method === 'POST' && index === refused) throw new RoostError('DENIED', 'refused')
      return Response.json(jobs[index])
    },
  } as unknown as CommandContext
  const names = jobs.map(({ id }) => id)
  const error = await cancel(context, names, {}).catch((thrown: unknown) => thrown)
  return { ...seen, jobs, error }
}

test('cancels waiting jobs before the running ones whose cores they would take', async () => {
  const { requests, document, jobs } = await cancelAll(['running', 'queued', 'staging-in', 'held'])
  expect(requests).toEqual([1, 3, 0, 2])
  expect(document).toEqual({ jobs })
})

test('cancels a long queue with several requests in flight', async () => {
  const { requests, atOnce } = await cancelAll(['running', ...Array<string>(200).fill('queued')])
  expect([requests.length, requests.at(-1), atOnce]).toEqual([201, 0, 32])
})

test('looks up jobs a few at a time', async () => {
  expect(await cancelAll(Array<string>(100).fill('queued'))).toMatchObject({ lookups: 100, atOnce: 32 })
})

test('finds a long queue in one list, and looks up only the jobs that it lacks', async () => {
  const { lookups, document, jobs } = await cancelAll(['queued', 'done', ...Array<string>(300).fill('queued')])
  expect(lookups).toBe(1)
  expect(document).toEqual({ jobs })
})

test('reports every job that was cancelled before a failure, and then stops', async () => {
  const { requests, lines, error } = await cancelAll(Array<string>(200).fill('queued'), 40)
  expect(error).toMatchObject({ code: 'DENIED' })
  expect(requests.length).toBeLessThan(100)
  expect(lines).toBe(requests.length - 1)
})
