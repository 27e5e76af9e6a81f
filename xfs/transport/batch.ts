import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX, type Allocate, type ObjectRequest } from '../protocol/index.ts'
import { readHead, type Frame } from './frame.ts'
import type { SocketReader } from './socket-reader.ts'
import { parseRequest } from './message.ts'
import { PUTS_COUNT_MAX } from './parameters.ts'

interface Asked {
  readonly request: ObjectRequest
  readonly body: Uint8Array
}

/**
 * Marks requests as a batch by setting `hasNext` on all but the last. They are served concurrently and answered in
 * order.
 */
export function asBatch(requests: readonly Frame[]): Frame[] {
  const followed = requests
    .slice(0, -1)
    .map(({ head, body }) => ({ head: { ...(head as object), hasNext: true }, body }))
  return [...followed, requests.at(-1)!]
}

/**
 * Reports whether a request may be batched. An append or a put without a body may not, since it makes the store read
 * an object of any size.
 */
export function isSmallPut({ method, base, via, isParcel }: ObjectRequest, bodyBytes: number): boolean {
  return (
    method === 'put' && !isParcel && (base ?? via) === undefined && bodyBytes > 0 && bodyBytes <= SMALL_OBJECT_BYTES_MAX
  )
}

/** Reads the rest of a batch whose first head has been read. Rejects with the same errors as `readHead`. */
export async function readBatch(
  first: Awaited<ReturnType<typeof readHead>>,
  reader: SocketReader,
  allocate: Allocate,
): Promise<Asked[]> {
  const batch: Asked[] = []
  for (let next = first; ; next = await readHead(reader)) {
    const request = parseRequest(next.head)
    const hasNext = (next.head as { readonly hasNext?: unknown }).hasNext === true
    const isAlone = batch.length === 0 && !hasNext
    if (!isAlone && (batch.length === PUTS_COUNT_MAX || !isSmallPut(request, next.bodyBytes)))
      throw new RoostError(
        'MESSAGE_TOO_LARGE',
        `a batch may only contain small puts, and at most ${PUTS_COUNT_MAX} of them`,
      )
    const body = isAlone ? allocate(next.bodyBytes) : Buffer.allocUnsafe(next.bodyBytes)
    await reader.fill(body)
    batch.push({ request, body })
    if (!hasNext) return batch
  }
}
