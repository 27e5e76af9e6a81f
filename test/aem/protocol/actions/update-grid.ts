import type { JobChanges, JobId, JobView, StartEstimate, UnitOrder } from '../../../../aem/protocol/index.ts'
import { submittedIdOf } from '../../../../aem/protocol/index.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'

/** A grid without faults whose jobs are submitted at the first machine. Default: one machine with one core. */
export class UpdateGrid extends JobGrid {
  static async start(options: Partial<GridOptions> = {}): Promise<UpdateGrid> {
    const grid = new UpdateGrid({ seed: 1, machineCount: 1, cores: 1, ...options })
    for (const machine of grid.machines.values()) machine.diskFaultShare = 0
    await grid.wait(options.isReplicated ? 10 : 1)
    return grid
  }

  wait(seconds: number): Promise<void> {
    return this.sim.run(seconds * 1_000)
  }

  /** Submits a job that needs `seconds`, and gives it a second to start. */
  async add(seconds: number, fields: Record<string, Plain> = {}): Promise<JobId> {
    const id = this.submit(this.ids[0]!, { run: `exit 0 in ${seconds * 1_000}`, ...fields })
    await this.wait(1)
    return id
  }

  /** Returns the orders with which a job's units started. */
  ordersOf(id: JobId): UnitOrder[] {
    return [...this.machines.values()]
      .flatMap(({ started }) => started.map(({ order }) => order))
      .filter(({ jobId }) => submittedIdOf(jobId) === id)
  }

  estimate(id: JobId): StartEstimate | undefined {
    return this.services.get(this.ids[0]!)!.estimate(this.view(id)!)
  }
}

/** Sends the next revision of a job to the first machine, and runs the grid until it answers. */
export function update(grid: JobGrid, jobId: JobId, changes: JobChanges, signer?: string): Promise<JobView> {
  const agent = grid.services.get(grid.ids[0]!)!
  const statement = grid.statement('job.update', { jobId, ...nextRevision(agent.view(jobId), changes) }, signer)
  return grid.sim.runTask(() => agent.perform('update', jobId, statement), 60_000)
}

export function nextRevision(view: JobView | undefined, changes: JobChanges): Record<string, Plain> {
  return { revision: (view?.update?.revision ?? 0) + 1, changes: { ...view?.update?.changes, ...changes } }
}
