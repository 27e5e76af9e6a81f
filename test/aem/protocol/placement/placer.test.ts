import { describe, expect, test, vi } from 'vitest'
import { PLAIN_CONTROLLER, UNRESTRICTED_GRID } from '../../../../sim/jobs/stand-ins.ts'
import { shortageOf } from '../../../../aem/protocol/placement/node-query.ts'
import {
  evaluate,
  isTrue,
  parseExpression,
  RoostError,
  scopeOf,
  seededRng,
  type PeerId,
} from '../../../../overlay/index.ts'
import { CANDIDATE_TTL_MS } from '../../../../aem/protocol/base/timing.ts'
import type { JobEvent, JobInputs, JobReply, JobRequest } from '../../../../aem/protocol/index.ts'
import { ControlledJob } from '../../../../aem/protocol/log/controlled-job.ts'
import { whereOf } from '../../../../aem/protocol/placement/node-query.ts'
import { Placer } from '../../../../aem/protocol/placement/placer.ts'
import { readDescription } from '../../../../aem/protocol/jobspec/read-description.ts'
import { JobGrid } from '../job-grid.ts'

const nodeOf = (letter: string): PeerId => `12D3KooWJ2sZ9LSRm3Hnknode${letter.repeat(27)}`
const [A, B, C, SELF] = ['a', 'b', 'c', 'd'].map(nodeOf) as [PeerId, PeerId, PeerId, PeerId]

type Answer = (request: JobRequest) => JobReply

const willing: Answer = ({ type }) => ({ type: type === 'hold' ? 'held' : type === 'confirm' ? 'confirmed' : 'noted' })
const full: Answer = () => ({ type: 'refused', reason: '1 cores requested, 0 free' })
const rejecting: Answer = (request) => {
  if (request.type === 'confirm') throw new RoostError('CREDENTIAL_EXPIRED', 'the certificate is past its time')
  return willing(request)
}

/** Creates a job of `count` units and a placer whose nodes give scripted replies. */
function scene(
  count: number,
  nodes: Readonly<Record<PeerId, Answer>>,
  { description = {}, findInputs }: { readonly description?: object; readonly findInputs?: JobInputs['find'] } = {},
) {
  const asked: string[] = []
  const log: JobEvent[] = []
  const excepted: number[] = []
  const runtime = { self: SELF, nowMs: 0, wallMs: 0, rng: seededRng(3), crypto: undefined as never }
  const sleep = async (): Promise<void> => undefined
  const loans = [{ volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }]
  const described = { run: 'true', nodes: count, ...description }
  const body = { controller: SELF, description: described, inputs: [], loans } as never
  const first: JobEvent = {
    type: 'submitted',
    number: 1,
    atMs: 0,
    jobId: '0123456789abcdefghjkmnpqrs',
    owner: SELF,
    controller: SELF,
    body,
    statement: { body },
  }
  const store = { append: async (_id: string, events: readonly JobEvent[]) => void log.push(...events) }
  const newJob = () => new ControlledJob([first], { store: store as never, runtime, sleep, onEvent: () => undefined })
  const placer = new Placer(
    {
      runtime,
      sleep,
      nameOf: (node) => node,
      onError: () => undefined,
      ask: async (to, request) => {
        asked.push(`${request.type} ${to.at(-1)}`)
        return nodes[to]!(request)
      },
    },
    {
      ...UNRESTRICTED_GRID,
      ...PLAIN_CONTROLLER,
      blocklist: { avoided: () => new Map() },
      inputs: findInputs && { find: findInputs, bring: async () => {}, recall: async () => ({ state: 'none' }) },
      reservationOf: () => Promise.reject(new Error('none is asked for')),
      nodes: {
        get: () => ({ state: 'alive' }),
        watch: () => () => undefined,
        find: async (query, { except = new Set() }) => {
          excepted.push(except.size)
          const found = Object.keys(nodes).filter((id) => !except.has(id))
          return {
            candidates: found.slice(0, query.count).map((id) => ({ id, attributes: {}, rank: 0 })),
            rejections: [{ id: SELF, reason: 'silent' }],
          }
        },
      },
    },
    { origin: SELF, epoch: 1 },
  )
  return { job: newJob(), newJob, runtime, placer, asked, log, excepted, store }
}

