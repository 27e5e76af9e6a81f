import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobContext } from '../ports/index.ts'

/** Nodes that are asked for one answer. A grid of no more is asked as a whole, which costs a tenth of a look into the directory. */
export const CONTROLLERS_ASKED_MAX = 64

/** How long a job that is there is looked for while nobody controls it. On a busy machine an election alone may take 13 s. */
export const TAKEOVER_MS = 20_000
const LOOK_AGAIN_MS = 250

export interface SearchPorts {
  /** The others that this node takes for alive. */
  living(): readonly PeerId[]
  /** Who may control a job as the directory has it; nobody where that does not know. Any member may have put it there. */
  pointers(jobId: JobId): Promise<readonly PeerId[]>
}

/**
 * The node that says of itself that it controls a job. That may be this one, which may have taken it over since it began to look. A job that somebody keeps, or that
 * the directory knows, is waited for: `GROUP_UNREACHABLE` where nobody takes it over in time, `JOB_NOT_FOUND` where there is no sign of it.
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

/** What has been heard of one job. */
class Search {
  readonly #jobId: JobId
  readonly #context: JobContext
  readonly #unknowing = new Set<PeerId>()
  isKept = false
  /** Whether the directory names somebody who has not denied it. */
  isPointedTo = false

  constructor(jobId: JobId, context: JobContext) {
    this.#jobId = jobId
    this.#context = context
  }

  async pointedTo(nodes: readonly PeerId[]): Promise<PeerId | undefined> {
    const controller = await this.among(nodes)
    this.isPointedTo = nodes.some((node) => !this.#unknowing.has(node))
    return controller
  }

  among(nodes: readonly PeerId[]): Promise<PeerId | undefined> {
    const asking = nodes.map(async (node) => {
      const reply = await this.#context.ask(node, { type: 'who-has', jobId: this.#jobId })
      if (reply.type !== 'has') this.#unknowing.add(node)
      else if (reply.isController) return node
      else this.isKept = true
      return Promise.reject()
    })
    return Promise.any(asking).catch(() => undefined)
  }
}
