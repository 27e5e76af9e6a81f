import { constants } from 'node:os'
import { errnoOf } from './errno.ts'
import { replyHeader } from './replies.ts'
import { parseHeader, parseRequest, type BodyOf, type Header, type Operation } from './requests.ts'

type Reply = Uint8Array | readonly Uint8Array[] | void

/** A file system: for each request, a function that returns the body of the reply or throws. */
export type Operations = {
  readonly [Name in Operation]: (body: BodyOf<Name>, header: Header) => Reply | Promise<Reply>
}

/** FORGET, INTERRUPT and BATCH_FORGET. */
const UNANSWERED: ReadonlySet<number> = new Set([2, 36, 42])
const INTERRUPT = 36

/**
 * Handles one message from the kernel, and returns the parts of the reply if it needs one. It never rejects: an error
 * without a POSIX equivalent goes to `onError` and becomes `EIO`. `message` may be reused as soon as this returns.
 */
export async function answer(
  operations: Operations,
  message: Buffer,
  onError: (thrown: unknown) => void,
): Promise<readonly Uint8Array[] | undefined> {
  const header = parseHeader(message)
  if (!header) return undefined
  const isAnswered = !UNANSWERED.has(header.opcode)
  // Node ids are inode numbers, so there is nothing to forget.
  if (!isAnswered && header.opcode !== INTERRUPT) return undefined
  let [status, parts]: [number, readonly Uint8Array[]] = [0, []]
  try {
    const { operation, body } = parseRequest(header, message)
    const reply = await operations[operation](body as never, header)
    parts = reply instanceof Uint8Array ? [reply] : (reply ?? [])
  } catch (thrown) {
    const errno = errnoOf(thrown)
    if (errno === undefined) onError(thrown)
    status = -constants.errno[errno ?? 'EIO']
  }
  const bodyBytes = parts.reduce((sum, { length }) => sum + length, 0)
  return isAnswered ? [replyHeader(header.unique, status, bodyBytes), ...parts] : undefined
}
