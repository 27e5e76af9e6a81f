import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { jobId } from '../base/index.ts'

/**
 * Where a child comes from. `description.parent.job` names the job that holds the owner's grant, whose limits apply to
 * all descendants. The lineage is outside the description.
 */
const lineageShape = shape.record({
  /** The job that submitted it: the one with the grant, or another of its descendants. */
  submitter: jobId,
  attempt: shape.integer(),
  node: shape.peerId,
  /** Whether that attempt continued from a checkpoint, and so knows the children of earlier ones. */
  isRestored: shape.boolean,
  /** Whether the submitter gave an idempotency key, with which a later attempt gets the same child. */
  hasKey: shape.boolean,
  /** Whether it may submit jobs in turn. */
  submitsJobs: shape.boolean,
})
export type Lineage = ShapeOf<typeof lineageShape>

/** Returns the lineage in a child's submission. Those that were signed before 0.4 may have none. */
export function lineageOf(body: unknown): Lineage | undefined {
  const { description, lineage } = body as { readonly description?: { parent?: unknown }; readonly lineage?: unknown }
  return description?.parent && lineage !== undefined ? lineageShape(lineage, 'lineage') : undefined
}
