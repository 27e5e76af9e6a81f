import type { JobId, UnitOrder } from '../../../../aem/protocol/index.ts'
import type { MemoryDisk, PeerId, Plain, QuotaLimits } from '../../../../overlay/index.ts'
import { DiskTimers, diskWire } from '../../../../sim/engine/index.ts'
import { heartbeatWire, Neighbours } from '../../../../sim/files/neighbours.ts'
import { MachineGroups, type GroupDirectory } from '../../../../sim/groups/index.ts'
import { isFrozen, usedMs } from '../../../../sim/jobs/index.ts'
import { SimulatedQuotas } from '../../../overlay/quota/simulated-quotas.ts'
import { JobGrid, USER, type GridOptions } from '../job-grid.ts'

export const BOB = USER
export const CAROL = USER.replace('user', 'usee')

/** A job grid with a quota ledger. By default it has three machines with four cores each, and no faults. */
export class QuotaGrid {
  readonly quotas: SimulatedQuotas = new SimulatedQuotas(() => this.grid.sim)
  readonly grid: JobGrid

  static async start(limits?: QuotaLimits, options: Partial<GridOptions> = {}): Promise<QuotaGrid> {
    const started = new QuotaGrid(options)
    const { quotas, grid } = started
    const members = new Map(
      Object.entries({ bob: BOB, carol: CAROL }).map(([name, id]) => [id, { id, name, invitedBy: new Set<PeerId>() }]),
    )
    await quotas.change({ members, groups: new Map([['physics', [BOB, CAROL]]]) })
    await quotas.createLedger(grid.ids[0]!)
    await quotas.set({ member: BOB }, limits)
    return started
  }

  private constructor({ machineCount = 3, ...options }: Partial<GridOptions>) {
    const directory: GroupDirectory = new Map()
    const disksOf = new Map<PeerId, Map<string, MemoryDisk>>()
    const startQuotas: GridOptions['startQuotas'] = (node, env) => {
      const disks = disksOf.get(node.self) ?? new Map<string, MemoryDisk>()
      disksOf.set(node.self, disks)
      for (const disk of disks.values()) disk.crash(0)
      const [timers, nodes] = [new DiskTimers(), new Neighbours(() => [...disksOf.keys()])]
      node.mount(diskWire, timers, () => {})
      node.mount(heartbeatWire, nodes, () => {})
      const groups = new MachineGroups({ node, timers, disks, directory, onEvent: () => {} })
      return this.quotas.start({ runtime: node.runtime, groups, nodes, sleep: (delayMs) => env.sleep(delayMs) })
    }
    this.grid = new JobGrid({ seed: 1, machineCount, cores: 4, ...options, startQuotas })
    if (!options.lossShare) for (const machine of this.grid.machines.values()) machine.diskFaultShare = 0
  }

  /** Submits a job that runs for `seconds`, and gives it a second to start. */
  async submit(seconds: number, fields: Record<string, Plain> = {}, { user = BOB, at = 0 } = {}): Promise<JobId> {
    const id = this.grid.submit(this.grid.ids[at]!, { run: `exit 0 in ${seconds * 1_000}`, ...fields }, { user })
    await this.wait(1)
    return id
  }

  wait(seconds: number): Promise<void> {
    return this.grid.sim.run(seconds * 1_000)
  }

  states(...ids: JobId[]): (string | undefined)[] {
    return ids.map((id) => this.grid.view(id)?.state)
  }

  why(id: JobId): string | undefined {
    return this.grid.services.get(this.grid.acknowledged.get(id)!)!.quotaWait(id)
  }

  /** Returns the units whose processes run, whatever the daemons and the ledger believe. */
  running(...owners: string[]): UnitOrder[] {
    return [...this.grid.machines.values()]
      .flatMap(({ started }) => started.filter((process) => !process.exit && !isFrozen(process)))
      .map(({ order }) => order)
      .filter(({ owner }) => owners.includes(owner))
  }

  /** Returns the core-seconds for which a member's processes have really run. */
  coreSeconds(owner: string): number {
    const processes = [...this.grid.machines.values()]
      .flatMap(({ started }) => started)
      .filter(({ order }) => order.owner === owner)
    return (
      processes.reduce((sum, process) => sum + process.order.cores * usedMs(process, this.grid.sim.nowMs), 0) / 1_000
    )
  }
}
