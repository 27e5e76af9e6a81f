import { expect, test } from 'vitest'
import { oneCellGrid } from '../../../support/whole-grid.ts'
import { readDescription, type JobView } from '../../../../aem/protocol/index.ts'
import { JobResolver } from '../../../../aem/service/api/job-resolver.ts'
import { JobApi } from '../../../../aem/service/api/jobs.ts'
import { jobListQuerySchema } from '../../../../aem/service/http/schemas/index.ts'
import { ControllerClient } from '../../../../aem/service/peers/controller-client.ts'
import { RemoteJobs } from '../../../../aem/service/peers/remote-jobs.ts'
import { peerIds } from '../../../overlay/descriptor/manual-env.ts'
import { USER } from '../grid.ts'

const description = readDescription({ run: 'true' })
const IDS = peerIds(100)
const idOf = (prefix: string): string => prefix.padEnd(26, '0')

/** Enough job ids to overflow one listing. */
const MANY_IDS = Array.from({ length: 1_000 }, (_, index) => `z${index}z`)

const SUCCESSOR = 'successor'

interface Other {
  /** Id prefixes of the node's jobs, oldest first. If absent, the node does not answer. */
  readonly jobs?: readonly string[]
  /** Id prefixes of the jobs that the node replicates and that currently have no controller. */
  readonly kept?: readonly string[]
  /** Whether the node is faulty, and ignores the prefix filter. */
  readonly ignoresPrefix?: boolean
}

function among(...others: readonly Other[]): ControllerClient {
  const ids = IDS.slice(0, others.length)
  const peerFetch = (controller: string) => async (url: string) => {
    const { jobs, kept = [], ignoresPrefix } = others[ids.indexOf(controller)]!
    const job = { owner: USER, controller, description, state: 'done', reason: '', units: [] }
    const views = jobs!.map((id, submittedAtMs) => ({ ...job, id: idOf(id), submittedAtMs }) as unknown as JobView)
    const query = jobListQuerySchema.parse(Object.fromEntries(new URL(url).searchParams))
    const logGroups = {
      waitForTakeover: async () => {},
      statuses: () => [],
      ids: (prefix: string) => kept.map(idOf).filter((id) => id.startsWith(prefix)),
    }
    const archive = { ids: async () => [] }
    const agent = { views: () => views, results: { statusOf: () => undefined } }
    const dependencies = { agent, logGroups, archive, controllers } as never
    const there = new JobApi(dependencies, new JobResolver(dependencies))
    const asking = { caller: { via: 'peer' } } as never
    return Response.json(await there.list(ignoresPrefix ? { all: query.all } : query, asking))
  }
  const nodes = { get: () => undefined, list: () => ids.map((id) => ({ id, state: 'alive' })) }
  const directory = { findControllers: async () => ids.slice(-1) }
  const controllers = new ControllerClient(
    { self: 'self', nodes, grid: oneCellGrid(nodes.list), peerFetch, directory, trust: { user: USER } } as never,
    async () => SUCCESSOR,
  )
  return controllers
}

test('a prefix finds a remote job however many newer jobs exist', async () => {
  const found = await among({ jobs: ['ac'] }, { jobs: ['ab', ...MANY_IDS] }).resolve('ab')
  expect(found).toEqual({ id: idOf('ab'), controller: IDS[1] })
})

test('a prefix finds a job among more nodes than are asked at a time', async () => {
  const others = Array.from({ length: 80 }, () => ({ jobs: [] }))
  expect(await among(...others, { jobs: ['ab'] }, { jobs: [] }).resolve('ab')).toMatchObject({ id: idOf('ab') })
})

test('a long prefix finds a job that has no provider record, and reports the nodes that it missed', async () => {
  const prefix = idOf('ab').slice(0, 10)
  expect(await among({}, { jobs: ['ab'], ignoresPrefix: true }).resolve(prefix)).toEqual({
    id: idOf('ab'),
    controller: IDS[1],
  })
  expect(await among({ jobs: [], kept: ['ab'] }).resolve(prefix)).toMatchObject({ controller: SUCCESSOR })
  await expect(among({}, { jobs: ['b'] }).resolve(prefix)).rejects.toMatchObject({ data: { unsearchedCount: 1 } })
})

test('a prefix finds a job during a takeover', async () => {
  const replica = { jobs: [], kept: ['ab', 'b'] }
  expect(await among({}, replica, replica).resolve('a')).toEqual({ id: idOf('ab'), controller: SUCCESSOR })
})

test('a prefix prefers a job with a controller to one that is only replicated', async () => {
  const found = await among({ jobs: [], kept: ['ac'] }, { jobs: ['ab'] }).resolve('a', [idOf('ad')])
  expect(found).toEqual({ id: idOf('ab'), controller: IDS[1] })
})

test.each([
  [
    'two replicated jobs',
    [
      { jobs: [], kept: ['ab'] },
      { jobs: [], kept: ['ac'] },
    ],
  ],
  ['two jobs on one node', [{ jobs: ['ab', ...MANY_IDS, 'ac'] }]],
  ['jobs on two nodes', [{ jobs: ['ab'] }, { jobs: ['ac'] }]],
])('a prefix that matches %s is ambiguous', async (_name, others) => {
  const refusal = { code: 'ID_AMBIGUOUS', data: { ids: expect.arrayContaining([idOf('ab'), idOf('ac')]) } }
  await expect(among(...others).resolve('a')).rejects.toMatchObject(refusal)
})

test('JOB_NOT_FOUND is returned only if every node was searched', async () => {
  await expect(among({ jobs: ['b', ...MANY_IDS] }).resolve('a')).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' })
  for (const other of [{}, { jobs: ['ab', ...MANY_IDS], ignoresPrefix: true }])
    await expect(among({ jobs: ['b'] }, other).resolve('a')).rejects.toMatchObject({
      code: 'PEER_UNREACHABLE',
      data: { unsearchedCount: 1 },
    })
})

test('a remote log is read in pages, and the read ends although the log keeps growing', async () => {
  let [length, readsCount] = [30_000, 0]
  const peerFetch = () => async (url: string) => {
    const from = Number(new URL(url).searchParams.get('from'))
    const event = { type: 'queued', reason: 'x'.repeat(120), atMs: 0 }
    const lineOf = (_: unknown, at: number): string => `${JSON.stringify({ ...event, number: from + at })}\n`
    if (++readsCount < 10) length++
    return new Response(Array.from({ length: length - from + 1 }, lineOf).join(''))
  }
  const host = { self: 'self', nodes: { get: () => undefined }, peerFetch, directory: {} }
  const controllers = new ControllerClient(host as never, async () => SUCCESSOR)
  const jobs = new RemoteJobs({ agent: { answersFor: async () => false }, controllers } as never)
  let count = 0
  for await (const { number } of jobs.log(idOf('a'), 1, new AbortController().signal)) if (number !== ++count) break
  expect([count, readsCount]).toEqual([30_002, 2])
})
