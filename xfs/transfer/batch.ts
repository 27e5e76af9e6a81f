import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX, type MakeRoom, type ObjectRequest } from '../protocol/index.ts'
import { readHead, type Frame } from './frame.ts'
import type { Inflow } from './inflow.ts'
import { parseRequest } from './message.ts'
import { PUTS_COUNT_MAX } from './terms.ts'

interface Asked {
  readonly request: ObjectRequest
  readonly body: Uint8Array
}

/**
 * Requests that are served together, and answered in their order: the head of each but the last has `hasNext`. A listener that does not know this
 * serves one after another, and gives the same answers.
 */
export function asBatch(requests: readonly Frame[]): Frame[] {
  const followed = requests
    .slice(0, -1)
    .map(({ head, body }) => ({ head: { ...(head as object), hasNext: true }, body }))
  return [...followed, requests.at(-1)!]
}

/** Whether it may be one of several. A put without a body has the store read an object, of any size. */
export function isSmallPut({ method }: ObjectRequest, bodyBytes: number): boolean {
  return method === 'put' && bodyBytes > 0 && bodyBytes <= SMALL_OBJECT_BYTES_MAX
}

/** The batch of which the first head has been read. Rejects as `readHead` does. */
export async function readBatch(
  first: Awaited<ReturnType<typeof readHead>>,
  inflow: Inflow,
  makeRoom: MakeRoom,
): Promise<Asked[]> {
  const batch: Asked[] = []
  for (let next = first; ; next = await readHead(inflow)) {
    const request = parseRequest(next.head)
    const hasNext = (next.head as { readonly hasNext?: unknown }).hasNext === true
    const isAlone = batch.length === 0 && !hasNext
    if (!isAlone && (batch.length === PUTS_COUNT_MAX || !isSmallPut(request, next.bodyBytes)))
      throw new RoostError('MESSAGE_TOO_LARGE', `a batch is up to ${PUTS_COUNT_MAX} puts of small objects`)
    const body = isAlone ? makeRoom(next.bodyBytes) : Buffer.allocUnsafe(next.bodyBytes)
    await inflow.fill(body)
    batch.push({ request, body })
    if (!hasNext) return batch
  }
}
