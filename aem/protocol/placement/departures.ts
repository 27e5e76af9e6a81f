import { type PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import { LEAVING_COUNT_MAX } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'

/** How long a node's next request gathers jobs. Longer saves requests, but a node may offer its room to more of them. */
const GATHER_MS = 50

/**
 * Takes cancelled jobs out of node queues. The first leaves at once, and those that follow share requests. Only a job
 * that never queues again may leave this way, because a late request would remove its new entry.
 */
export class Departures {
  readonly #context: JobContext
  /** The jobs that each node has yet to be told about. A node is listed while requests are being sent to it. */
  readonly #unsent = new Map<PeerId, JobId[]>()

  constructor(context: JobContext) {
    this.#context = context
  }

  add(node: PeerId, jobId: JobId): void {
    const unsent = this.#unsent.get(node)
    if (unsent) return void unsent.push(jobId)
    const jobIds = [jobId]
    this.#unsent.set(node, jobIds)
    inBackground(this.#context, jobId, this.#sendAll(node, jobIds))
  }

  async #sendAll(node: PeerId, unsent: JobId[]): Promise<void> {
    try {
      while (unsent.length > 0) {
        // A node that misses a request finds out when it makes an offer.
        await this.#send(node, unsent.splice(0, LEAVING_COUNT_MAX)).catch(unlessStopping)
        if (unsent.length < LEAVING_COUNT_MAX) await this.#context.sleep(GATHER_MS)
      }
    } finally {
      this.#unsent.delete(node)
    }
  }

  async #send(node: PeerId, [jobId, ...others]: readonly JobId[]): Promise<void> {
    await this.#context.ask(node, { type: 'leave', jobId: jobId!, ...(others.length > 0 && { others }) })
  }
}