describe('jobs with the same requirements', () => {
  test('share cached search results, and concurrent ones try different nodes', async () => {
    const { newJob, runtime, placer, asked, excepted: searches } = scene(1, { [A]: willing, [B]: willing })
    const placeTwo = () => Promise.all([placer.attempt(newJob()), placer.attempt(newJob())])
    await placer.attempt(newJob())
    await placeTwo()
    expect(asked).toEqual(['confirm a', 'confirm a', 'confirm b'])
    expect(searches).toHaveLength(1)
    runtime.nowMs += CANDIDATE_TTL_MS / 2
    await placeTwo()
    expect(searches).toHaveLength(2)
    runtime.nowMs += CANDIDATE_TTL_MS
    await placeTwo()
    expect(searches).toHaveLength(4)
  })

  test('share an empty search result and the search for nodes to queue on', async () => {
    const nodes = {}
    const { newJob, placer, excepted: searches } = scene(1, nodes)
    const [one, other, waiting] = [newJob(), newJob(), newJob()]
    const reason = await placer.attempt(one)
    expect(await placer.attempt(other)).toBe(reason)
    expect(searches).toHaveLength(1)
    Object.assign(nodes, { [A]: (): JobReply => ({ type: 'waiting', isNew: true }) })
    expect([await placer.queue(one, 1_000), await placer.queue(other, 1_000)]).toEqual([true, true])
    expect(searches).toHaveLength(2)
    await waiting.append(() => ({ type: 'queued', reason: reason! }))
    Object.assign(nodes, { [A]: willing })
    expect(await placer.attempt(waiting)).toBeUndefined()
  })

  test('search again immediately if the cached nodes are full', async () => {
    const nodes = { [A]: willing }
    const { job, newJob, placer } = scene(1, nodes)
    await placer.attempt(newJob())
    Object.assign(nodes, { [A]: full, [B]: willing })
    expect(await placer.attempt(job)).toBeUndefined()
    expect(job.view.units[0]!.node).toBe(B)
  })

  test.each([{ where: 'Load < 1' }, { rank: 'FreeCores' }])('do not share searches with %o', async (description) => {
    const { newJob, placer, excepted: searches } = scene(1, { [A]: willing }, { description })
    await placer.attempt(newJob())
    await placer.attempt(newJob())
    expect(searches).toHaveLength(2)
  })
})

