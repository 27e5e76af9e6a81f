import { asRoostError } from '../../../overlay/index.ts'
import type { FindLine, FindReply, FindRequest, FoundNode } from './core-schemas.ts'

/** The media type of newline-delimited JSON. */
export const JSON_LINES = 'application/x-ndjson'

/**
 * Streams a search as JSON lines, one per node as it responds. Resolves with the first line, so that an invalid query
 * still gets an error response; a later error becomes the last line. Cancelling the stream or aborting `signal` stops
 * the search. Unread lines are buffered, bounded by the size of the result.
 */
export async function findLines(
  core: { find(request: FindRequest, signal: AbortSignal, onNode: (node: FoundNode) => void): Promise<FindReply> },
  request: FindRequest,
  signal: AbortSignal,
): Promise<ReadableStream<Uint8Array>> {
  const gone = new AbortController()
  const begun = Promise.withResolvers<void>()
  const encoder = new TextEncoder()
  let sink!: ReadableStreamDefaultController<Uint8Array>
  const lines = new ReadableStream<Uint8Array>({
    start: (controller) => void (sink = controller),
    cancel: () => gone.abort(),
  })
  const write = (line: FindLine): void => {
    if (gone.signal.aborted) return
    sink.enqueue(encoder.encode(`${JSON.stringify(line)}\n`))
    begun.resolve()
  }
  const close = (last: FindLine): void => {
    write(last)
    if (!gone.signal.aborted) sink.close()
  }
  let isBegun = false
  core
    .find(request, AbortSignal.any([signal, gone.signal]), (node) => {
      isBegun = true
      write({ type: 'node', ...node })
    })
    .then(
      ({ rejected, unanswered, explanation }) => close({ type: 'end', rejected, unanswered, explanation }),
      (thrown: unknown) => {
        if (isBegun) close({ type: 'error', error: errorRecord(thrown) })
        else begun.reject(thrown)
      },
    )
  await begun.promise
  return lines
}

function errorRecord(thrown: unknown): Extract<FindLine, { type: 'error' }>['error'] {
  const { data, ...record } = asRoostError(thrown).toJSON()
  return { ...record, ...(data && { data: { ...data } }) }
}
