import { describe, expect, test } from 'vitest'
import {
  childBodyOf,
  childGrantsOf,
  countersign,
  GRANT_ACTION,
  grantBodyOf,
  jobIdOf,
  readDescription,
  SUBMIT_ACTION,
  withCountersignatures,
  type CheckStatement,
  type JobAgent,
  type JobId,
} from '../../../../aem/protocol/index.ts'
import type { PeerId, Plain, Runtime } from '../../../../overlay/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { update } from '../actions/update-grid.ts'
import { JobGrid, USER } from '../job-grid.ts'

const LOAN = { volume: 'home', atMs: 0, nonce: new Uint8Array(16), signature: new Uint8Array(64) }
const OTHER_JOB = '0'.repeat(26)
const run = 'exit 0 after 3000'

/** Starts a parent on a simulated grid. `tamper` changes what controllers sign, to plant a bug. */
async function startParent(fields: object, { seed = 1, tamper = (body: any): Plain => body } = {}) {
  const runtimes = new Map<PeerId, Runtime>()
  const checks = new Map<PeerId, CheckStatement>()
  const endedGrants: string[] = []
  const grid = new JobGrid({
    seed,
    machineCount: 4,
    cores: 4,
    isReplicated: true,
    startQuotas: ({ self }, env) => void runtimes.set(self, env),
    wrapPorts({ self }, { check }) {
      checks.set(self, withCountersignatures(check, { runtime: runtimes.get(self)!, ownersOf: () => [] }))
      return { check: checks.get(self)!, endGrant: async (_, { volume }) => void endedGrants.push(volume) }
    },
  })
  await grid.sim.run(5_000)
  const origin = grid.ids[0]!
  const leader = (): PeerId => grid.ids.find((id) => grid.controls(id, origin))!
  const agent = (): JobAgent => grid.services.get(leader())!
  const description = { run: 'exit 0 after 600000', ...fields }
  const grant = grid.statement(GRANT_ACTION, grantBodyOf(readDescription(description), origin))
  const grantEnds = [{ ...LOAN, ends: 'a'.repeat(24) }]
  const signed = grid.statement(SUBMIT_ACTION, { controller: origin, description, inputs: [], grant, grantEnds })
  const verified = agent().verify(signed)
  const accepted = agent().submit(verified)
  await grid.sim.run(1_000)
  const { id } = await accepted
  let serial = 0
  const nonce = (): Uint8Array => Uint8Array.of(serial++)
  const unit = () => agent().view(id)!.units[0]!
  const sign = (action: string, body: Plain, { by = leader(), children = [] as Plain[] } = {}) => {
    const { delegation } = agent().leaderships.find((one) => one.origin === origin)!
    return countersign(
      { action, body, atMs: 0, nonce: nonce() },
      { owner: USER, grant, delegation, children },
      runtimes.get(by)!,
    )
  }
  const { crypto } = runtimes.get(origin)!
  const bodyOf = (
    child: object,
    {
      key = undefined as string | undefined,
      node = undefined as PeerId | undefined,
      isTrusted = false,
      from = id,
    } = {},
  ) => {
    const view = agent().view(from)!
    const { parent } = agent().familyOf(view.units[0]!.unitId!, view.units[0]!.node!)
    const { submission } = agent().verify(parent.statement)
    const limits = verified.submission.description.children!
    return childBodyOf(
      { body: { description: { run, ...child }, inputs: [], key }, nonce: nonce() },
      { view, submission, limits, node: node ?? view.units[0]!.node!, isTrusted },
      crypto,
    )
  }
  /** Submits children at the same moment, and returns the id or the error of each. */
  async function submit(...bodies: Plain[]): Promise<string[]> {
    const outcomes = bodies.map(
      async (body) => (await agent().submit(agent().verify(sign(SUBMIT_ACTION, tamper(body))))).id,
    )
    const settled = Promise.all(outcomes.map((outcome) => outcome.catch(String)))
    await grid.sim.run(1_500)
    return settled
  }
  const stateOf = (job: JobId) => agent().view(job)?.state
  return {
    grid,
    origin,
    id,
    agent,
    leader,
    unit,
    sign,
    bodyOf,
    submit,
    stateOf,
    crypto,
    endedGrants,
    check: checks.get(origin)!,
  }
}

