import type { Host } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import {
  estimateFromQueues,
  queuePlace,
  quotaShortageOf,
  readDescription,
  requireWithinQuota,
  unitSizeOf,
  type JobDescription,
  type QueuePlace,
} from '../../protocol/index.ts'
import { boundedJson, type Prospect, type Why } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import type { JobExplainer } from './why.ts'

/** How many more busy nodes than a job needs are asked for its place in their queues. */
const SPARE_NODES_COUNT = 32
const ASK_MS = 3_000
const PLACE_BYTES_MAX = 4_096

interface Dependencies extends Pick<
  ApiDependencies,
  'agent' | 'controllers' | 'logGroups' | 'policyOf' | 'remoteJobs' | 'requireWithinQueue'
> {
  readonly host: Pick<Host, 'self' | 'runtime' | 'quotas' | 'isClient'>
  readonly explainer: Pick<JobExplainer, 'ofDescription'>
}

/** Estimates when jobs would start if they were submitted now. It changes nothing on any node. */
export class Prospects {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Throws what a submission would, or `UNSCHEDULABLE` if too few of the grid's nodes could ever run the job. */
  async of(raw: unknown, call: ApiRequest): Promise<Prospect> {
    const {
      host: { runtime, quotas, isClient },
      logGroups,
      policyOf,
      explainer,
      remoteJobs,
    } = this.#dependencies
    const [description, owner] = [readDescription(raw), call.caller.member?.id]
    if (owner === undefined)
      throw new RoostError('NOT_MEMBER', 'no member is logged in on this machine', { hint: 'run `roost vo login`' })
    if (!isClient) logGroups.requireAccepting()
    policyOf({ owner, description }).require()
    if (quotas) requireWithinQuota(quotas, owner, description, runtime.wallMs)
    const { reservation, beginMs = 0 } = description
    if (reservation !== undefined) {
      this.#dependencies.requireWithinQueue(owner, description)
      const { reserved } = await remoteJobs.look(reservation)
      return {
        atMs: Math.max(reserved?.fromMs ?? 0, beginMs, runtime.wallMs),
        basis: 'its reservation',
        isBlocked: false,
      }
    }
    const prospect = await this.#onNodes(description, owner, await explainer.ofDescription(raw, call))
    const shortage = quotas && (await quotaShortageOf(quotas, owner, description, runtime.wallMs))
    if (shortage) return { basis: `it would wait for quota: ${shortage}`, isBlocked: true }
    const beginsLater = beginMs > (prospect.atMs ?? Infinity)
    return beginsLater ? { atMs: beginMs, basis: 'its begin time, if nodes are free then', isBlocked: false } : prospect
  }

  /** Returns the place that a new job would get in this node's queue. */
  placeFor(request: unknown): QueuePlace {
    return this.#dependencies.agent.placeFor(request)
  }

  async #onNodes(description: JobDescription, owner: string, why: Why): Promise<Prospect> {
    const { wantedCount, nodes, headline, isWhole } = why
    const asOfMs = Math.floor(this.#dependencies.host.runtime.wallMs)
    const ofKind = (...kinds: Why['nodes'][number]['kind'][]): Why['nodes'] =>
      nodes.filter(({ kind }) => kinds.includes(kind))
    const missingCount = wantedCount - ofKind('free').length
    if (missingCount <= 0) return { atMs: asOfMs, basis: 'the nodes that are free now', isBlocked: false }
    const busy = ofKind('busy', 'reserved')
    if (isWhole && busy.length + ofKind('unreachable', 'draining', 'avoided').length < missingCount)
      throw new RoostError('UNSCHEDULABLE', headline, { hint: "change the job's requirements, or use another grid" })
    if (busy.length < missingCount) return { basis: headline, isBlocked: true }
    const { priority = 0, limits } = description
    const request = { ...unitSizeOf(description), claim: { owner, priority, waitedMs: 0, limitMs: limits.timeMs } }
    const asked = busy
      .toSorted((one, other) => (one.roomAtMs ?? Number.MAX_VALUE) - (other.roomAtMs ?? Number.MAX_VALUE))
      .slice(0, missingCount + SPARE_NODES_COUNT)
    const queues = await Promise.all(
      asked.map(async ({ id, roomAtMs }) => {
        // If the node does not answer, the end of its running units is all that is known.
        const fallback = {
          aheadCount: 0,
          isGuess: false,
          ...(roomAtMs !== undefined && { roomInMs: roomAtMs - asOfMs }),
        }
        return { node: id, asOfMs, ...(await this.#placeAt(id, request).catch(() => fallback)) }
      }),
    )
    const nameOf = (node: string): string => nodes.find(({ id }) => id === node)?.name || node
    return { ...estimateFromQueues(missingCount, { queues, nameOf }), isBlocked: false }
  }

  async #placeAt(node: string, request: object): Promise<QueuePlace> {
    const { host, controllers } = this.#dependencies
    if (node === host.self) return this.placeFor(request)
    const response = await controllers.ask(node, '/room/place', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(ASK_MS),
    })
    return queuePlace(await boundedJson(response, PLACE_BYTES_MAX), 'place')
  }
}
