import { afterEach, expect, test, vi } from 'vitest'
import { JOB_PLUGIN_ATTRIBUTES, viewOf, type JobId } from '../../../../aem/protocol/index.ts'
import { OwnLogGroup } from '../../../../aem/protocol/log/own-group.ts'
import { ReplicatedJobStore } from '../../../../aem/protocol/log/replicated-store.ts'
import { RoostError, type PeerId, type Rebuild } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { ALWAYS, FINALLY, JobNodes } from '../../../../sim/jobs/index.ts'
import { uniformPopulation } from '../../../../sim/population/index.ts'
import { OracleGrid } from '../../../../sim/scenario/grids/oracle-grid.ts'
import { planRebuilds } from '../../../overlay/replica/recovery/recovery-run.ts'
import { USER } from '../job-grid.ts'

afterEach(() => void vi.restoreAllMocks())

/** A submit node with a replicated log on the first three nodes. Only the nodes that join later have cores. */
class Grid {
  readonly sim: Simulation
  readonly nodes: JobNodes
  readonly #grid: OracleGrid
  #orders = { rebuilds: [] as Rebuild[], retiring: new Set<PeerId>() }

  private constructor(seed: number) {
    this.sim = new Simulation({ seed, codecMode: 'strict' })
    this.nodes = new JobNodes(this.sim)
    const uniform = uniformPopulation(1, 1)
    this.#grid = new OracleGrid(this.sim, {
      population: { ...uniform, machine: (at) => ({ ...uniform.machine(at), attributes: JOB_PLUGIN_ATTRIBUTES }) },
      nodesCount: 6,
      onStart: (index, nodes, host) => {
        this.nodes.mount(host, { nodes, cores: index < 3 ? 0 : 4 })
        this.nodes.groupsAt(host.self)!.recovery.follow(this.#orders)
      },
    })
  }

  static async start(seed = 1, count = 4): Promise<[Grid, PeerId, PeerId, PeerId, PeerId]> {
    const grid = new Grid(seed)
    while (grid.#grid.nodesCount < Math.min(3, count)) grid.#grid.add()
    await grid.sim.run(1_000)
    await grid.submit(10)
    while (grid.#grid.nodesCount < count) grid.#grid.add()
    await grid.sim.run(8_000)
    return [grid, ...(grid.sim.ids as [PeerId, PeerId, PeerId, PeerId])]
  }

  get log() {
    return this.nodes.submitNodes.get(this.sim.ids[0]!)!
  }

  submit(runMs: number): Promise<JobId> {
    return this.sim.runTask(() => this.nodes.submitOnce(this.sim.ids[0]!, { run: `exit 0 in ${runMs}` }, USER), 40_000)
  }

  crash(...ids: PeerId[]): void {
    for (const id of ids) {
      this.#grid.crash(this.#grid.indexOf(id))
      this.nodes.crash(id, { withPower: false })
    }
  }

  restart(...ids: PeerId[]): void {
    for (const id of ids) this.#grid.restart(this.#grid.indexOf(id))
  }

  async recover(at: PeerId): Promise<void> {
    const rebuilds = await planRebuilds(this.sim, new Map([[at, this.nodes.groupsAt(at)!]]), [])
    this.#order({ rebuilds })
  }

  /** Retires a node, and switches it off once it has left the group. */
  async retire(id: PeerId): Promise<void> {
    this.#order({ retiring: new Set([...this.#orders.retiring, id]) })
    expect(await this.sim.until(() => this.log.members.length > 0 && !this.log.members.includes(id), 60_000)).toBe(true)
    if (this.sim.isUp(id)) this.crash(id)
  }

  /** Expects that every job has run exactly once and is in the replicated log. */
  expectWhole(): void {
    const { nodes } = this
    const jobIds = [...nodes.acknowledged.keys()]
    const started = [...nodes.machines.values()].flatMap((machine) => machine.started.map(({ order }) => order.jobId))
    expect(Object.values({ ...ALWAYS, ...FINALLY }).flatMap((check) => check(nodes) ?? [])).toEqual([])
    expect(started.sort()).toEqual(jobIds.sort())
    expect(jobIds.map((id) => viewOf(this.log.jobLog!.log(id, 1))?.state)).toEqual(jobIds.map(() => 'done'))
  }

  #order(change: object): void {
    this.#orders = { ...this.#orders, ...change }
    for (const id of this.sim.ids) this.nodes.groupsAt(id)?.recovery.follow(this.#orders)
  }
}

test('jobs accepted without a quorum survive a restart, join the log and fail over', async () => {
  const [grid, origin, second, third] = await Grid.start()
  grid.crash(second, third)
  await grid.sim.run(300)
  const short = await grid.submit(10)
  await grid.submit(150_000)
  await grid.sim.run(5_000)
  expect(viewOf(grid.nodes.logOf(short)!)?.state).toBe('done')
  grid.crash(origin)
  grid.restart(origin)
  await grid.sim.run(60_000)
  grid.restart(second, third)
  await grid.sim.run(15_000)
  grid.crash(origin)
  await grid.sim.run(90_000)
  grid.expectWhole()
})

test('an interim job runs on a worker that obeys another controller', async () => {
  const [grid, origin, second, third] = await Grid.start()
  await grid.submit(12_000)
  await grid.sim.run(2_000)
  grid.crash(origin)
  await grid.sim.run(20_000)
  grid.crash(second, third)
  grid.restart(origin)
  await grid.sim.run(5_000)
  await grid.submit(90_000)
  await grid.sim.run(60_000)
  grid.crash(origin)
  grid.restart(second, third)
  await grid.sim.run(17_000)
  grid.restart(origin)
  await grid.sim.run(30_000)
  grid.expectWhole()
})

/** Crashes the submit node when its interim job is in both stores, and returns the nodes that then control the job. */
async function crashDuringMove(): Promise<{ grid: Grid; controllers: unknown[] }> {
  const [grid, origin, second, third] = await Grid.start()
  grid.crash(second, third)
  await grid.sim.run(5_000)
  const jobId = await grid.submit(40_000)
  grid.restart(second, third)
  expect(await grid.sim.until(() => grid.log.jobLog?.jobs().includes(jobId) === true, 20_000)).toBe(true)
  const { jobLogs } = grid.nodes.machines.get(origin)!
  const stored = jobLogs.get(jobId)!
  grid.crash(origin)
  await grid.sim.run(8_000)
  // The local deletion did not reach the disk.
  jobLogs.set(jobId, stored)
  grid.restart(origin)
  await grid.sim.run(500)
  return { grid, controllers: [...grid.nodes.services.values()].filter((agent) => agent.view(jobId)) }
}

test('a job has one controller if the submit node crashes while moving it', async () => {
  const { grid, controllers } = await crashDuringMove()
  expect(controllers).toHaveLength(1)
  await grid.sim.run(60_000)
  grid.expectWhole()
})

test('planted bug: it has two if the delegation is not withdrawn first', async () => {
  vi.spyOn(OwnLogGroup.prototype, 'unshare').mockResolvedValue()
  expect((await crashDuringMove()).controllers).toHaveLength(2)
})

test('a recovery resumes earlier jobs and takes in interim ones', async () => {
  const [grid, origin, second, third] = await Grid.start()
  await grid.submit(60_000)
  await grid.sim.run(2_000)
  grid.crash(second, third)
  await grid.sim.run(5_000)
  await grid.submit(30_000)
  await grid.recover(origin)
  await grid.sim.run(20_000)
  grid.restart(second, third)
  await grid.sim.run(50_000)
  grid.expectWhole()
  expect(grid.log.members).toHaveLength(3)
})

test("a survivor finishes a lost submit node's jobs, and takes that node back", async () => {
  const [grid, origin, second, third] = await Grid.start()
  await grid.submit(20_000)
  await grid.sim.run(2_000)
  grid.crash(origin, second)
  await grid.recover(third)
  await grid.sim.run(40_000)
  grid.expectWhole()
  grid.restart(origin, second)
  await grid.sim.run(5_000)
  await grid.submit(10)
  await grid.sim.run(30_000)
  grid.expectWhole()
  expect(grid.log.members).toHaveLength(3)
})

test.each(['alive', 'dead'])('a log outlives all its replicas if its submit node is retired %s', async (state) => {
  const [grid, origin, second, third] = await Grid.start(1, 6)
  const jobId = await grid.submit(20_000)
  await grid.sim.run(2_000)
  if (state === 'dead') grid.crash(origin)
  for (const id of [origin, second, third]) await grid.retire(id)
  await grid.sim.run(40_000)
  grid.expectWhole()
  expect(grid.log.members.toSorted()).toEqual(grid.sim.ids.slice(3).sort())
  expect([...grid.nodes.services.values()].filter((agent) => agent.view(jobId))).toHaveLength(1)
})

test('a retiring node hands over the jobs that it alone has stored', async () => {
  const [grid, origin, other] = await Grid.start(1, 2)
  await grid.retire(origin)
  await grid.sim.run(5_000)
  expect(
    grid.nodes.services
      .get(other)!
      .views()
      .map(({ id }) => id),
  ).toEqual([...grid.nodes.acknowledged.keys()])
})

test('a former interim job survives a restart of its worker after a failover', async () => {
  const [grid, origin, second, third, worker] = await Grid.start()
  grid.crash(second, third)
  await grid.sim.run(5_000)
  await grid.submit(150_000)
  await grid.sim.run(5_000)
  grid.restart(second, third)
  await grid.sim.run(15_000)
  grid.crash(origin)
  await grid.sim.run(40_000)
  grid.crash(worker)
  await grid.sim.run(10_000)
  grid.restart(worker)
  await grid.sim.run(100_000)
  grid.expectWhole()
})

test('a move that fails for one job keeps a cancellation of another that is still being copied', async () => {
  const [grid, origin, second, third] = await Grid.start()
  grid.crash(second, third)
  await grid.sim.run(5_000)
  await grid.submit(60_000)
  await grid.submit(60_000)
  const { append } = ReplicatedJobStore.prototype
  const slowReply = Promise.withResolvers<void>()
  let jobId = ''
  vi.spyOn(ReplicatedJobStore.prototype, 'append')
    .mockRejectedValueOnce(new RoostError('GROUP_UNREACHABLE', 'no quorum'))
    .mockImplementationOnce(async function (this: ReplicatedJobStore, id, events) {
      await append.call(this, id, events)
      jobId = id
      await slowReply.promise
    })
  grid.restart(second, third)
  expect(await grid.sim.until(() => jobId !== '', 20_000)).toBe(true)
  await grid.sim.run(20)

  const statement = { action: 'job.cancel', body: { jobId }, signer: USER }
  const cancel = () => grid.nodes.services.get(origin)!.perform('cancel', jobId, statement)
  const accepted = await grid.sim.runTask(() => cancel().catch(() => undefined), 1_000)
  grid.sim.act(0, slowReply.resolve)
  await grid.sim.run(5_000)
  if (!accepted) await grid.sim.runTask(cancel, 1_000)
  await grid.sim.run(120_000)
  const states = [...grid.nodes.acknowledged.keys()].map((id) => viewOf(grid.log.jobLog!.log(id, 1))?.state)
  expect(states.slice(1).toSorted()).toEqual(['cancelled', 'done'])
  expect(grid.nodes.machines.get(origin)!.jobLogs.size).toBe(0)
})

test('interim jobs run once if their local logs cannot be deleted at first', async () => {
  const [grid, origin, second, third] = await Grid.start()
  grid.crash(second, third)
  await grid.sim.run(5_000)
  await grid.submit(20_000)
  const { jobLogs } = grid.nodes.machines.get(origin)!
  const remove = vi.spyOn(jobLogs, 'delete').mockImplementation(() => {
    throw new RoostError('DISK_FULL', 'no space left')
  })
  grid.restart(second, third)
  await grid.sim.run(30_000)
  expect(remove).toHaveBeenCalled()
  remove.mockRestore()
  await grid.sim.run(20_000)
  grid.expectWhole()
  expect(jobLogs.size).toBe(0)
})