test("a parent's volume grants last until its children have ended too", async () => {
  const { grid, id, bodyOf, submit, stateOf, endedGrants } = await startParent({
    children: 1,
    run: 'exit 0 after 9000',
  })
  const [child] = await submit(bodyOf({ run: 'exit 0 after 60000' }))
  await grid.sim.run(30_000)
  expect([stateOf(id), stateOf(child!), endedGrants]).toEqual(['done', 'running', []])
  await grid.sim.run(60_000)
  expect([stateOf(child!), endedGrants]).toEqual(['done', [LOAN.volume]])
})

test('a child gets no more than its parent, and a countersignature opens no other job', async () => {
  const { grid, origin, agent, sign, bodyOf, check, crypto } = await startParent({ children: { count: 5, cores: 2 } })
  const verify = (...given: Parameters<typeof bodyOf>) => agent().verify(sign(SUBMIT_ACTION, bodyOf(...given)))
  for (const [child, text] of [
    [{ priority: 1 }, 'higher priority'],
    [{ children: 1 }, 'limits of its own'],
    [{ cores: 3 }, 'allows 2 at once'],
    [{ exclusive: true }, 'whole nodes'],
    [{ reservation: OTHER_JOB }, 'reservation'],
    [{ stage: { from: { a: 'file:///data/a' } } }, 'file: URL'],
    [{ stage: { from: { a: `job:${OTHER_JOB}/a` } } }, 'only its own children'],
    [{ stage: { results: [OTHER_JOB] } }, 'only its own children'],
    [{ checkpoint: { from: `${OTHER_JOB}/1` } }, 'only its own children'],
    [{ stage: { here: true, directory: '/a', shared: { name: 'a:/a', user: USER } } }, 'shared file system'],
  ] as const)
    expect(() => verify(child), text).toThrow(text)
  expect(() => verify({}, { isTrusted: true })).toThrow('without isolation')
  const child = verify({})
  expect(child.owner).toBe(USER)

  const by = grid.ids.find((node) => !grid.replicasOf(origin)[0]!.includes(node))!
  expect(() => agent().verify(sign(SUBMIT_ACTION, bodyOf({}), { by }))).toThrow('may not countersign')
  const changed = { ...(child.statement as object), statement: { action: SUBMIT_ACTION, body: bodyOf({}) } }
  expect(() => agent().verify(changed)).toThrow('was not countersigned')
  expect(() => agent().verify(grid.statement(SUBMIT_ACTION, bodyOf({})))).toThrow('roost sets this field')
  const act = (action: string, jobId: JobId) =>
    check(sign(action, { jobId }, { children: [child.statement] }), action, { fresh: false })
  expect(act('job.read', jobIdOf(child.statement, crypto)).owner).toBe(USER)
  expect(() => act('job.read', OTHER_JOB)).toThrow('only its own children')
  expect(() => act('job.exec', jobIdOf(child.statement, crypto))).toThrow('not available to jobs')
})

test('a child gets grants only for what its parent can reach in volumes', () => {
  const parent = { ...readDescription({ run, mounts: ['home:/in=/in:ro', 'home:/out=/out'] }), loans: [LOAN] }
  const grantsOf = (child: object) => childGrantsOf(readDescription({ run, ...child }), parent)
  expect(() => grantsOf({ mounts: ['home:/in'] })).toThrow('write to home:/in')
  expect(() => grantsOf({ mounts: ['home:/outer:ro'] })).toThrow('read home:/outer')
  expect(() => grantsOf({ volumes: ['home'] })).toThrow('write to home:/')
  expect(grantsOf({ mounts: ['home:/out/a', 'home:/in:ro'] })).toEqual([LOAN])
  expect(grantsOf({})).toEqual([])
})

