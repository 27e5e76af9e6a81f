import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobContext } from '../ports/index.ts'

/** How long to wait for an existing job to get a controller. On a busy machine, an election alone can take 13 s. */
export const TAKEOVER_MS = 20_000
const LOOK_AGAIN_MS = 250
/** How often a waiting search starts over. In between, it asks only the job's replicas. */
const START_OVER_MS = 2_000
/** How long the first stage and later ones may delay the next, which asks more nodes. */
const FIRST_STAGE_MS = 300
const STAGE_MS = 1_500

export interface SearchStages {
  /** Ever wider lists of nodes that may have the job. They are untrusted, since any member can publish an entry. */
  readonly stages: readonly (() => Promise<readonly PeerId[]>)[]
  /** How long the first stage may delay the second. Default: 300 ms, in which known nodes answer. */
  readonly firstStageMs?: number
  /** Calls `request` for each node, with bounded fan-out and a timeout. Never rejects. */
  askEach(nodes: readonly PeerId[], request: (node: PeerId) => Promise<void>): Promise<unknown>
}

export interface SearchPorts extends SearchStages {
  /** A node that is asked before any list is fetched. It delays the search if it does not answer. */
  readonly likely?: PeerId | undefined
  /** Returns the replicas in the job's signed record, if it has one. They may be down. */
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
  const replicas = new Set<PeerId>()
  const withoutJob = new Set<PeerId>()
  const confirm = async (node: PeerId): Promise<PeerId | undefined> => {
    const reply = await context.ask(node, { type: 'who-has', jobId })
    if (reply.type !== 'has') {
      // A new leader may discard a submission that was never acknowledged.
      replicas.delete(node)
      withoutJob.add(node)
    } else if (reply.isController) return node
    else replicas.add(node)
    return undefined
  }
  const search = (...stages: SearchStages['stages']): Promise<PeerId | undefined> =>
    askInStages({ ...ports, stages }, confirm, context)
  let pointers: readonly PeerId[] = []
  let startOverAtMs = -Infinity
  let likely = ports.likely === undefined ? [] : [ports.likely]
  do {
    let controller = await search(async () => [runtime.self, ...likely, ...replicas, ...pointers])
    likely = []
    if (controller === undefined && runtime.nowMs >= startOverAtMs) {
      controller = await search(...ports.stages)
      if (controller === undefined && replicas.size === 0) {
        pointers = await ports.pointers(jobId)
        controller = await search(async () => pointers)
      }
      startOverAtMs = runtime.nowMs + START_OVER_MS
    }
    if (controller !== undefined) return controller
    if (replicas.size === 0 && pointers.every((node) => withoutJob.has(node))) break
    await context.sleep(LOOK_AGAIN_MS)
  } while (runtime.nowMs < untilMs)
  if (replicas.size === 0) throw new RoostError('JOB_NOT_FOUND', `job ${jobId} was not found on any reachable node`)
  throw new RoostError('GROUP_UNREACHABLE', `job ${jobId} exists, but its job log has no leader`, {
    certain: true,
    hint: 'a majority of its replicas must be up; `roost ps` names the machines that are down',
  })
}

/**
 * Asks each node of the stages once, and returns the first result. A stage starts when the previous one has failed or is
 * slow, so a sleeping node delays only a search that finds nothing. That search throws if its last stage does.
 */
export async function askInStages<Found>(
  { stages, askEach, firstStageMs = FIRST_STAGE_MS }: SearchStages,
  ask: (node: PeerId) => Promise<Found | undefined>,
  clock: Pick<JobContext, 'sleep'>,
): Promise<Found | undefined> {
  const asked = new Set<PeerId>()
  const success = Promise.withResolvers<void>()
  let found: Found | undefined
  const request = async (node: PeerId): Promise<void> => {
    if (found !== undefined || asked.has(node)) return
    asked.add(node)
    const answer = await ask(node)
    if (answer === undefined) return
    found ??= answer
    success.resolve()
  }
  const running: Promise<unknown>[] = []
  for (const [index, stage] of stages.entries()) {
    const run = stage().then((nodes) => askEach(nodes, request))
    running.push(run)
    if (index === stages.length - 1) break
    const ended = Promise.allSettled([run]).then(() => {})
    await clock.sleep(index === 0 ? firstStageMs : STAGE_MS, Promise.race([success.promise, ended]))
    if (found !== undefined) return found
  }
  await Promise.race([success.promise, Promise.allSettled(running)])
  if (found === undefined) await running.at(-1)
  return found
}
