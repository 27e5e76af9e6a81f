import { asRoostError, backoffMs, BoundedMap, Mutex, VOLUME_GRANT_MS, type GrantEnd } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { grantEndsOf, isFinal, type JobView } from '../model/index.ts'
import { inBackground, retryForever, unlessStopping, type JobContext } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import type { JobTable } from './job-table.ts'

/** The first and the longest pause before a volume is asked again. */
const RETRY = { firstMs: 1_000, lastMs: 10 * 60_000 } as const
const VOLUMES_COUNT_MAX = 1_000
/** The refusals that mean that the grant does not count either. */
const FINAL_CODES: ReadonlySet<string> = new Set(['SIGNATURE_INVALID', 'CREDENTIAL_EXPIRED', 'CREDENTIAL_REVOKED'])

/**
 * Ends a job's volume grants once it and all its descendants, which share them, have ended. By then their units have
 * saved their mounts and outputs, or have been given up. The log records the volumes' acknowledgement, so the next
 * controller continues.
 */
export class GrantEnder {
  readonly #context: JobContext
  readonly #endGrant: ControllerDependencies['endGrant']
  readonly #table: Pick<JobTable, 'get' | 'childrenOf'>
  readonly #ending = new Set<JobId>()
  /** Jobs take turns at each volume, so that one that is down is asked only once at a time. */
  readonly #turns = new BoundedMap<string, Mutex>(VOLUMES_COUNT_MAX)

  constructor(
    context: JobContext,
    { endGrant }: Pick<ControllerDependencies, 'endGrant'>,
    table: Pick<JobTable, 'get' | 'childrenOf'>,
  ) {
    this.#context = context
    this.#endGrant = endGrant
    this.#table = table
  }

  /** Ends the grants that an ended job has used, unless others of its family still need them. */
  review({ id, description }: JobView): void {
    const job = this.#table.get(description.parent?.job ?? id)
    if (!job || !this.#endGrant || !isFinal(job.view.state) || job.view.haveGrantsEnded) return
    const ends = grantEndsOf(job.keyed.body)
    if (ends.length === 0 || this.#ending.has(job.id)) return
    if (!this.#table.childrenOf(job.id).every(({ view }) => isFinal(view.state))) return
    this.#ending.add(job.id)
    inBackground(
      this.#context,
      job.id,
      this.#endAll(job, ends).finally(() => this.#ending.delete(job.id)),
    )
  }

  async #endAll(job: ControlledJob, ends: readonly GrantEnd[]): Promise<void> {
    await Promise.all(
      ends.map((end) => {
        const turns = this.#turns.get(end.volume) ?? new Mutex()
        this.#turns.set(end.volume, turns)
        return turns.run(() => this.#end(job.view, end))
      }),
    )
    await retryForever(this.#context, job.id, async () => {
      if (this.#table.get(job.id)) await job.append(() => ({ type: 'grants-ended' }))
    })
  }

  /** Asks a volume until it acknowledges, or the grant has expired. */
  async #end({ id, owner, endedAtMs = 0 }: JobView, end: GrantEnd): Promise<void> {
    const { runtime, sleep, onError } = this.#context
    for (let triesCount = 0; runtime.wallMs < endedAtMs + VOLUME_GRANT_MS; triesCount++)
      try {
        return await this.#endGrant!(owner, end)
      } catch (thrown) {
        unlessStopping(thrown)
        const { code } = asRoostError(thrown)
        if (FINAL_CODES.has(code)) return
        // A volume that is not found may only be switched off, but more often its name was mistyped.
        if (triesCount === 0 && code !== 'VOLUME_NOT_FOUND') onError(id, thrown)
        await sleep(backoffMs(triesCount, RETRY.firstMs, RETRY.lastMs))
      }
  }
}
