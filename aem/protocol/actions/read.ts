import { shape, type PeerId } from '../../../overlay/index.ts'
import { jobId, type JobId } from '../base/index.ts'

/**
 * The signed action that reads a job's private data. Its body is `{ jobId, via }`. Reads change nothing, so one
 * signature can be reused until it expires.
 */
export const READ_ACTION = 'job.read'

const readingBody = shape.record({ jobId, via: shape.peerId })

/** Parses the signed body of a read request, or throws `MESSAGE_MALFORMED`. `via` is the node it was sent to. */
export function readReading(value: unknown): { readonly jobId: JobId; readonly via: PeerId } {
  return readingBody(value, 'reading')
}
