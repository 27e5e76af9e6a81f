import { availableParallelism } from 'node:os'
import type { Host, OfferLimits } from '../../../overlay/contract/index.ts'
import { CgroupPool, CpuAffinity, GuestPriority, OuterGroup, type HostCapabilities } from '../../execution/index.ts'

type LimitsHost = Pick<Host, 'self' | 'log' | 'lending' | 'trust'>

/** Has the kernel hold all local jobs together to the lent cores and memory, as far as it allows. */
export class ProcessLimits {
  readonly #host: LimitsHost
  readonly #pinnedElsewhere: (() => number) | undefined
  #affinity: CpuAffinity | undefined
  #pool: CgroupPool | undefined
  /** The limits that the cgroup has. */
  #applied: OfferLimits = {}
  #isDedicated = false
  #hasFailed = false
  #outer: OuterGroup | undefined
  priority: GuestPriority | undefined

  constructor(host: LimitsHost, pinnedElsewhere?: () => number) {
    this.#pinnedElsewhere = pinnedElsewhere
    this.#host = host
  }

  /** Returns the capabilities with which units start within the limits. A batch back end does not call this. */
  async confine(
    capabilities: HostCapabilities,
    { isDedicated }: { readonly isDedicated: boolean },
  ): Promise<HostCapabilities> {
    const { self, lending, trust } = this.#host
    this.#isDedicated = isDedicated
    this.#outer = OuterGroup.find()
    this.priority = new GuestPriority((member) => !isDedicated && member !== trust.user, this.#outer)
    this.#affinity = new CpuAffinity(() => lending?.limits.cores, this.#pinnedElsewhere)
    this.#pool = capabilities.cgroups && new CgroupPool(capabilities.cgroups, `lent-${self}`)
    await this.#limitPool(0)
    return { ...capabilities, cgroups: this.#pool, affinity: this.#affinity, priority: this.priority }
  }

  /** Applies the current limits to running processes, which use `usedBytes` of memory. */
  async apply(pids: readonly number[], usedBytes: number): Promise<void> {
    await this.#limitPool(usedBytes)
    await this.#affinity?.pin(pids)
  }

  /** Names the mechanisms that enforce a limit on this machine. */
  describe(resource: 'cpu' | 'memory'): string {
    const mechanisms = [
      this.#pool?.features.has(resource) && !this.#hasFailed && 'cgroup',
      resource === 'cpu' && this.#affinity?.isAvailable && 'CPU affinity',
      resource === 'memory' && this.#affinity && process.platform === 'linux' && 'metering',
    ]
    return mechanisms.filter(Boolean).join(', ') || 'scheduling only'
  }

  /** Describes the priority of other members' jobs. */
  describePriority(): string {
    if (!this.priority || this.#isDedicated) return 'normal priority'
    const problem = this.#outer?.problem
    return `lowest priority${problem ? `, but ${problem}; install roost as a system service` : ''}`
  }

  async close(): Promise<void> {
    this.priority?.stop()
    await this.#pool?.close()
  }

  async #limitPool(usedBytes: number): Promise<void> {
    const { cores, memoryBytes: wantedBytes } = this.#host.lending?.limits ?? {}
    // Below the current use, the kernel would kill jobs that are about to move.
    const memoryBytes = usedBytes > (wantedBytes ?? Infinity) ? this.#applied.memoryBytes : wantedBytes
    if (!this.#hasFailed && cores === this.#applied.cores && memoryBytes === this.#applied.memoryBytes) return
    try {
      // cgroup v1 refuses a quota above that of the daemon's own group.
      await this.#pool?.limit({ cores: cores && Math.min(cores, availableParallelism()), memoryBytes })
      this.#applied = { cores, memoryBytes }
      this.#hasFailed = false
    } catch (cause) {
      if (!this.#hasFailed) this.#host.log.warn({ cause }, 'failed to limit the cgroup of all jobs; will retry')
      this.#hasFailed = true
    }
  }
}
