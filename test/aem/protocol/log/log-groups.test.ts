import { expect, test } from 'vitest'
import { PLACING_COUNT_MAX } from '../../../../aem/protocol/controller/wait-queue.ts'
import type { JobEvent, JobId } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { ALWAYS, FINALLY, JobNodes } from '../../../../sim/jobs/index.ts'
import { uniformPopulation } from '../../../../sim/population/index.ts'
import { OracleGrid } from '../../../../sim/scenario/grids/oracle-grid.ts'
import { USER } from '../job-grid.ts'

/** Time within which a failed replica is replaced. */
const REPAIR_MS = 100_000
const TAKEOVER_MS = 10_000

/** Nine nodes. The first is the submit node, and only the last has cores. */
class Grid {
  readonly sim = new Simulation({ seed: 3, codecMode: 'strict' })
  readonly nodes = new JobNodes(this.sim)
  /** Nodes hidden from membership. The worker is hidden so that it is never chosen as a replica. */
  readonly unknown = new Set<PeerId>()
  readonly #grid = new OracleGrid(this.sim, {
    population: uniformPopulation(1, 1),
    nodesCount: 9,
    onStart: (index, nodes, host) => {
      const list = () => nodes.list().filter(({ id }) => !this.unknown.has(id))
      const get = (id: PeerId) => (this.unknown.has(id) ? undefined : nodes.get(id))
      this.nodes.mount(host, { nodes: { ...nodes, list, get }, cores: index === 8 ? 1 : 0 })
    },
  })
  readonly home: PeerId
  readonly worker: PeerId

  private constructor() {
    while (this.#grid.nodesCount < 9) this.#grid.add()
    this.home = this.sim.ids[0]!
    this.worker = this.sim.ids[8]!
    this.unknown.add(this.worker)
  }

  static async withLogGroup(): Promise<Grid> {
    const grid = new Grid()
    await grid.sim.run(1_000)
    await grid.submit(10)
    await grid.sim.run(5_000)
    expect(grid.others).toHaveLength(2)
    return grid
  }

  /** The job log's replicas other than the submit node. */
  get others(): PeerId[] {
    return this.nodes.submitNodes.get(this.home)!.jobLog!.head!.mandate.holders.filter((id) => id !== this.home)
  }

  get controller(): PeerId | undefined {
    return [...this.nodes.services].find(([, { leaderships }]) =>
      leaderships.some(({ origin }) => origin === this.home),
    )?.[0]
  }

  /** Submits a job and expects an acknowledgement within 5 s. */
  async submit(runMs: number, more: Readonly<Record<string, string>> = {}): Promise<JobId> {
    const { acknowledged } = this.nodes
    const count = acknowledged.size
    this.nodes.submit(
      this.home,
      { run: `exit 0 in ${runMs}`, retry: { 'node-loss': 9 }, ...more },
      { user: USER, key: `k${count}` },
    )
    expect(await this.sim.until(() => acknowledged.size > count, 5_000)).toBe(true)
    return [...acknowledged.keys()].at(-1)!
  }

  crash(id: PeerId): void {
    this.#grid.crash(this.#grid.indexOf(id))
    this.nodes.crash(id, { withPower: false })
  }

  restart(id: PeerId): void {
    this.#grid.restart(this.#grid.indexOf(id))
  }

  /** Crashes the submit node, and restarts it after a failover. */
  async takeOver(): Promise<void> {
    this.crash(this.home)
    await this.sim.run(TAKEOVER_MS)
    this.restart(this.home)
    await this.sim.run(TAKEOVER_MS)
    expect(this.others).toContain(this.controller)
  }

  async replaceBoth(): Promise<void> {
    const former = this.others
    for (const member of former) {
      this.crash(member)
      await this.sim.run(REPAIR_MS)
    }
    expect(new Set([...former, ...this.others]).size).toBe(4)
  }

  get broken(): string[] {
    return Object.values({ ...ALWAYS, ...FINALLY }).flatMap((check) => check(this.nodes) ?? [])
  }
}

const takeoversIn = (log: readonly JobEvent[] = []) => log.filter(({ type }) => type === 'taken-over')

test('a failover is logged for active jobs but not for finished ones', async () => {
  const grid = await Grid.withLogGroup()
  const [ended] = grid.nodes.acknowledged.keys()
  const unfinished = [await grid.submit(60_000), await grid.submit(60_000)]
  await grid.takeOver()
  for (const jobId of unfinished)
    expect(takeoversIn(grid.nodes.logOf(jobId))).toMatchObject([{ from: grid.home, controller: grid.controller }])
  expect(takeoversIn(grid.nodes.logOf(ended!))).toEqual([])
})

test('an array resumes after a failover without waiting for earlier queued jobs', async () => {
  const grid = await Grid.withLogGroup()
  const queued: JobId[] = []
  while (queued.length < 4 * PLACING_COUNT_MAX) queued.push(await grid.submit(60_000, { where: 'false' }))
  const array = await grid.submit(60_000, { array: '1-2' })
  await grid.takeOver()
  const takenMs = (jobId: JobId): number => takeoversIn(grid.nodes.logOf(jobId))[0]!.atMs
  expect(takenMs(array)).toBeLessThan(takenMs(queued[2 * PLACING_COUNT_MAX]!))
})

