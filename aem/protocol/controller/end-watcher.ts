import { Backoff, FOLLOW_MS, SEEK_BACKOFF, Waker, type JobId } from '../base/index.ts'
import { isFinal, type FinalState, type JobView } from '../model/index.ts'
import { isStopping, type JobContext } from '../ports/index.ts'

export interface EndWatcherPorts {
  readonly context: JobContext
  /** A job that this node controls at the moment. */
  readonly here: (jobId: JobId) => JobView | undefined
  /** How a job ends that another node controls, once it has; rejects where nobody can say at the moment. */
  readonly elsewhere: (jobId: JobId) => Promise<FinalState>
}

/**
 * Tells how jobs end, whoever controls them and however often that changes. Each is watched once, however many wait for it: a job that
 * a thousand others come after costs the grid what one watcher does.
 */
export class EndWatcher {
  readonly #ports: EndWatcherPorts
  readonly #waiting = new Map<JobId, { readonly waker: Waker; readonly end: Promise<FinalState> }>()

  constructor(ports: EndWatcherPorts) {
    this.#ports = ports
  }

  /** Resolves when the job has ended; a job that nobody knows is asked for again and again. Rejects with `CANCELLED` when the daemon stops. */
  of(jobId: JobId): Promise<FinalState> {
    const waiting = this.#waiting.get(jobId)
    if (waiting) return waiting.end
    const waker = new Waker((delayMs, woken) => this.#ports.context.sleep(delayMs, woken))
    const end = this.#watch(jobId, waker).finally(() => this.#waiting.delete(jobId))
    this.#waiting.set(jobId, { waker, end })
    return end
  }

  /** A job that this node controls has ended. */
  ended(jobId: JobId): void {
    this.#waiting.get(jobId)?.waker.wake()
  }

  async #watch(jobId: JobId, waker: Waker): Promise<FinalState> {
    const { context, here, elsewhere } = this.#ports
    const backoff = new Backoff(context.runtime.rng, SEEK_BACKOFF)
    for (;;) {
      const view = here(jobId)
      if (view && isFinal(view.state)) return view.state
      if (view) {
        await waker.wait(FOLLOW_MS)
        continue
      }
      try {
        return await elsewhere(jobId)
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
        await waker.wait(backoff.next())
      }
    }
  }
}
