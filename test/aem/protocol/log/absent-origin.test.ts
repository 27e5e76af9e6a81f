// @module-tag slow
import { afterEach, expect, test, vi } from 'vitest'
import { delegatesOf, JOB_PLUGIN_ATTRIBUTES, viewOf, type JobId } from '../../../../aem/protocol/index.ts'
import { CheckpointCopies } from '../../../../aem/protocol/custody/checkpoint-copies.ts'
import { availabilityAttributes, type Attributes, type PeerId, type Plain } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { ALWAYS, FINALLY, JobNodes } from '../../../../sim/jobs/index.ts'
import { KeptInputs } from '../../../../sim/jobs/kept-inputs.ts'
import { uniformPopulation } from '../../../../sim/population/index.ts'
import { OracleGrid } from '../../../../sim/scenario/grids/oracle-grid.ts'
import { USER } from '../job-grid.ts'

afterEach(() => void vi.restoreAllMocks())

/** Time within which a replica that is down is replaced. */
const REPAIR_MS = 100_000
const LONG_MS = 3_000_000

interface Traits {
  readonly cores?: number
  readonly kind?: 'always' | 'sometimes' | 'unknown'
  readonly hasJobPlugin?: boolean
  readonly hasLabel?: boolean
}

/** A grid whose first node submits jobs. Its log starts on the first nodes, and tests add the others. */
class Grid {
  readonly sim: Simulation
  readonly nodes: JobNodes
  readonly #grid: OracleGrid
  readonly #traits: Traits[] = []
  readonly #orders = { rebuilds: [], retiring: new Set<PeerId>() }

