import type { Caller, JobCaller } from '../../../overlay/contract/index.ts'
import { RoostError, type Attributes } from '../../../overlay/index.ts'
import type { Size } from '../../protocol/index.ts'
import type { SentEvent } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'

type Dependencies = Pick<ApiDependencies, 'agent'>

/** Serves the requests that a program makes about its own job, through its unit's socket. */
export class InJobApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** An event of a program to all who listen to its own job. */
  async send(event: SentEvent, { caller }: ApiRequest): Promise<void> {
    await this.#dependencies.agent.sendFrom(jobOf(caller).unit, event)
  }

  /** What a program says of itself. */
  measure(metrics: Attributes, { caller }: ApiRequest): void {
    this.#dependencies.agent.measured(jobOf(caller).unit, metrics)
  }

  /** Another size of its own job, for a program in it. */
  async resize(size: Size, { caller }: ApiRequest): Promise<void> {
    await this.#dependencies.agent.resizeFrom(jobOf(caller).unit, size)
  }
}

/** The unit that asks by its socket. */
export function jobOf({ job }: Caller): JobCaller {
  if (job) return job
  throw new RoostError('DENIED', 'this route is only available inside a job', {
    hint: 'outside a job, use `roost event`, `roost events -f` or `roost resize`',
  })
}
