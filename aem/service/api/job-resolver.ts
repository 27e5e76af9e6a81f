import type { Caller } from '../../../overlay/contract/index.ts'
import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { isJobId, isJobNumber, splitElement, type JobId } from '../../protocol/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'
import { findByNumber } from './job-numbers.ts'

/** Maximum number of ids returned for a prefix. Two are enough to show that it is ambiguous. */
const KEPT_COUNT_MAX = 10

type Dependencies = Pick<ApiDependencies, 'agent' | 'controllers' | 'logGroups' | 'archive'>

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
    const { agent, controllers, logGroups } = this.#dependencies
    await logGroups.waitForTakeover()
    try {
      return { id: agent.resolve(prefix) }
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'JOB_NOT_FOUND') throw thrown
      const text = prefix.toLowerCase()
      if (isJobId(text) && (await agent.answersFor(text))) return { id: text }
      if (caller.via === 'peer' || text === '') throw thrown
      const [id, other] = logGroups.ids(text)
      if (id !== undefined && other === undefined) return controllers.resolve(id)
      return controllers.resolve(text, isJobId(text) ? [] : await this.storedIds(text))
    }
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
