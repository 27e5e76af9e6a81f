import { JOB_PLUGIN_ATTRIBUTES, unitIdsIn, type JobId } from '../../../../aem/protocol/index.ts'
import type { PeerId, Plain } from '../../../../overlay/index.ts'
import { Simulation, uniformLatency } from '../../../../sim/engine/index.ts'
import { JobNodes, userId, type ResultBugs } from '../../../../sim/jobs/index.ts'
import { OracleGrid } from '../../../../sim/scenario/grids/oracle-grid.ts'

interface Options {
  readonly seed?: number
  readonly nodesCount?: number
  readonly bugs?: ResultBugs
  readonly isLossy?: boolean
}

/** A simulated grid with real job logs, whose machines are named n0, n1 and so on. The odd ones have the label `Odd`. */
export class CustodyGrid {
  readonly sim: Simulation
  readonly nodes: JobNodes
  readonly #grid: OracleGrid

  constructor({ seed = 1, nodesCount = 5, bugs = {}, isLossy = false }: Options = {}) {
    this.sim = new Simulation({
      seed,
      codecMode: 'strict',
      latency: uniformLatency({ minMs: 1, maxMs: 30 }),
      ...(isLossy && { lossShare: 0.01, duplicateShare: 0.02 }),
      replay: `ROOST_SEED=${seed} vitest run test/aem/protocol/custody`,
    })
    this.nodes = new JobNodes(this.sim, bugs, { hasResults: true })
    const machine = (index: number) => ({
      name: `n${index}`,
      attributes: { ...JOB_PLUGIN_ATTRIBUTES, Name: `n${index}`, Cores: 4, Odd: index % 2 === 1 },
    })
    this.#grid = new OracleGrid(this.sim, {
      population: { machine } as never,
      nodesCount,
      onStart: (_, nodes, host) => void this.nodes.mount(host, { nodes, cores: 4 }),
    })
    while (this.#grid.nodesCount < nodesCount) this.#grid.add()
  }

  get results() {
    return this.nodes.results!
  }

  id(index: number): PeerId {
    return this.#grid.idAt(index)
  }

  indexOf(id: PeerId): number {
    return this.#grid.indexOf(id)
  }

  isUp(index: number): boolean {
    return this.#grid.isUp(index)
  }

  crash(index: number): void {
    if (!this.isUp(index)) return
    this.#grid.crash(index)
    this.nodes.crash(this.id(index), { withPower: false })
  }

  restart(index: number): void {
    if (!this.isUp(index)) this.#grid.restart(index)
  }

  /** Destroys a machine, and revokes it. */
  remove(index: number): void {
    if (this.isUp(index)) this.#grid.crash(index)
    this.nodes.crash(this.id(index), { withPower: true })
    this.results.destroyDisk(this.id(index))
    this.nodes.removed.add(this.id(index))
  }

  /** Runs the simulation until some work that a node does has ended. */
  async settled<Result>(start: () => Promise<Result>): Promise<Result> {
    let outcome: { result: Promise<Result> } | undefined
    this.sim.act(0, () => {
      const result = start()
      void Promise.allSettled([result]).then(() => (outcome = { result }))
    })
    for (let step = 0; step < 600 && !outcome; step++) await this.sim.run(500)
    if (!outcome) throw new Error('the work did not end within five minutes')
    return outcome.result
  }

  /** Runs a job to its end. */
  async run(at: number, fields: Record<string, Plain>): Promise<JobId> {
    await this.sim.run(5_000)
    const id = await this.settled(() =>
      this.nodes.submitOnce(this.id(at), { run: 'exit 0 in 500', ...fields }, userId(1)),
    )
    await this.sim.run(20_000)
    return id
  }

  /** Asks a machine to delete all its results, and returns whether it could. */
  shedAll(index: number, options?: object): Promise<boolean> {
    return this.results.shed(this.id(index), [...this.results.disks.get(this.id(index))!.keys()], options)
  }

  /** Returns what a job's controller says about its results, with indexes for nodes. */
  statusOf(id: JobId) {
    const agent = [...this.nodes.services.values()].find((one) => one.view(id))!
    const status = agent.results.statusOf(agent.view(id)!)!
    return { ...status, holders: status.holders.map((node) => this.indexOf(node)).toSorted() }
  }

  /** Lists the units whose results a job's log wants kept. */
  wantedOf(id: JobId): string[] {
    return Object.values(this.nodes.survivingView(id)?.results?.wanted ?? {}).flatMap((units) => [
      ...unitIdsIn(id, units),
    ])
  }

  holdersOf(unitId: string): number[] {
    return this.results
      .holdersOf(unitId)
      .map((node) => this.indexOf(node))
      .toSorted()
  }
}
