import type { Caller, JobCaller, UnitMeters } from '../../../overlay/contract/index.ts'
import { RoostError, type Attributes } from '../../../overlay/index.ts'
import type { Size } from '../../protocol/index.ts'
import type { SentEvent } from '../http/index.ts'
import type { ApiDependencies, ApiRequest } from './context.ts'

type Dependencies = Pick<ApiDependencies, 'agent'> & { readonly meters: Pick<UnitMeters, 'publish'> }

/** Serves the requests that a program makes about its own job, through its unit's socket. */
export class InJobApi {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Sends a custom event to everyone who follows the caller's job. */
  async send(event: SentEvent, { caller }: ApiRequest): Promise<void> {
    await this.#dependencies.agent.sendFrom(jobOf(caller).unit, event)
  }

  /** Records custom metrics for the calling unit. */
  measure(metrics: Attributes, { caller }: ApiRequest): void {
    this.#dependencies.meters.publish(jobOf(caller).unit, metrics)
  }

  /** Resizes the caller's job. */
  async resize(size: Size, { caller }: ApiRequest): Promise<void> {
    await this.#dependencies.agent.resizeFrom(jobOf(caller).unit, size)
  }
}

/** Returns the job and unit of a request made through a unit's socket. Throws `DENIED` for any other caller. */
export function jobOf({ job }: Caller): JobCaller {
  if (job) return job
  throw new RoostError('DENIED', 'this route is only available inside a job', {
    hint: 'outside a job, use `roost job event`, `roost job events -f` or `roost job resize`',
  })
}
