// Estimates for how much of their up time machines are served. Each machine makes requests at uniformly random moments,
// so the share of those that are served is an estimate of the share of its time.
import { divide } from '../../metrics/index.ts'
import type { Section } from '../scenario.ts'
import type { Host, LabGrid } from './lab-grid.ts'

/** A request that ends within this time has waited neither for a failover nor for a machine. */
export const PROMPT_MS = 1_000

interface Sample {
  /** Whether more than half of the servers were up and on the same network as the machine. */
  readonly hasServers: boolean
  readonly isServed: boolean
  readonly isPrompt: boolean
}

export class ServiceTime {
  readonly #grid: LabGrid
  readonly #samples: Sample[] = []

  constructor(grid: LabGrid) {
    this.#grid = grid
  }

  /**
   * Records a request that has just begun, and that resolves to whether it succeeded. Compression shortens absences,
   * so a slow request does not count as served if a machine or the network came back meanwhile.
   */
  async sample(host: Host, request: Promise<boolean>): Promise<void> {
    const grid = this.#grid
    const startMs = grid.simulation.nowMs
    const hadServers = this.#reachesServers(host)
    const checked = grid.sleep(PROMPT_MS).then(() => host.upSinceMs <= startMs)
    const hasSucceeded = await request
    const isPrompt = hasSucceeded && grid.simulation.nowMs - startMs <= PROMPT_MS
    const isUnaided = grid.returnedMs <= startMs && host.upSinceMs <= startMs
    const isServed = isPrompt || (hasSucceeded && isUnaided)
    // A request says nothing if its own machine left at once.
    if (isPrompt || (await checked)) this.#samples.push({ hasServers: hadServers, isServed, isPrompt })
  }

  measure(): Section {
    const shareOf = (some: readonly Sample[], claim: 'isServed' | 'isPrompt'): number | null =>
      divide(some.filter((sample) => sample[claim]).length, some.length)
    const withServers = this.#samples.filter(({ hasServers }) => hasServers)
    return {
      samples: this.#samples.length,
      servedTimeShare: shareOf(this.#samples, 'isServed'),
      promptTimeShare: shareOf(this.#samples, 'isPrompt'),
      withServerTimeShare: shareOf(withServers, 'isServed'),
    }
  }

  #reachesServers(host: Host): boolean {
    const isCutOff = ({ connectedSinceMs }: Host): boolean => connectedSinceMs === Infinity
    const servers = this.#grid.hosts.filter(({ role }) => role === 'server')
    const reached = servers.filter((one) => one.upSinceMs < Infinity && isCutOff(one) === isCutOff(host))
    return 2 * reached.length > servers.length
  }
}
