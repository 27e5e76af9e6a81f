import { RoostError, shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import { jobId, type JobId } from '../base/index.ts'
import { spanShape, type Span } from '../spec/index.ts'

/** Another time of a reservation, and what its owner has signed for it: its nodes ask to see that. */
export interface Modification {
  readonly reserved: Span
  readonly statement: NonNullable<Plain>
}

const modificationBody = shape.record({ jobId, reserved: spanShape })

/** What an owner signs who modifies a reservation, or `MESSAGE_MALFORMED`. */
export function readModification(value: unknown): { readonly jobId: JobId; readonly reserved: Span } {
  return modificationBody(value, 'wish')
}

/** The time that was signed for a reservation, by who owns it: `DENIED` where it is about another one. */
export function modifiedSpan(
  { owner: by, body }: { readonly owner: PeerId; readonly body: Plain },
  reservation: { readonly jobId: JobId; readonly owner: PeerId },
): Span {
  const { jobId, reserved } = readModification(body)
  if (jobId === reservation.jobId && by === reservation.owner) return reserved
  throw new RoostError('DENIED', 'the signed request is for a different reservation')
}
