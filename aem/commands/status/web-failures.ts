import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { jobEvents, readActionRequest } from '../../client/index.ts'
import { elementEventsIn, indexesText } from '../../protocol/index.ts'
import { forViewing } from '../arguments.ts'

/** The most reasons in one reply. Elements with any other are left out. */
const REASONS_COUNT_MAX = 100

const requestSchema = z.object({ id: z.string().regex(/^\w{1,64}$/), from: z.int().min(1).default(1) })

export interface FailuresReply {
  readonly failures: readonly { readonly reason: string; readonly indexes: string }[]
  /** The `from` of the next request, which then reads only what the log has gained. */
  readonly next: number
}

/** Says why elements of an array have failed. That is only in its log, which can be too long for a browser. */
export async function failuresForPage(context: CommandContext, request: Request): Promise<FailuresReply> {
  const { id, from } = await readActionRequest(request, requestSchema)
  const byReason = new Map<string, number[]>()
  let next = from
  for await (const entry of jobEvents(await forViewing(context), id, { from, follow: false })) {
    next = entry.number + 1
    for (const { element, event } of elementEventsIn(entry)) {
      if (event.type !== 'ended' || event.state === 'done' || event.state === 'cancelled') continue
      if (!byReason.has(event.reason) && byReason.size < REASONS_COUNT_MAX) byReason.set(event.reason, [])
      byReason.get(event.reason)?.push(element)
    }
  }
  const failures = Array.from(byReason, ([reason, elements]) => ({
    reason,
    indexes: indexesText(Uint32Array.from(elements).sort()),
  }))
  return { failures, next }
}