test('a controller that was replaced while paused does not stop a unit unknown to it', async () => {
  const grid = await Grid.withLogGroup()
  const former = grid.nodes.services.get(grid.home)!
  const report = { type: 'unit-report', unitId: `${'z'.repeat(26)}.1.0`, home: grid.home, events: [] } as const
  const answer = () => grid.sim.runTask(() => former.answer(grid.worker, report), 20_000)
  expect(await answer()).toMatchObject({ type: 'given-up' })
  grid.nodes.pause(grid.home, TAKEOVER_MS)
  await grid.sim.run(TAKEOVER_MS - 1)
  expect(former.leaderships).toHaveLength(1)
  await expect(answer()).rejects.toMatchObject({ code: 'CONTROLLER_SUPERSEDED' })
})

test('after both other replicas are replaced, new units report their usage to the new ones', async () => {
  const grid = await Grid.withLogGroup()
  await grid.replaceBoth()
  await grid.submit(10)
  await grid.sim.run(5_000)
  const { order } = grid.nodes.machines.get(grid.worker)!.started.at(-1)!
  expect(order.holders).toEqual([grid.home, ...grid.others])
  expect(grid.others.map((id) => grid.nodes.machines.get(id)!.ledger.has(order.unitId))).toEqual([true, true])
})

test('a returning worker finds the controller after the replicas and the leader have changed', async () => {
  const grid = await Grid.withLogGroup()
  const jobId = await grid.submit(5_000)
  await grid.sim.run(2_000)
  grid.crash(grid.worker)
  await grid.replaceBoth()
  await grid.takeOver()
  // Cancel the job, or the controller would contact the worker for the next attempt.
  await grid.sim.runTask(() => {
    const statement = { action: 'job.cancel', body: { jobId }, signer: USER }
    return grid.nodes.services.get(grid.controller!)!.perform('cancel', jobId, statement)
  }, 5_000)
  await grid.sim.run(5_000)
  grid.restart(grid.worker)
  await grid.sim.run(30_000)
  expect(grid.broken).toEqual([])
})

test('a replica that died before the submit node restarted is replaced', async () => {
  const grid = await Grid.withLogGroup()
  const [gone] = grid.others
  grid.crash(gone!)
  await grid.sim.run(20_000)
  grid.crash(grid.home)
  grid.restart(grid.home)
  await grid.sim.run(REPAIR_MS)
  expect(grid.others).toHaveLength(2)
  expect(grid.others).not.toContain(gone)
})

test('a submit node accepts jobs while the controller is in another cell, and replaces that replica', async () => {
  const grid = await Grid.withLogGroup()
  await grid.takeOver()
  const far = grid.controller!
  grid.unknown.add(far)
  await grid.submit(10)
  await grid.sim.run(REPAIR_MS)
  expect(grid.others).not.toContain(far)
  await grid.submit(10)
  await grid.sim.run(5_000)
  expect(grid.broken).toEqual([])
})

test('membership and delegation agree again after the removal of a replica is interrupted', async () => {
  const grid = await Grid.withLogGroup()
  const [first] = grid.others
  grid.crash(first!)
  await grid.sim.until(() => !grid.others.includes(first!), REPAIR_MS)
  grid.crash(grid.home)
  grid.restart(first!)
  await grid.sim.run(TAKEOVER_MS)
  grid.restart(grid.home)
  await grid.sim.run(REPAIR_MS)
  expect(grid.nodes.submitNodes.get(grid.home)!.members.toSorted()).toEqual([grid.home, ...grid.others].toSorted())
  expect(grid.others).toHaveLength(2)
})

test.each([62_000, 66_000, 70_000, 74_000, 78_000])(
  'the group recovers if one of two failed replicas returns after %i ms',
  async (awayMs) => {
    for (const place of [0, 1]) {
      const grid = await Grid.withLogGroup()
      const members = grid.others
      grid.crash(members[place]!)
      await grid.sim.run(2_000)
      grid.crash(members[1 - place]!)
      await grid.sim.run(awayMs)
      grid.restart(members[place]!)
      await grid.sim.run(REPAIR_MS)
      await grid.submit(10)
      expect(grid.others).not.toContain(members[1 - place])
    }
  },
)

test('creating a group does not wait long for a chosen node that has died', async () => {
  const grid = await Grid.withLogGroup()
  const second = grid.sim.ids.find((id) => ![grid.home, grid.worker, ...grid.others].includes(id))!
  const dead = grid.sim.ids.filter((id) => ![second, grid.worker, ...grid.others].includes(id))
  for (const id of dead) grid.crash(id)
  grid.nodes.submit(second, { run: 'exit 0 in 600000' }, { user: USER, key: 'second' })
  const copiesCount = (): number => grid.nodes.submitNodes.get(second)!.jobLog?.head?.mandate.holders.length ?? 1
  await grid.sim.run(5_000)
  expect(copiesCount()).toBe(1)
  await grid.sim.run(25_000)
  expect(copiesCount()).toBe(3)
})