describe('a placement attempt', () => {
  test('holds nodes, logs the match, confirms and logs the placement', async () => {
    const { job, placer, asked, log } = scene(2, { [A]: willing, [B]: willing })
    expect(await placer.attempt(job)).toBeUndefined()
    expect(asked.toSorted()).toEqual(['confirm a', 'confirm b', 'hold a', 'hold b'])
    expect(log.map((event) => event.type)).toEqual(['matched', 'placed'])
  })

  test('reports how many nodes are missing and why', async () => {
    const { job, placer, log } = scene(3, { [A]: willing, [B]: willing })
    expect(await placer.attempt(job)).toBe('3 nodes requested, 2 available; 1 did not answer')
    expect(log).toEqual([])
  })

  test.each([
    ['paused by its owner', '2 paused by its owner'],
    ['paused outside its hours', '2 paused outside its hours'],
    ['new disks', '2 not accepting jobs (new disks)'],
  ])('does not call a node full if it advertises: %s', (Maintenance, expected) => {
    const rejections = [A, B, SELF].map((id) => ({ id, reason: 'dynamic' as const }))
    const counts = { takenCount: 0, unwillingCount: 0, badCount: 0 }
    const get = (id: PeerId) => ({ state: 'alive' as const, attributes: id === SELF ? {} : { Maintenance } })
    expect(shortageOf(1, { candidates: [], rejections }, counts, { get })).toBe(
      `1 node requested, 0 available; 1 without enough free resources; ${expected}`,
    )
  })

  test('replaces a node that is full', async () => {
    const { job, placer } = scene(2, { [A]: full, [B]: willing, [C]: willing })
    await placer.attempt(job)
    expect(job.view.placement).toBe('placed')
    expect(job.view.units.map((unit) => unit.node).toSorted()).toEqual([B, C])
  })

  test('releases all holds and logs nothing if the whole gang does not fit', async () => {
    const { job, placer, asked, log } = scene(2, { [A]: willing, [B]: full })
    expect(await placer.attempt(job)).toContain('1 cores requested, 0 free')
    expect(log).toEqual([])
    expect(asked).toContain('stop a')
  })

  test('is abandoned if a node does not confirm, and the next attempt excludes that node', async () => {
    const { job, placer, asked, log, excepted } = scene(2, { [A]: rejecting, [B]: willing, [C]: willing })
    await placer.attempt(job)
    expect(log.map((event) => event.type)).toEqual(['matched', 'queued'])
    expect(job.view.reason).toContain('CREDENTIAL_EXPIRED')
    expect(asked).toContain('stop b')
    await placer.attempt(job)
    expect(excepted).toEqual([0, 1])
    expect(job.view).toMatchObject({ placement: 'placed', attempt: 2 })
  })

  test('for a single unit tries each node once and logs the one that accepts', async () => {
    const { job, placer, asked, log, excepted } = scene(1, { [A]: full, [B]: rejecting, [C]: willing })
    expect(await placer.attempt(job)).toBeUndefined()
    expect(asked).toEqual(['confirm a', 'confirm b', 'stop b', 'confirm c'])
    expect(log).toMatchObject([{ type: 'matched', attempt: 1, nodes: [C] }, { type: 'placed' }])
    expect(excepted).toEqual([0])
  })

  test('skips attempt numbers that the node has already used', async () => {
    const isOver = new Set(['1', '2'])
    const { job, placer, log } = scene(1, {
      [A]: (request) =>
        request.type === 'confirm' && isOver.has(String(request.attempt))
          ? { type: 'given-up', reason: 'the unit has ended' }
          : willing(request),
    })
    expect(await placer.attempt(job)).toContain('the unit has ended')
    expect(await placer.attempt(job)).toContain('the unit has ended')
    expect(log).toEqual([])
    expect(await placer.attempt(job)).toBeUndefined()
    expect(job.view).toMatchObject({ placement: 'placed', attempt: 3 })
  })

  test('for a single unit keeps its node if the outcome of the log write is uncertain', async () => {
    const { job, placer, asked, store } = scene(1, { [A]: willing })
    vi.spyOn(store, 'append').mockRejectedValueOnce(new RoostError('STORE_FAILED', 'written but not acknowledged'))
    await placer.attempt(job)
    expect(asked).toEqual(['confirm a'])
    expect(job.view).toMatchObject({ placement: 'placed', attempt: 1 })
  })

  test('uses a new number after stopping a unit that may have been confirmed', async () => {
    let isSilent = true
    const { job, placer } = scene(1, {
      [A]: (request) => {
        if (isSilent) throw new RoostError('CALL_TIMEOUT', 'no answer')
        return willing(request)
      },
    })
    await placer.attempt(job)
    isSilent = false
    await placer.attempt(job)
    expect(job.view).toMatchObject({ placement: 'placed', attempt: 2 })
  })

  test('releases holds with a message that cannot stop a later placement', async () => {
    const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 1 })
    await grid.sim.run(100)
    const [origin, other] = grid.ids as [PeerId, PeerId]
    const id = grid.submit(origin, { run: 'exit 0 in 5000', nodes: 2 })
    await grid.sim.run(1_000)
    const { unitId } = grid.view(id)!.units.find(({ node }) => node === other)!
    const late: JobRequest[] = []
    const { job, placer } = scene(2, { [A]: (request) => (late.push(request), willing(request)), [B]: full })
    await placer.attempt(job)
    const stop = late.find((request) => request.type === 'stop')!
    grid.sim.act(0, () => void grid.services.get(other)!.answer(origin, { ...stop, unitId: unitId! }))
    await grid.sim.run(10_000)
    expect(grid.view(id)).toMatchObject({ state: 'done' })
  })

  test('neither starts nor completes for a cancelled job', async () => {
    const cancelling = { type: 'cancelling', by: SELF, reason: 'not needed' } as const
    const before = scene(1, { [A]: willing })
    await before.job.append(() => cancelling)
    await before.placer.attempt(before.job)
    expect(before.log.map((event) => event.type)).toEqual(['cancelling'])

    for (const [unitsCount, types] of [
      [1, ['cancelling']],
      [2, ['matched', 'cancelling', 'ended']],
    ] as const) {
      const during = scene(unitsCount, {
        [A]: (request) => {
          if (request.type === 'confirm') void during.job.append(() => cancelling)
          return willing(request)
        },
        [B]: willing,
      })
      await during.placer.attempt(during.job)
      expect(during.log.map((event) => event.type)).toEqual(types)
      expect(during.asked).toContain('stop a')
    }
  })
})

