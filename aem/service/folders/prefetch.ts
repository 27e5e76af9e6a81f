import type { Host } from '../../../overlay/contract/index.ts'
import { BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import {
  arranged,
  elementCountOf,
  hasLargeFolder,
  pauseFor,
  whereOf,
  type JobDescription,
  type JobPolicy,
  type LendingPort,
} from '../../protocol/index.ts'

/** The most likely workers that get a folder before its job is placed. Further ones join the chain when they start. */
const WORKERS_COUNT_MAX = 64
/** Extra candidates, among which those that need the folder anyway are preferred. */
const SPARE_COUNT = 50
const SEARCH_MS = 1_000
/** How many directories' workers are remembered. The oldest is forgotten first. */
const DIRECTORIES_COUNT_MAX = 100

/** A job that its owner is about to submit. */
export interface PlannedJob {
  readonly owner: string
  readonly description: JobDescription
}

export interface PrefetchDependencies {
  readonly host: Host
  readonly sandboxBytesMax: number | undefined
  readonly policyOf: (job: PlannedJob) => JobPolicy
  readonly lending: () => (LendingPort & { readonly diskBytes: number }) | undefined
}

/** Chooses the nodes that get a large folder while it is uploaded, and decides whether this node takes one. */
export class FolderPrefetch {
  readonly #dependencies: PrefetchDependencies
  readonly #workers = new BoundedMap<string, readonly PeerId[]>(DIRECTORIES_COUNT_MAX)

  constructor(dependencies: PrefetchDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns the nodes that were last chosen for a job's directory. Placement prefers them. */
  workersOf(job: PlannedJob): readonly PeerId[] {
    return this.#workers.get(directoryKey(job)) ?? []
  }

  /** Returns the nodes that could start a job now. Among equals, it prefers earlier workers and then `replicas`. */
  async chooseWorkers(job: PlannedJob, replicas: readonly PeerId[]): Promise<readonly PeerId[]> {
    const { host, policyOf } = this.#dependencies
    const { description } = job
    const { nodes, cores, array, rank, arrangement, hold, after, beginMs, reservation } = description
    if (description.each?.ownInput) return []
    // Nothing can be said about the nodes of a job that starts later, or that follows its environment.
    if (!hasLargeFolder(description) || hold || after?.length || beginMs || reservation || description.envFrom)
      return []
    let unitsCount = nodes * (array ? Math.min(elementCountOf(array), array.atOnce ?? Infinity) : 1)
    const count = Math.min(unitsCount, WORKERS_COUNT_MAX) + SPARE_COUNT
    const query = { where: whereOf(description), count, ...(rank !== undefined && { rank }) }
    const { candidates } = await host.nodes.find(query, { timeoutMs: SEARCH_MS })
    const denials = await policyOf(job).denialsOn(candidates)
    const earlier = this.workersOf(job)
    const nearness = (id: PeerId): number => 2 * Number(earlier.includes(id)) + Number(replicas.includes(id))
    const allowed = candidates
      .filter(({ id }) => !denials.has(id))
      .sort((one, other) => other.rank - one.rank || nearness(other.id) - nearness(one.id))
    const workers: PeerId[] = []
    for (const { id, attributes } of arrangement ? arranged(allowed, nodes, arrangement) : allowed) {
      if (unitsCount <= 0 || workers.length === WORKERS_COUNT_MAX) break
      workers.push(id)
      unitsCount -= nodes > 1 ? 1 : Math.floor(Number(attributes['FreeCores']) / cores) || 1
    }
    if (workers.length < Math.min(nodes, WORKERS_COUNT_MAX)) return []
    this.#workers.renew(directoryKey(job), workers)
    return workers
  }

  /** Throws `DENIED` unless the policies and this machine's owner would let a job stage its folder here now. */
  async authorize(job: PlannedJob): Promise<void> {
    const { host, policyOf } = this.#dependencies
    await policyOf(job).requireOn({ id: host.self, attributes: host.nodes.get(host.self)?.attributes ?? {} })
    const refusal = this.#refusalOf(job)
    if (refusal !== undefined) throw new RoostError('DENIED', `this node does not take the folder: ${refusal}`)
  }

  #refusalOf({ owner, description: { cores, limits, stage } }: PlannedJob): string | undefined {
    const { host, sandboxBytesMax } = this.#dependencies
    const lending = this.#dependencies.lending()
    if (cores > (lending?.limits?.cores ?? Infinity) || lending?.limits?.memoryBytes === 0)
      return 'it lends less than the job requests'
    // The folder takes space twice: in the store and in the sandbox.
    const lentBytes = ((host.lending?.disk.jobsBytes ?? Infinity) - (lending?.diskBytes ?? 0)) / 2
    const bytesMax = Math.min(lentBytes, limits.diskBytes ?? Infinity, sandboxBytesMax ?? Infinity)
    if ((stage.snapshot?.bytes ?? 0) > bytesMax) return 'it exceeds the disk limit'
    return lending?.refusal ?? pauseFor(lending, owner)?.reason
  }
}

function directoryKey({ owner, description }: PlannedJob): string {
  return `${owner} ${description.stage.directory}`
}
