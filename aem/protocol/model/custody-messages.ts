import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { jobId, REASON_CHARS_MAX, wallMs } from '../base/index.ts'
import { parseJobEvent } from './events.ts'
import { receiptChain } from './receipts.ts'
import { unitSet, UNIT_SET_COUNT_MAX } from './unit-set.ts'

/** The most reports in one request. Together they name at most `UNIT_SET_COUNT_MAX` units. */
export const CUSTODY_REPORTS_MAX = 64
/** The most nodes that a report or an order names. */
export const CUSTODY_NODES_MAX = 64

const nodes = shape.list(shape.peerId, CUSTODY_NODES_MAX)
/** A *lot* is the results that one worker has produced for one job. */
const lot = { jobId, worker: shape.peerId } as const

/** What a node says about its own copy of some results. */
const custodyReport = shape.record({
  ...lot,
  units: unitSet,
  /** It holds them, would like to delete them, or no longer has them. */
  intent: shape.oneOf('hold', 'shed', 'drop'),
  /** With `hold`: when its copy expires. Without that, nothing is logged. */
  untilMs: shape.optional(wallMs),
  /** With `hold`: its proof that the worker has let it have them, unless it is the worker. */
  chain: shape.optional(receiptChain),
  /** The nodes that have just told it that they hold all these units, and those that it has asked, or must not count on. */
  confirmed: shape.optional(nodes),
  tried: shape.optional(nodes),
  /** With `shed`: how many other holders are enough, and whether it can make new ones. */
  copiesCount: shape.optional(shape.integer(1, CUSTODY_NODES_MAX)),
  mayCopy: shape.optional(shape.boolean),
  /** With `shed`: asks only what the log says. */
  isDryRun: shape.optional(shape.boolean),
})
export type CustodyReport = ShapeOf<typeof custodyReport>

/** The plan for those units of a report that have the same holders. */
const custodyOrder = shape.record({
  units: unitSet,
  missingCount: shape.integer(),
  targets: nodes,
  isReleased: shape.boolean,
  /** Set if no other node may read the job, whether it is up or not. */
  isAlone: shape.optional(shape.boolean),
})
export type CustodyOrder = ShapeOf<typeof custodyOrder>

export const custodyRequests = {
  /** Reports to a controller what the sender holds. Replies `custody`. */
  custody: shape.record({ reports: shape.list(custodyReport, CUSTODY_REPORTS_MAX) }),
  /**
   * Asks a node which of these results it holds and is not giving up. It reports to `controller` first, and then makes any
   * copies that are missing. Replies `holding`.
   */
  'results-held': shape.record({ ...lot, units: unitSet, controller: shape.optional(shape.peerId) }),
  /** Asks a controller where a lot is. Replies `results-at`, or fails with `JOB_NOT_FOUND`. */
  'results-where': shape.record(lot),
  /** Asks a controller for a job's first event. Replies `submission`, or fails with `DENIED` unless the sender may read the job. */
  'read-submission': shape.record({ jobId }),
} as const

export const custodyReplies = {
  /** An answer for each report. One without `orders` has failed, for example because the node does not control the job. */
  custody: shape.record({
    answers: shape.list(
      shape.record({
        orders: shape.optional(shape.list(custodyOrder, UNIT_SET_COUNT_MAX)),
        failure: shape.optional(shape.text(REASON_CHARS_MAX)),
      }),
      CUSTODY_REPORTS_MAX,
    ),
  }),
  holding: shape.record({ units: unitSet }),
  submission: shape.record({ event: (value: unknown) => parseJobEvent(value) }),
  /** `holders` have some of the lot, and are absent if the log no longer follows them. `blank` left no results. */
  'results-at': shape.record({ holders: shape.optional(nodes), blank: unitSet }),
} as const
