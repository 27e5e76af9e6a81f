import { RoostError, shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import { jobId, type JobId } from '../base/index.ts'
import { spanShape, type Span } from '../jobspec/index.ts'

/** A reservation's new period, with the signed request that its nodes verify. */
export interface Modification {
  readonly reserved: Span
  readonly statement: NonNullable<Plain>
}

const modificationBody = shape.record({ jobId, reserved: spanShape })

/** Parses the signed body of a modify request, or throws `MESSAGE_MALFORMED`. */
export function readModification(value: unknown): { readonly jobId: JobId; readonly reserved: Span } {
  return modificationBody(value, 'wish')
}

/** Returns the period in a modify request. Throws `DENIED` unless the owner signed it for this reservation. */
export function modifiedSpan(
  {
    owner,
    body,
    inherits = [],
  }: { readonly owner: PeerId; readonly body: Plain; readonly inherits?: readonly PeerId[] | undefined },
  reservation: { readonly jobId: JobId; readonly owner: PeerId },
): Span {
  const { jobId, reserved } = readModification(body)
  if (jobId === reservation.jobId && [owner, ...inherits].includes(reservation.owner)) return reserved
  throw new RoostError('DENIED', 'the signed request is for a different reservation')
}
