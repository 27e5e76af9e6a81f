import type { PeerId } from '../../../overlay/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import { countOf, type JobView } from '../model/index.ts'
import { asksForLive, asksSensors } from '../placement/index.ts'
import type { JobContext, Leadership } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import type { Sync } from './range-leases.ts'

/** With fewer waiting elements, an array ends before ranges pay off. */
const WAITING_COUNT_MIN = 64
/** How long a node may lease ranges after an element was placed there. Only placement evaluates `where` and `rank`. */
const PERMIT_MS = 60_000

/** Decides whether an array may use ranges, and on which nodes. */
export class RangeRules {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #isInterim: boolean
  /** The verdict on the latest description, which an update can change. */
  #checked: { readonly description: JobDescription; readonly isEligible: boolean } | undefined
  /** When each node's permit ends, and the revision of the array for which it was given. */
  readonly #permits = new Map<PeerId, { readonly untilMs: number; readonly revision: number | undefined }>()

  constructor(context: JobContext, ports: ControllerDependencies, { isInterim }: Leadership) {
    this.#context = context
    this.#ports = ports
    this.#isInterim = isInterim === true
  }

  /** Returns whether to invite the worker of the next element. */
  invites(view: JobView): boolean {
    return countOf(view.array!, 'queued') >= WAITING_COUNT_MIN && this.#isOpen(view)
  }

  /** Notes that ordinary placement has chosen a node. */
  placed({ description }: JobView, id: PeerId): void {
    if (
      !this.#isEligible(description) ||
      asksSensors(description, [{ attributes: this.#ports.nodes.get(id)?.attributes ?? {} }])
    )
      return
    this.#permits.set(id, { untilMs: this.#context.runtime.nowMs + PERMIT_MS, revision: description.revision })
  }

  /** Returns whether a session may get a range. It must know the array's latest update. */
  mayLease(view: JobView, node: PeerId, { revision }: Pick<Sync, 'revision'>): boolean {
    if (revision !== view.description.revision) return false
    const permit = this.#permits.get(node)
    const isPermitted =
      permit !== undefined && permit.revision === revision && this.#context.runtime.nowMs < permit.untilMs
    return isPermitted && this.#isOpen(view) && !this.#ports.blocklist.avoided(view.owner).has(node)
  }

  #isOpen(view: JobView): boolean {
    return this.#isEligible(view.description) && !view.held && !view.cancelling
  }

  #isEligible(description: JobDescription): boolean {
    if (this.#checked?.description !== description) this.#checked = { description, isEligible: isEligible(description) }
    return !this.#isInterim && this.#checked.isEligible
  }
}

function isEligible(job: JobDescription): boolean {
  // If a node is lost, any element of its ranges may have started.
  const mayRunAgain = job.onNodeLoss === 'rerun' && job.retries.nodeLoss > 0
  const needsOwnDecision =
    job.parent?.cores !== undefined ||
    job.queueTimeoutMs !== undefined ||
    job.deadlineMs !== undefined ||
    job.after?.some(({ on }) => on === 'corresponding') ||
    asksForLive(job)
  const isPlain =
    job.nodes === 1 && !(job.gpus?.count || job.exclusive || job.reservation || job.checkpoint || job.interactive)
  return mayRunAgain && isPlain && !needsOwnDecision
}