describe('in a simulated grid', SLOW, () => {
  test('an update cannot give a child more cores than it could ever get', async () => {
    const { grid, bodyOf, submit } = await startParent({ children: { count: 1, cores: 2 } })
    const [id] = await submit(bodyOf({ hold: true }))
    await expect(update(grid, id!, { cores: 3 })).rejects.toThrow('may use only 2 cores at once')
  })

  test('the count holds for concurrent requests, expiry and a failover, and a new attempt inherits only keyed children', async () => {
    const { grid, origin, id, agent, unit, bodyOf, submit } = await startParent({ children: 5 })
    const [first, ...others] = await submit(
      bodyOf({}, { key: 'a' }),
      bodyOf({ array: '1-3' }),
      bodyOf({ array: '1-2' }),
    )
    expect(others).toEqual([expect.stringMatching(/^\w{26}$/), expect.stringContaining('has submitted 4')])
    await grid.sim.run(10_000)
    await agent().forget(first!)
    const before = unit()
    grid.sign('requeue', id, origin)
    await grid.sim.run(20_000)
    grid.crash(origin)
    await grid.sim.run(200_000)
    expect(() => agent().familyOf(before.unitId!, before.node!)).toThrow('not a running unit')
    expect(agent().familyOf(unit().unitId!, unit().node!).children).toHaveLength(2)
    const node = grid.ids.find((one) => one !== unit().node)!
    const again = [
      bodyOf({ run: 'exit 1 after 10' }, { key: 'a' }),
      bodyOf({}, { node }),
      bodyOf({ array: '1-4' }),
      bodyOf({}),
    ]
    expect(await submit(...again)).toEqual([
      first,
      expect.stringContaining('cannot submit jobs'),
      expect.stringMatching(/^\w{26}$/),
      expect.stringContaining('has submitted 5'),
    ])
  })

  test('a parent that starts again replaces its children, and none runs beside its successor', async () => {
    const { grid, origin, id, agent, bodyOf, submit, stateOf } = await startParent({ children: 5 })
    const long = { run: 'exit 0 after 600000' }
    const [plain, keyed, needed, middle] = await submit(
      bodyOf(long),
      bodyOf(long, { key: 'a' }),
      bodyOf(long),
      bodyOf({ ...long, children: 5 }),
    )
    const [below] = await submit(bodyOf(long, { from: middle }))
    const earlier = [plain!, middle!, below!, keyed!, needed!]
    grid.sign('requeue', id, origin)
    await grid.sim.run(20_000)
    expect(agent().view(id)).toMatchObject({ state: 'running', attempt: 2 })
    expect(earlier.map(stateOf)).toEqual(Array(5).fill('running'))

    const [, fresh] = await submit(bodyOf({ after: [needed] }), bodyOf(long))
    await grid.sim.run(20_000)
    expect([...earlier, fresh!].map(stateOf)).toEqual([...Array(3).fill('cancelled'), ...Array(3).fill('running')])
    expect(agent().view(plain!)!.reason).toContain('its parent started again')
    const lastEndMs = Math.max(...[plain!, middle!, below!].map((job) => agent().view(job)!.endedAtMs!))
    expect(agent().view(fresh!)!.startedAtMs).toBeGreaterThan(lastEndMs)
    expect(await submit(bodyOf({}), bodyOf({}))).toEqual([
      expect.stringMatching(/^\w{26}$/),
      expect.stringContaining('has submitted 5'),
    ])
  })

  test('a new child waits for an earlier one whose machine is silent', async () => {
    const { grid, origin, id, agent, leader, unit, bodyOf, submit, stateOf } = await startParent({ children: 4 })
    const earlier = await submit(...[1, 2, 3].map(() => bodyOf({ run: 'exit 0 after 600000', cores: 4 })))
    grid.sign('requeue', id, origin)
    await grid.sim.run(20_000)
    const nodeOf = (job: JobId) => agent().view(job)!.units[0]!.node!
    const silent = earlier.find((job) => ![leader(), unit().node].includes(nodeOf(job)))!
    grid.crash(nodeOf(silent))
    const [fresh] = await submit(bodyOf({}))
    await grid.sim.run(5_000)
    expect(agent().view(fresh!)).toMatchObject({ state: 'queued', reason: expect.stringContaining('earlier attempt') })
    await grid.sim.run(300_000)
    expect([silent, fresh!].map(stateOf)).toEqual(['cancelled', 'done'])
  })

  test('descendants share one allowance, after their ancestors have ended and across a failover', async () => {
    const leg = { run: 'exit 0 after 100000', children: 3 }
    const { grid, origin, id, agent, bodyOf, submit, stateOf } = await startParent({ ...leg, run: 'exit 0 after 4000' })
    const [second] = await submit(bodyOf({ ...leg, run: 'exit 0 after 4000', priority: -1 }))
    expect(() => bodyOf({ priority: 0 }, { from: second })).toThrow('higher priority than its parent (-1)')
    const [third] = await submit(bodyOf({ ...leg, where: `NodeId != "${origin}"` }, { from: second }))
    await grid.sim.run(10_000)
    expect([id, second!].map(stateOf)).toEqual(['done', 'done'])
    for (const job of [id, second!]) void agent().forget(job)
    await grid.sim.run(1_000)
    grid.crash(origin)
    await grid.sim.run(60_000)
    const [fourth, fifth] = await submit(bodyOf({}, { from: third }), bodyOf({}, { from: third }))
    expect(fifth).toContain('has submitted 3')
    const { unitId, node } = agent().view(third!)!.units[0]!
    expect(
      agent()
        .familyOf(unitId!, node!)
        .children.map((child) => child.id),
    ).toEqual([fourth])
    await grid.sim.run(200_000)
    void agent().forget(id)
    await grid.sim.run(1_000)
    expect(stateOf(id)).toBeUndefined()
  })

  test('cancelling a child cancels its descendants, and no other', async () => {
    const { grid, origin, bodyOf, submit, stateOf } = await startParent({ children: 9 })
    const leg = { run: 'exit 0 after 600000', children: 9 }
    const [middle, sibling] = await submit(bodyOf(leg), bodyOf(leg))
    const [below] = await submit(bodyOf(leg, { from: middle }))
    const [lowest] = await submit(bodyOf({ hold: true }, { from: below }))
    grid.cancel(middle!, origin)
    await grid.sim.run(20_000)
    expect([below!, lowest!, sibling!].map(stateOf)).toEqual(['cancelled', 'cancelled', 'running'])
  })

  test('a grandchild shares no cache with the children of either node that had a hand in it', async () => {
    const { grid, agent, unit, bodyOf, submit } = await startParent({ children: 9 })
    const [middle] = await submit(bodyOf({ children: 9 }))
    const authorAt = (node: PeerId) => (bodyOf({}, { from: middle, node }) as any).description.parent.node
    const other = grid.ids.find((node) => node !== unit().node)!
    expect(agent().view(middle!)!.description.parent!.node).toBe(authorAt(unit().node!))
    expect(grid.ids).not.toContain(authorAt(other))
  })

  test('the child of an untrusted job is untrusted too', async () => {
    const { bodyOf } = await startParent({ children: 1, isolate: { network: true } })
    expect(bodyOf({ isolate: false })).toMatchObject({ description: { isolate: { network: true } } })
  })

  test.each([10, 30, 50, 5_000])(
    'children share the fate of a cancellation if the controller fails after %i ms',
    async (ms) => {
      const { grid, origin, id, agent, bodyOf, submit, stateOf } = await startParent({ children: 9 })
      const ids = await submit(bodyOf({ hold: true }), bodyOf({ array: '1-2', hold: true }))
      grid.cancel(id, origin)
      await grid.sim.run(ms)
      grid.crash(origin)
      await grid.sim.run(60_000)
      const state = agent().view(id)!.cancelling || ms === 5_000 ? 'cancelled' : 'held'
      expect(ids.map(stateOf)).toEqual([state, state])
    },
  )

  /** Returns the most cores that children had at once, across their parent's end and a failover. */
  async function peakCores(options: Parameters<typeof startParent>[1]): Promise<number> {
    const parent = { run: 'exit 0 after 4000', children: { count: 99, cores: 3 } }
    const { grid, leader, id, bodyOf, submit, stateOf } = await startParent(parent, options)
    const ids = await submit(
      ...[{ array: '1-8' }, { cores: 2 }, { nodes: 2 }, { cores: 3 }].map((child) => bodyOf(child)),
    )
    const failing = leader()
    let peak = 0
    for (let step = 0; step < 300; step++) {
      if (step === 10) grid.crash(failing)
      if (step === 70) grid.restart(failing)
      await grid.sim.run(250)
      if (step >= 70 && step < 74) continue
      const orders = [...grid.services.values()].flatMap((one) => one.running()).map(({ order }) => order)
      peak = Math.max(
        peak,
        orders.reduce((sum, { jobId, cores }) => sum + (jobId === id ? 0 : cores), 0),
      )
    }
    expect([id, ...ids].map(stateOf)).toEqual(Array(5).fill('done'))
    return peak
  }

  test.each([1, 2, 3])('children stay within their cores, and outlive their parent (seed %i)', async (seed) => {
    expect(await peakCores({ seed })).toBe(3)
  })

  test('the invariant catches a controller that drops the limit', async () => {
    const tamper = (body: any): Plain => {
      delete body.description.parent.cores
      return body
    }
    expect(await peakCores({ tamper })).toBeGreaterThan(3)
  })
})
