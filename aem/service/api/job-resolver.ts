import { setTimeout as sleep } from 'node:timers/promises'
import type { Caller } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import { isJobId, isJobNumber, splitElement, submittedIdOf, type JobId } from '../../protocol/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { findByNumber } from './job-numbers.ts'
import { describeOutage } from './stale-jobs.ts'

/** Maximum number of ids returned for a prefix. Two are enough to show that it is ambiguous. */
const KEPT_COUNT_MAX = 10
/** How long the search for a controller continues if this node's replica shows that the job's log has no quorum. */
const NO_QUORUM_MS = 5_000

type Dependencies = Pick<ApiDependencies, 'self' | 'nodes' | 'agent' | 'controllers' | 'logGroups' | 'archive'>

/**
 * Resolves an id prefix or a job number to a job and its controller. A request from a peer is resolved locally, so that requests
 * cannot loop.
 */
export class JobResolver {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  async resolve(text: string, { caller }: ApiRequest): Promise<JobLocation> {
    const { submitted, element } = splitElement(caller.via === 'peer' ? text : await this.#replaceNumber(text))
    const { id, ...where } = await this.#placeSubmitted(submitted, caller)
    return { id: `${id}${element}`, ...where }
  }

  async #replaceNumber(text: string): Promise<string> {
    const { submitted, element } = splitElement(text)
    if (!isJobNumber(submitted)) return text
    await this.#dependencies.logGroups.waitForTakeover()
    return (await findByNumber(Number(submitted), element, this.#dependencies)) ?? text
  }

  async #placeSubmitted(prefix: string, caller: Caller): Promise<JobLocation> {
    const { agent, logGroups } = this.#dependencies
    await logGroups.waitForTakeover()
    try {
      return { id: agent.resolve(prefix) }
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'JOB_NOT_FOUND') throw thrown
      const text = prefix.toLowerCase()
      if (isJobId(text) && (await agent.answersFor(text))) return { id: text }
      if (caller.via === 'peer' || text === '') throw thrown
      return this.#searchOrExplain(text)
    }
  }

  async #search(text: string): Promise<JobLocation> {
    const { controllers, logGroups } = this.#dependencies
    if (isJobId(text)) return controllers.resolve(text)
    const [id, other] = logGroups.ids(text)
    if (id !== undefined && other === undefined) return controllers.resolve(id)
    return controllers.resolve(text, await this.storedIds(text))
  }

  /** Searches for a job's controller. If the job is known here, a failure names the machines that it waits for. */
  async #searchOrExplain(text: string): Promise<JobLocation> {
    const ended = new AbortController()
    const search = this.#search(text).catch(async (thrown: unknown) => {
      const isMissing = ['JOB_NOT_FOUND', 'GROUP_UNREACHABLE', 'PEER_UNREACHABLE'].includes(asRoostError(thrown).code)
      throw (isMissing && (await this.#outageOf(text))) || thrown
    })
    const early = sleep(NO_QUORUM_MS, undefined, { signal: ended.signal, ref: false }).then(async () => {
      const outage = await this.#outageOf(text)
      return outage?.data?.['hasNoQuorum'] ? Promise.reject(outage) : search
    })
    return Promise.race([search, early]).finally(() => ended.abort())
  }

  /** Returns an error for a job that this node knows from its log or from a unit, if machines that it needs are down. */
  async #outageOf(prefix: string): Promise<RoostError | undefined> {
    const { agent, logGroups, nodes } = this.#dependencies
    const isDown = (id: PeerId): boolean => ['dead', 'left'].includes(nodes.get(id)?.state ?? '')
    const stored = (await logGroups.stored()).find(({ log }) => log.jobs().some((id) => id.startsWith(prefix)))
    const order = agent
      .knownUnits()
      .find(({ status }) => !status.isSettled && submittedIdOf(status.order.jobId).startsWith(prefix))?.status.order
    const needed = stored?.voters ?? (order ? [order.controller] : [])
    // Right after a start, this node has not heard from the others.
    if (needed.every((id) => nodes.get(id)?.state === 'alive')) return undefined
    const reason = describeOutage(stored, order?.controller, this.#dependencies)
    return new RoostError('GROUP_UNREACHABLE', `job ${prefix} has no controller: ${reason}`, {
      certain: true,
      data: { hasNoQuorum: stored !== undefined && 2 * needed.filter(isDown).length >= needed.length },
      hint: 'switch on or upgrade what `roost nodes` does not list as alive; if a machine is lost for good, run `roost recover`',
    })
  }

  /** Returns matching ids of jobs whose logs are stored on this node, whether or not they have a controller. */
  async storedIds(prefix: string): Promise<JobId[]> {
    const { logGroups, archive } = this.#dependencies
    const ids = new Set([...logGroups.ids(prefix), ...(await archive.ids(prefix, KEPT_COUNT_MAX))])
    return [...ids].slice(0, KEPT_COUNT_MAX)
  }
}

/** A job's full id and its controller. `controller` is absent if it is this node. */
export interface JobLocation {
  readonly id: JobId
  readonly controller?: PeerId
}
