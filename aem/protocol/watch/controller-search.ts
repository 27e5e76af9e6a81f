import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobContext } from '../ports/index.ts'

/**
 * The maximum number of nodes queried for one request. In a grid up to this size all nodes are asked, at 10% of the
 * cost of a directory lookup.
 */
export const CONTROLLERS_ASKED_MAX = 64

/** How long to wait for an existing job to get a controller. On a busy machine, an election alone can take 13 s. */
export const TAKEOVER_MS = 20_000
const LOOK_AGAIN_MS = 250

export interface SearchPorts {
  /** Returns the other nodes that are believed to be alive. */
  living(): readonly PeerId[]
  /**
   * Returns the job's possible controllers from the directory. They are untrusted, since any member can publish an
   * entry.
   */
  pointers(jobId: JobId): Promise<readonly PeerId[]>
}

/**
 * Finds the node that claims to control a job. It may be this node, after a failover during the search. The search
 * continues while a replica or the directory knows the job. Throws `GROUP_UNREACHABLE` if no replica takes over in
 * time, or `JOB_NOT_FOUND` if no node has the job.
 */
export async function findController(jobId: JobId, context: JobContext, ports: SearchPorts): Promise<PeerId> {
  const { runtime } = context
  const untilMs = runtime.nowMs + TAKEOVER_MS
  const search = new Search(jobId, context)
  do {
    const living = ports.living()
    const around = async (): Promise<PeerId | undefined> =>
      search.among([runtime.self, ...living.slice(0, CONTROLLERS_ASKED_MAX)])
    const pointed = async (): Promise<PeerId | undefined> => search.pointedTo(await ports.pointers(jobId))
    const controller =
      living.length <= CONTROLLERS_ASKED_MAX
        ? ((await around()) ?? (search.isKept ? undefined : await pointed()))
        : ((await pointed()) ?? (await around()))
    if (controller !== undefined) return controller
    if (!search.isKept && !search.isPointedTo) break
    await context.sleep(LOOK_AGAIN_MS)
  } while (runtime.nowMs < untilMs)
  if (!search.isKept) throw new RoostError('JOB_NOT_FOUND', `job ${jobId} was not found on any reachable node`)
  throw new RoostError('GROUP_UNREACHABLE', `job ${jobId} exists, but its job log has no leader`, {
    certain: true,
    hint: 'a majority of its replicas must be up; `roost ps` names the machines that are down',
  })
}

/** The state of one search for a controller. */
class Search {
  readonly #jobId: JobId
  readonly #context: JobContext
  readonly #withoutJob = new Set<PeerId>()
  isKept = false
  /** Whether the directory names a node that has not denied having the job. */
  isPointedTo = false

  constructor(jobId: JobId, context: JobContext) {
    this.#jobId = jobId
    this.#context = context
  }

  async pointedTo(nodes: readonly PeerId[]): Promise<PeerId | undefined> {
    const controller = await this.among(nodes)
    this.isPointedTo = nodes.some((node) => !this.#withoutJob.has(node))
    return controller
  }

  among(nodes: readonly PeerId[]): Promise<PeerId | undefined> {
    const asking = nodes.map(async (node) => {
      const reply = await this.#context.ask(node, { type: 'who-has', jobId: this.#jobId })
      if (reply.type !== 'has') this.#withoutJob.add(node)
      else if (reply.isController) return node
      else this.isKept = true
      return Promise.reject()
    })
    return Promise.any(asking).catch(() => undefined)
  }
}
