import { shape, type PeerId } from '../../../overlay/index.ts'
import { jobId, type JobId } from '../base/index.ts'

/**
 * The action under which a member asks to read what is the owner's alone; its body is `{ jobId, via }`. Reading changes nothing, so that one
 * signature is good for as many requests about this job as are made while it is fresh.
 */
export const READ_ACTION = 'job.read'

const readingBody = shape.record({ jobId, via: shape.peerId })

/** The body of a signed wish to read, with the node that its signer asks, or `MESSAGE_MALFORMED`. */
export function readReading(value: unknown): { readonly jobId: JobId; readonly via: PeerId } {
  return readingBody(value, 'reading')
}
