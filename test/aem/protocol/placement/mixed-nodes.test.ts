import { expect, test } from 'vitest'
import { submittedIdOf, type JobId } from '../../../../aem/protocol/index.ts'
import type { Attributes, Plain } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { JobNodes } from '../../../../sim/jobs/index.ts'
import type { KnownNodes } from '../../../../sim/oracle/index.ts'
import { OracleGrid } from '../../../../sim/scenario/grids/oracle-grid.ts'
import { USER } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const LONG = 'exit 0 in 100000000'

/** Machines with given attributes, plus a submit node without cores. Any rank prefers the machines added first. */
class Grid {
  readonly sim = new Simulation({ seed: 1 })
  readonly nodes = new JobNodes(this.sim)
  readonly #machines: Attributes[] = []
  readonly #grid = new OracleGrid(this.sim, {
    population: { machine: (index: number) => ({ attributes: this.#machines[index] }) } as never,
    nodesCount: 1,
    onStart: (index, nodes, host) => {
      const find: KnownNodes['find'] = async (query, options) => {
        this.searchCount++
        if (!('rank' in query)) return nodes.find(query, options)
        const { candidates, rejections } = await nodes.find({ ...query, count: Infinity }, options)
        const best = candidates.toSorted((one, other) => this.sim.indexOf(one.id) - this.sim.indexOf(other.id))
        return { candidates: best.slice(0, query.count), rejections }
      }
      this.nodes.mount(host, { nodes: { ...nodes, find }, cores: Number(this.#machines[index]!['Cores']) })
      nodes.offer('sensors', () => this.sensed)
    },
  })
  sensed: Attributes = {}
  searchCount = 0

  static async of(...machines: readonly Attributes[]): Promise<Grid> {
    const grid = new Grid()
    await grid.add({ Cores: 0 }, ...machines)
    return grid
  }

  async add(...machines: readonly Attributes[]): Promise<void> {
    for (const machine of machines) {
      this.#machines.push(machine)
      this.#grid.add()
    }
    await this.sim.run(5_000)
  }

  /** Submits `count` identical jobs and returns the id of the last. */
  async submit(description: Plain, count = 1): Promise<JobId> {
    const { acknowledged, keys } = this.nodes
    const wantedCount = acknowledged.size + count
    for (let left = count; left > 0; left--)
      this.nodes.submit(this.sim.ids[0]!, description, { user: USER, key: `k${keys.size}` })
    expect(await this.sim.until(() => acknowledged.size === wantedCount, 9_000)).toBe(true)
    await this.sim.run(2_000)
    return [...acknowledged.keys()].at(-1)!
  }

  get controller() {
    return this.nodes.services.get(this.sim.ids[0]!)!
  }

  async perform(what: 'hold' | 'release', jobId: JobId): Promise<void> {
    const statement = { action: `job.${what}`, body: { jobId }, signer: USER }
    await this.sim.runTask(() => this.controller.perform(what, jobId, statement), 5_000)
  }

  /** Returns the indexes of the machines on which a job is queued. */
  async placesOf(jobId: JobId): Promise<number[]> {
    const places = await this.sim.runTask(() => this.controller.places(jobId), 5_000)
    return [...places.keys()].map((id) => this.sim.indexOf(id)).sort((one, other) => one - other)
  }

  begunCount(jobId: JobId): number {
    const started = [...this.nodes.machines.values()].flatMap((machine) => machine.started)
    return started.filter(({ order }) => submittedIdOf(order.jobId) === jobId).length
  }
}

const alike = (count: number, attributes: Attributes): Attributes[] => Array.from({ length: count }, () => attributes)

test('new nodes are used promptly even if the first queued job does not match them', async () => {
  const grid = await Grid.of({ Cores: 1, Gpus: 1 }, { Cores: 0 })
  await grid.submit({ run: LONG, where: 'Gpus > 0' }, 10)
  expect(await grid.placesOf(await grid.submit({ run: LONG }, 30))).toEqual([1])
  await grid.sim.run(100_000)
  await grid.add(...alike(3, { Cores: 16 }))
  await grid.sim.run(10_000)
  expect(grid.nodes.census().running).toBe(31)
})

test('new nodes are used promptly even if the queued jobs all differ', async () => {
  const grid = await Grid.of({ Cores: 1, Gpus: 1 }, { Cores: 0 })
  await grid.submit({ run: LONG, where: 'Gpus > 0' }, 2)
  for (let hours = 100; hours < 160; hours++) await grid.submit({ run: LONG, limits: { time: `${hours}h` } })
  await grid.add({ Cores: 100 })
  await grid.sim.run(5_000)
  expect(grid.nodes.census().running).toBe(61)
})

test('a ranked job uses a lower-ranked node if the best are reserved for other jobs', async () => {
  const grid = await Grid.of(...alike(6, { Cores: 4, Fast: true }), { Cores: 1 })
  await grid.submit({ run: LONG, where: 'Fast', nodes: 6, limits: { time: '10m' } })
  await grid.submit({ run: LONG, where: 'Fast', nodes: 6, cores: 4 })
  expect(grid.begunCount(await grid.submit({ run: LONG, rank: 'CpuSpeed' }))).toBe(1)
})

test('a large job queues on the only node that fits it, regardless of rank', async () => {
  const grid = await Grid.of(...alike(30, { Cores: 2 }), { Cores: 32 })
  await grid.submit({ run: LONG, cores: 3 })
  expect(await grid.placesOf(await grid.submit({ run: LONG, cores: 32, rank: 'CpuSpeed' }))).toEqual([31])
})

test('a blocklisted node is still used if no other node is large enough', async () => {
  const grid = await Grid.of({ Cores: 1 }, { Cores: 8 })
  await grid.submit({ run: 'exit 1 in 10', cores: 2 }, 3)
  expect(grid.controller.avoided().size).toBe(1)
  expect(grid.begunCount(await grid.submit({ run: LONG, cores: 8 }))).toBe(1)
  expect(await grid.placesOf(await grid.submit({ run: LONG, cores: 8 }))).toEqual([2])
})

test('sensor conditions are checked again when capacity becomes free', async () => {
  const grid = await Grid.of({ Cores: 1, Dynamic: ['licences.ansys'] })
  grid.sensed = { 'licences.ansys': 2 }
  await grid.submit({ run: 'exit 0 in 20000' })
  const jobId = await grid.submit({ run: LONG, where: 'licences.ansys >= 2' })
  grid.sensed = { 'licences.ansys': 0 }
  await grid.sim.run(60_000)
  expect(grid.begunCount(jobId)).toBe(0)
  grid.sensed = { 'licences.ansys': 2 }
  await grid.sim.run(15_000)
  expect(grid.begunCount(jobId)).toBe(1)
})

test('1,000 unmatched jobs search rarely, and start when a matching node joins', SLOW, async () => {
  const grid = await Grid.of({ Cores: 1 })
  await grid.submit({ run: LONG, where: 'Gpus > 0' }, 1_000)
  await grid.sim.run(300_000)
  const before = grid.searchCount
  await grid.sim.run(400_000)
  expect((grid.searchCount - before) / 400).toBeLessThan(12)
  await grid.add({ Cores: 100, Gpus: 1 })
  await grid.sim.run(10_000)
  expect(grid.nodes.census().running).toBe(100)
})

test('a spread gang stays queued on the same nodes', async () => {
  const grid = await Grid.of(...['a', 'b'].flatMap((Site) => alike(5, { Cores: 1, Site })))
  await grid.submit({ run: LONG, nodes: 10 })
  const jobId = await grid.submit({ run: LONG, nodes: 2, spread: { by: 'Site', min: 2 } })
  const places = await grid.placesOf(jobId)
  expect(places).toHaveLength(2)
  await grid.sim.run(300_000)
  expect(await grid.placesOf(jobId)).toEqual(places)
})

test('holding an array also holds elements that are already queued', async () => {
  const grid = await Grid.of({ Cores: 1 })
  await grid.submit({ run: 'exit 0 in 20000' })
  const array = await grid.submit({ run: 'exit 0 in 10', array: '1-10', 'queue-timeout': '1m' })
  expect(await grid.placesOf(array)).toEqual([1])
  await grid.perform('hold', array)
  await grid.sim.run(120_000)
  expect(grid.begunCount(array)).toBe(0)
  await grid.submit({ run: 'exit 0 in 20000' })
  await grid.perform('release', array)
  await grid.sim.run(40_000)
  expect(grid.controller.view(array)?.state).toBe('done')
})
