import type { PeerId } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import { countOf, type JobView } from '../model/index.ts'
import { asksForLive, asksSensors } from '../placement/index.ts'
import type { JobContext, Leadership } from '../ports/index.ts'
import type { ControllerPorts } from './controller-ports.ts'

/** With fewer waiting elements, an array ends before ranges pay off. */
const WAITING_COUNT_MIN = 64
/** How long a node may lease ranges after an element was placed there. Only placement evaluates `where` and `rank`. */
const PERMIT_MS = 60_000

/** Decides whether an array may use ranges, and on which nodes. */
export class RangeRules {
  readonly #context: JobContext
  readonly #ports: ControllerPorts
  readonly #isEligible: boolean
  /** When each node's permit ends. */
  readonly #permits = new Map<PeerId, number>()

  constructor(description: JobDescription, context: JobContext, ports: ControllerPorts, { isInterim }: Leadership) {
    this.#context = context
    this.#ports = ports
    this.#isEligible = !isInterim && isEligible(description)
  }

  /** Returns whether to invite the worker of the next element. */
  invites(view: JobView): boolean {
    return countOf(view.array!, 'queued') >= WAITING_COUNT_MIN && this.#isOpen(view)
  }

  /** Notes that ordinary placement has chosen a node. */
  placed({ description }: JobView, id: PeerId): void {
    if (!this.#isEligible || asksSensors(description, [{ attributes: this.#ports.nodes.get(id)?.attributes ?? {} }]))
      return
    this.#permits.set(id, this.#context.runtime.nowMs + PERMIT_MS)
  }

  mayLease(view: JobView, node: PeerId): boolean {
    const isPermitted = this.#context.runtime.nowMs < (this.#permits.get(node) ?? -Infinity)
    return isPermitted && this.#isOpen(view) && !this.#ports.blocklist.avoided.has(node)
  }

  #isOpen({ held, cancelling, owner, controller, update }: JobView): boolean {
    const { quotas, readsRanges } = this.#ports
    // A range runs the submitted description.
    if (update) return false
    if (!this.#isEligible || held || cancelling || quotas?.rules.computeAccounts(owner).length) return false
    return readsRanges?.(controller) ?? true
  }
}

function isEligible(job: JobDescription): boolean {
  // If a node is lost, any element of its ranges may have started.
  const mayRunAgain = job.onNodeLoss === 'rerun' && job.retries.nodeLoss > 0
  const needsOwnDecision =
    job.array?.atOnce !== undefined ||
    job.parent?.cores !== undefined ||
    job.queueTimeoutMs !== undefined ||
    job.deadlineMs !== undefined ||
    job.after?.some(({ on }) => on === 'corresponding') ||
    asksForLive(job)
  const isPlain =
    job.nodes === 1 && !(job.gpus?.count || job.exclusive || job.reservation || job.checkpoint || job.interactive)
  return mayRunAgain && isPlain && !needsOwnDecision
}
