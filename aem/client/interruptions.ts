import { inLocalTime, printableLine } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { isFinal } from '../protocol/index.ts'
import type { Job } from '../service/index.ts'
import { requestJson } from './job-api.ts'

/** How often a command that waits for a job looks at it. No event is logged when a job freezes or loses its controller. */
const LOOK_MS = 10_000

/** Returns what a user who waits for a job should know about it, or undefined if it is getting on normally. */
function describeInterruption(job: Job): string | undefined {
  const isStill = job.interruption !== undefined || job.state === 'suspended'
  if (isFinal(job.state) || !(isStill || job.isStale)) return undefined
  const parts = [`${job.status}: ${job.reason}`, job.isStale && `this may be out of date, because ${job.staleReason}`]
  return printableLine(inLocalTime(parts.filter(Boolean).join('; ')))
}

/** Reports when a job is frozen, suspended or out of contact, and when that ends, until the result is disposed of. */
export function reportInterruptions(context: CommandContext, id: string, say: (text: string) => void): Disposable {
  const stopped = new AbortController()
  let last: string | undefined
  const look = async (): Promise<void> => {
    // The event stream reports a daemon or a controller that stays unreachable.
    const job = await requestJson<Job>(context, `/jobs/${id}?stale=true`, { signal: stopped.signal }).catch(() => {})
    if (stopped.signal.aborted) return
    timer.refresh()
    if (!job || isFinal(job.state)) return
    const text = describeInterruption(job)
    const summary = text && `${job.status} ${job.isStale}`
    if (summary !== last) say(text ?? `${job.status} again`)
    last = summary
  }
  const timer = setTimeout(look, LOOK_MS).unref()
  return {
    [Symbol.dispose]() {
      stopped.abort()
      clearTimeout(timer)
    },
  }
}