  constructor(seed: number) {
    this.sim = new Simulation({ seed, codecMode: 'strict' })
    this.nodes = new JobNodes(this.sim)
    const uniform = uniformPopulation(1, 1)
    const attributesOf = ({ kind = 'unknown', hasJobPlugin = true, hasLabel }: Traits): Attributes => ({
      ...(hasLabel && { Label: true }),
      ...(hasJobPlugin && JOB_PLUGIN_ATTRIBUTES),
      ...availabilityAttributes({ kind, share: 0.5, isStated: true }),
    })
    this.#grid = new OracleGrid(this.sim, {
      population: {
        ...uniform,
        machine: (at) => ({ ...uniform.machine(at), attributes: attributesOf(this.#traits[at]!) }),
      },
      nodesCount: 12,
      onStart: (index, nodes, host) => {
        this.nodes.mount(host, { nodes, cores: this.#traits[index]!.cores ?? 0 })
        this.nodes.groupsAt(host.self)!.recovery.follow(this.#orders)
      },
    })
  }

  /** Returns a grid whose log is on the origin and `replicas`, with a job that waits for a worker. */
  static async start(job: Plain, replicas: readonly Traits[] = [{}, {}], seed = 1) {
    const grid = new Grid(seed)
    const [origin, ...first] = grid.add({}, ...replicas) as [PeerId, PeerId, PeerId]
    await grid.sim.run(1_000)
    const jobId = await grid.submit(job)
    await grid.sim.run(8_000)
    expect(grid.members).toEqual([origin, ...first].sort())
    return { grid, origin, first, jobId }
  }

  add(...all: Traits[]): PeerId[] {
    this.#traits.push(...all)
    while (this.#grid.nodesCount < this.#traits.length) this.#grid.add()
    return this.sim.ids.slice(-all.length)
  }

  get log() {
    return this.nodes.submitNodes.get(this.sim.ids[0]!)!
  }

  get members(): PeerId[] {
    return this.log.members.toSorted()
  }

  get delegation() {
    return this.log.jobLog!.head!.mandate
  }

  stateOf(jobId: JobId): string | undefined {
    return viewOf(this.nodes.logOf(jobId) ?? [])?.state
  }

  keepersOf(jobId: JobId): PeerId[] | undefined {
    return viewOf(this.nodes.logOf(jobId) ?? [])?.keepers?.toSorted()
  }

  submit(job: Plain): Promise<JobId> {
    return this.sim.runTask(() => this.nodes.submitOnce(this.sim.ids[0]!, job, USER), 40_000)
  }

  crash(id: PeerId, { withPower = false } = {}): void {
    this.#grid.crash(this.#grid.indexOf(id))
    this.nodes.crash(id, { withPower })
  }

  restart(id: PeerId): void {
    this.#grid.restart(this.#grid.indexOf(id))
  }

  /** Loses nodes one at a time, with time for a replacement after each. */
  async lose(...ids: PeerId[]): Promise<void> {
    for (const id of ids) {
      this.crash(id, { withPower: true })
      await this.sim.run(REPAIR_MS)
    }
  }

  retire(id: PeerId): void {
    this.#orders.retiring = new Set([...this.#orders.retiring, id])
    for (const node of this.sim.ids) this.nodes.groupsAt(node)?.recovery.follow({ ...this.#orders })
  }

  expectReplicas(...ids: PeerId[]): void {
    expect([this.members, delegatesOf(this.delegation).toSorted()]).toEqual([ids.toSorted(), ids.toSorted()])
  }

  async expectDone(withinMs: number): Promise<void> {
    const jobIds = [...this.nodes.acknowledged.keys()]
    await this.sim.until(() => jobIds.every((id) => this.stateOf(id) === 'done'), withinMs)
    await this.sim.run(20_000)
    expect(jobIds.map((id) => this.stateOf(id))).toEqual(jobIds.map(() => 'done'))
    expect(Object.values({ ...ALWAYS, ...FINALLY }).flatMap((check) => check(this.nodes) ?? [])).toEqual([])
    expect(this.nodes.internalError).toBeUndefined()
  }
}

const WAITING = { run: 'exit 0 in 1000' }
const stage = { directory: '/work', snapshot: { sha256: 'a'.repeat(64), bytes: 1, files: 1 } }
/** A job with a folder that only labelled machines may read. */
const PRIVATE = { ...WAITING, stage, where: 'Label == true', hold: true }
const LABELLED = { hasLabel: true, cores: 1 }

test('elements, a dependent job and a retry go on after the submitter and all its replicas have gone', async () => {
  const { grid, origin, first, jobId } = await Grid.start({ run: 'exit 0 in 60000', array: '1-8%1' })
  await grid.submit({ run: 'exit 0 in 1000', after: [jobId] })
  const later = grid.add({ cores: 1 }, { cores: 1 }, { cores: 1 })
  await grid.lose(origin, ...first)
  grid.expectReplicas(origin, ...later)
  expect(grid.stateOf(jobId)).toBe('running')
  const [worker] = grid.nodes.runningFor(0)
  grid.crash(worker!, { withPower: true })
  grid.restart(worker!)
  await grid.expectDone(600_000)
  expect(grid.delegation.holders.toSorted()).toEqual([origin, ...first].sort())
})

test('a job that its submitter started alone is awaited while that machine sleeps', async () => {
  const grid = new Grid(1)
  const [origin] = grid.add({ cores: 1 }) as [PeerId]
  await grid.sim.run(1_000)
  const jobId = await grid.submit({ run: 'exit 0 in 900000' })
  await grid.sim.run(5_000)
  const later = grid.add({}, {})
  await grid.sim.run(REPAIR_MS)
  grid.expectReplicas(origin, ...later)
  grid.nodes.pause(origin, 300_000, { isAsleep: true, losesMessages: true })
  await grid.sim.run(290_000)
  expect(grid.stateOf(jobId)).toBe('running')
  await grid.expectDone(LONG_MS)
})

test.each(['restarts', 'wakes'])('a submitter that %s finds its log on other machines, and trims it', async (how) => {
  const { grid, origin, first } = await Grid.start(WAITING)
  const later = grid.add({}, {}, {})
  if (how === 'wakes') grid.nodes.pause(origin, 3 * REPAIR_MS + 1_000, { isAsleep: true, losesMessages: true })
  else grid.crash(origin)
  await grid.sim.run(REPAIR_MS)
  await grid.lose(...first)
  grid.expectReplicas(origin, ...later)
  if (how === 'restarts') grid.restart(origin)
  await grid.sim.run(40_000)
  const trimmed = grid.members
  expect([trimmed.length, trimmed.includes(origin), grid.delegation.extensions]).toEqual([3, true, undefined])
  const seen = new Set<string>()
  await grid.sim.until(() => seen.add(grid.members.join()).size > 1, 2 * REPAIR_MS)
  grid.expectReplicas(...trimmed)
  await grid.submit(WAITING)
  grid.add({ cores: 1 })
  await grid.expectDone(120_000)
})

test('a job that the submitter accepts before it has found its log joins that log, and runs once', async () => {
  const { grid, origin, first } = await Grid.start(WAITING)
  grid.add({}, {}, {})
  await grid.lose(origin, ...first)
  const others = grid.members.filter((id) => id !== origin)
  for (const id of others) grid.crash(id)
  grid.restart(origin)
  grid.add({ cores: 2 })
  await grid.sim.run(10_000)
  const interim = await grid.submit({ run: 'exit 0 in 90000' })
  await grid.sim.run(5_000)
  for (const id of others) grid.restart(id)
  await grid.sim.run(40_000)
  expect(grid.log.jobLog!.jobs()).toContain(interim)
  grid.crash(origin)
  await grid.expectDone(200_000)
  expect([...grid.nodes.machines.values()].flatMap(({ started }) => started)).toHaveLength(2)
})

test('a log of two grows as machines appear', async () => {
  const { grid, origin, first } = await Grid.start(WAITING, [{ kind: 'always' }])
  await grid.lose(origin)
  const later: PeerId[] = []
  for (let count = 0; count < 3; count++) {
    later.push(...grid.add({}))
    await grid.sim.run(20_000)
    grid.expectReplicas(origin, ...first, ...later.slice(0, 2))
  }
})

test('new replicas go to a machine that stays up, and then to one that runs the jobs', async () => {
  const { grid, origin, first } = await Grid.start({ run: `exit 0 in ${LONG_MS}` })
  const [worker] = grid.add({ cores: 1, kind: 'sometimes' }, {}, {}, {}, {})
  await grid.sim.run(60_000)
  grid.crash(origin)
  await grid.sim.run(5_000)
  const [server] = grid.add({ kind: 'always' })
  await grid.sim.run(REPAIR_MS)
  grid.expectReplicas(origin, ...first, server!)
  await grid.lose(first[0])
  grid.expectReplicas(origin, first[1], server!, worker!)
})

test('a log without unfinished jobs waits for its submitter', async () => {
  const { grid, origin, first } = await Grid.start(WAITING, [{ cores: 1 }, {}])
  grid.add({})
  await grid.lose(origin)
  grid.expectReplicas(origin, ...first)
})

test('the delegation is not extended to a machine without the job plugin', async () => {
  const { grid, origin, first } = await Grid.start(WAITING)
  grid.add({ hasJobPlugin: false })
  await grid.lose(origin)
  grid.expectReplicas(origin, ...first)
})

test('inputs go only to machines that could run the job, and outlive all their first keepers', async () => {
  const { grid, origin, jobId } = await Grid.start(PRIVATE)
  expect(grid.keepersOf(jobId)).toEqual([origin])
  const servers = grid.add(LABELLED, LABELLED)
  await grid.sim.run(10_000)
  expect(grid.keepersOf(jobId)).toEqual([origin, ...servers].sort())
  const [full, ...later] = grid.add(LABELLED, LABELLED, LABELLED)
  grid.nodes.inputs.refusing.add(full!)
  await grid.lose(origin, ...servers)
  const holders = [origin, ...servers, ...later].sort()
  expect([grid.keepersOf(jobId), [...grid.nodes.inputs.holdersOf(jobId)].sort()]).toEqual([holders, holders])
  expect(grid.nodes.internalError).toBeUndefined()
})

test('a keeper that leaves is released only after another machine has the inputs', async () => {
  const { grid, origin, jobId } = await Grid.start(PRIVATE)
  grid.retire(origin)
  await grid.sim.run(REPAIR_MS)
  expect(grid.keepersOf(jobId)).toEqual([origin])
  const servers = grid.add(LABELLED)
  await grid.sim.run(REPAIR_MS)
  expect(grid.keepersOf(jobId)).toEqual(servers)
})

test('a log that names no keepers gets those replicas that have the inputs, until a permitted machine has them', async () => {
  vi.spyOn(KeptInputs.prototype, 'store').mockReturnValueOnce([])
  const { grid, first, jobId } = await Grid.start(PRIVATE)
  expect(grid.keepersOf(jobId)).toBeUndefined()
  grid.nodes.inputs.store(jobId, first[0])
  await grid.sim.run(REPAIR_MS)
  expect(grid.keepersOf(jobId)).toEqual([grid.sim.ids[0]])
})

test('planted bug: a keeper is logged although its copy has failed', async () => {
  const { grid } = await Grid.start(PRIVATE)
  vi.spyOn(KeptInputs.prototype, 'copy').mockResolvedValue('stored')
  grid.add(LABELLED)
  await grid.sim.run(10_000)
  expect(grid.nodes.internalError).toMatch(/as a keeper, which does not have its inputs/)
})

/** Takes one checkpoint, replaces all the nodes that stored it, and returns the work that the next attempt starts with. */
async function resumeOnNewReplicas(): Promise<number | undefined> {
  const { grid, origin, first, jobId } = await Grid.start({ run: `exit 0 in ${LONG_MS}`, checkpoint: true })
  const [worker] = grid.add({ cores: 1 })
  await grid.sim.run(90_000)
  const statement = { action: 'job.checkpoint', body: { jobId }, signer: USER }
  await grid.sim.runTask(() => grid.nodes.services.get(origin)!.perform('checkpoint', jobId, statement), 5_000)
  await grid.sim.run(5_000)
  grid.add({}, {})
  await grid.lose(origin, ...first)
  grid.crash(worker!, { withPower: true })
  grid.restart(worker!)
  await grid.sim.run(REPAIR_MS)
  return grid.nodes.machines.get(worker!)!.started[1]?.doneMs
}

test('a checkpoint gets new keepers when its first ones are lost', async () => {
  expect(await resumeOnNewReplicas()).toBeGreaterThan(0)
})

test('planted bug: it is lost if replicas are replaced without a copy', async () => {
  vi.spyOn(CheckpointCopies.prototype, 'repair').mockResolvedValue(true)
  expect(await resumeOnNewReplicas()).toBeUndefined()
})

test('a returning worker finds a controller that none of the nodes in its order knows', async () => {
  const { grid, origin, first, jobId } = await Grid.start({ run: `exit 0 in ${LONG_MS}`, retry: { 'node-loss': 1 } })
  const [worker] = grid.add({ cores: 1 })
  await grid.sim.until(() => grid.stateOf(jobId) === 'running', 90_000)
  await grid.submit({ run: 'true', where: 'false' })
  grid.crash(worker!)
  grid.add({}, {}, {})
  await grid.lose(origin, ...first)
  const controller = grid.nodes.services.get(grid.log.jobLog!.head!.holder!)!
  const statement = { action: 'job.cancel', body: { jobId }, signer: USER }
  await grid.sim.runTask(() => controller.perform('cancel', jobId, statement), 5_000)
  await grid.sim.run(REPAIR_MS)
  expect(grid.stateOf(jobId)).toBe('cancelled')
  grid.restart(worker!)
  await grid.sim.run(60_000)
  expect(grid.nodes.machines.get(worker!)!.running).toEqual([])
})

test("a retired submitter's unfinished jobs outlive its replicas", async () => {
  const { grid, origin, first } = await Grid.start(WAITING)
  const later = grid.add({}, {}, {})
  grid.crash(origin)
  for (const id of [origin, ...first]) {
    grid.retire(id)
    await grid.sim.run(30_000)
  }
  grid.expectReplicas(...later)
  grid.add({ cores: 1 })
  await grid.expectDone(120_000)
})

test.each([1, 2, 5])('jobs survive a submitter and replicas that come and go (seed %i)', async (seed) => {
  const job = { run: 'exit 0 in 40000', stage, array: '1-20%2', retry: { 'node-loss': 20 } }
  const { grid, origin } = await Grid.start(job, [{}, {}], seed)
  grid.add({ cores: 1 }, { cores: 1 }, { cores: 1, kind: 'sometimes' }, {})
  const { sim } = grid
  for (let round = 0; round < 16; round++) {
    const id = round % 4 === 0 ? origin : sim.ids[1 + sim.rng.below(sim.ids.length - 1)]!
    if (sim.isUp(id)) grid.crash(id, { withPower: sim.rng.below(2) === 0 })
    else grid.restart(id)
    await sim.run(sim.rng.below(2) === 0 ? sim.rng.below(15_000) : 60_000 + sim.rng.below(30_000))
  }
  for (const id of sim.ids) if (!sim.isUp(id)) grid.restart(id)
  await grid.expectDone(900_000)
  await sim.run(REPAIR_MS)
  expect(grid.members).toHaveLength(3)
  grid.expectReplicas(...grid.members)
})