describe('a job with input in a volume', () => {
  const nodes = { [A]: willing, [B]: willing, [C]: willing }
  const stage = { from: { data: 'home:/data' } }

  test.each([
    ['prefers the nodes that store more of the input', {}, [C, B]],
    ['lets the rank expression weight locality', { rank: 'InputBytes == 0 ? 3 : -InputBytes' }, [A, B]],
  ])('%s', async (_name, fields, chosen) => {
    const known = new Map([
      [B, 5],
      [C, 9],
    ])
    const { job, placer } = scene(2, nodes, { description: { stage, ...fields }, findInputs: async () => known })
    await placer.attempt(job)
    expect(job.view.units.map(({ node }) => node)).toEqual(chosen)
  })

  test.each([
    ['fails', () => Promise.reject(new RoostError('VOLUME_NOT_FOUND', 'no volume home was found'))],
    ['does not answer', () => new Promise<never>(() => {})],
  ])('is placed normally if the locality lookup %s', async (_name, findInputs) => {
    const { job, placer } = scene(2, nodes, { description: { stage }, findInputs })
    await placer.attempt(job)
    expect(job.view.placement).toBe('placed')
  })
})

test('resource requirements are appended to `where`, even after a trailing comment', () => {
  const description = readDescription({ run: 'true', where: 'Cores > 1 // big ones', cores: 2, memory: '1KiB' })
  expect(whereOf(description)).toContain('(Cores > 1 // big ones\n) && FreeCores >= 2 && FreeMemory >= 1024')
  expect(() => parseExpression(whereOf(description))).not.toThrow()
})

test('isolated units match only nodes that support isolation', () => {
  const description = readDescription({ run: 'a', where: 'Cores > 1 // big ones', isolate: true })
  expect(whereOf(description)).toContain('((Cores > 1 // big ones\n) && Isolation == true\n) && FreeCores >= 1')
  expect(() => parseExpression(whereOf(description))).not.toThrow()
})

test.each([
  [{ container: 'debian-12' }, { Containers: true, Images: ['alpine', 'debian-12'] }, true],
  [{ container: 'debian-12' }, { Containers: true, Images: ['Debian-12'] }, false],
  [{ container: 'debian-12' }, { Containers: true }, false],
  [{ container: 'a.tar', stage: { in: ['a.tar'] } }, { Containers: true }, true],
  [{ container: 'a.tar', stage: { in: ['a.tar'] } }, { Isolation: true }, false],
])('a unit with %j matches a node with %j: %s', (fields, attributes, isWanted) => {
  const where = parseExpression(whereOf(readDescription({ run: 'true', ...fields })))
  const my = scopeOf({ FreeCores: 1, ...attributes })
  expect(isTrue(evaluate(where, { my, target: my }, { wallMs: 0, rng: seededRng(1) }))).toBe(isWanted)
})

test.each([
  ['1h', undefined, true],
  ['1h', 3_600, true],
  ['1h', 3_599, false],
  [undefined, 86_400, true],
  [undefined, 86_399, false],
])('a unit with time limit %s matches a node with %s s until maintenance: %s', (time, FreeTime, isWanted) => {
  const where = parseExpression(whereOf(readDescription({ run: 'true', limits: time === undefined ? {} : { time } })))
  const my = scopeOf({ FreeCores: 1, ...(FreeTime !== undefined && { FreeTime }) })
  expect(isTrue(evaluate(where, { my, target: my }, { wallMs: 0, rng: seededRng(1) }))).toBe(isWanted)
})
