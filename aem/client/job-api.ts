import { asRoostError, RoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { hasHiddenFailure, splitElement, warningsIn, type JobEvent, type OutputStream } from '../protocol/index.ts'
import type { Job } from '../service/index.ts'
import { readingHeaders, type ReadingContext } from './read-authorization.ts'
import { isTransient, RESUME_WITHIN_MS, resuming, type ResumePolicy } from './resuming.ts'

/** The most jobs that the daemon lists. */
export const JOBS_COUNT_MAX = 20_000

/** Sends a request to the job plugin and returns the JSON reply. */
export async function requestJson<Reply>(
  context: Pick<CommandContext, 'fetch'>,
  path: string,
  init?: RequestInit,
): Promise<Reply> {
  return (await (await context.fetch(`http://roost/aem${path}`, init)).json()) as Reply
}

/** Converts a job or array element argument into a URL path segment, resolving `@last`. */
export function jobName(context: CommandContext, text: string): string {
  if (text === '')
    throw new RoostError('USAGE', 'the job id is empty', { hint: 'give a job id, an id prefix or @last' })
  const { submitted, element } = splitElement(text)
  if (submitted !== '@last') return encodeURIComponent(text)
  const last = context.last.get('job')
  if (last === undefined)
    throw new RoostError('JOB_NOT_FOUND', '@last is not set: you have not submitted a job from this machine')
  return `${last}${element}`
}

/**
 * Fetches the public view of a job, and why it failed if the user may know. That takes a signature if the daemon is not
 * logged in as the user.
 */
export async function findJob(context: CommandContext, text: string): Promise<Job> {
  const job = await requestJson<Job>(context, `/jobs/${jobName(context, text)}`)
  return hasHiddenFailure(job) ? signedJob(context, job.id) : job
}

/** Fetches a job, including its private details if the user owns it. */
export async function showJob(context: CommandContext, text: string): Promise<Job> {
  const { id } = await requestJson<Job>(context, `/jobs/${jobName(context, text)}`)
  return signedJob(context, id)
}

/** Like `showJob`, for a full id. */
export async function signedJob(context: ReadingContext, id: string): Promise<Job> {
  return requestJson<Job>(context, `/jobs/${id}`, { headers: await readingHeaders(context, id) })
}

/** Reads one event again with the user's signature, like `findJob`. */
async function signedEvent(context: CommandContext, id: string, event: JobEvent): Promise<JobEvent> {
  const path = `http://roost/aem/jobs/${id}/events?from=${event.number}&follow=false`
  const response = await context.fetch(path, { headers: await readingHeaders(context, id) })
  for await (const line of linesOf(chunksOf(response))) {
    const first = JSON.parse(line) as JobEvent
    return first.number === event.number ? first : event
  }
  return event
}

export interface FollowEventsOptions {
  readonly from: number
  readonly follow: boolean
  readonly signal?: AbortSignal
}

/**
 * Yields a job's events in order, each exactly once. With `follow`, continues across daemon restarts until the job
 * ends.
 */
export async function* jobEvents(
  context: CommandContext,
  id: string,
  { from, follow, signal = context.signal }: FollowEventsOptions,
): AsyncGenerator<JobEvent, void, void> {
  let next = from
  let hasEnded = false
  const open = async function* (): AsyncGenerator<string, void, void> {
    const path = `http://roost/aem/jobs/${id}/events?from=${next}&follow=${follow}`
    yield* linesOf(chunksOf(await context.fetch(path, { signal })))
    if (follow && !hasEnded)
      throw new RoostError('CONNECTION_LOST', `the event stream of job ${id} closed before the job ended`, {
        certain: false,
        hint: `check its state with \`roost show ${id}\``,
      })
  }
  let isDisconnected = false
  let mayBeOwner = true
  const onBreak = (): void => {
    if (!isDisconnected)
      context.output.progress(`the daemon is not responding; retrying for ${RESUME_WITHIN_MS / 1000} s`)
    isDisconnected = true
  }
  const patienceMs = (error: RoostError): number => (follow && isTransient(error) ? RESUME_WITHIN_MS : 0)
  try {
    for await (const line of resuming(open, { patienceMs, onBreak }, signal)) {
      if (isDisconnected) context.output.progress('reconnected to the daemon')
      isDisconnected = false
      let event = JSON.parse(line) as JobEvent
      if (event.number < next) continue
      if (mayBeOwner && hasHiddenFailure(event)) {
        event = await signedEvent(context, id, event)
        mayBeOwner = !hasHiddenFailure(event)
      }
      next = event.number + 1
      hasEnded = event.type === 'ended'
      yield event
      if (hasEnded) return
    }
  } catch (thrown) {
    throw !signal.aborted && patienceMs(asRoostError(thrown)) > 0 ? cannotFollow(thrown, id) : thrown
  }
}

/** Builds the error for a daemon that stayed unreachable for too long. The job's units keep running. */
function cannotFollow(thrown: unknown, id: string): RoostError {
  const { code, message } = asRoostError(thrown)
  return new RoostError(code, `cannot follow job ${id}: ${message}`, {
    cause: thrown,
    hint: `its units keep running; start the daemon with \`roost up\`, then use \`roost logs -f ${id}\` or \`roost wait ${id}\``,
  })
}

export interface UnitName {
  /** The job id. */
  readonly id: string
  readonly index: number
  /** The attempt number. Default: the latest. */
  readonly attempt?: number | undefined
  /** The node that ran that attempt, for a job whose log is unavailable. */
  readonly node?: string | undefined
}

export interface UnitOutputOptions {
  readonly stream: OutputStream
  readonly follow: boolean
  readonly signal?: AbortSignal
  /** The byte offset to start from. It advances as output is read, so that a later call can resume. */
  readonly cursor?: { offset: number }
  /** Default: a stream that is followed, or has begun, survives a daemon's restart. */
  readonly policy?: ResumePolicy
  /** Called, after a warning, when output that rotation has discarded is skipped. */
  readonly onGap?: (error: RoostError) => void
}

/** Yields a unit's retained output, each byte exactly once. With `follow`, continues until the unit ends. */
export async function* unitOutput(
  context: CommandContext,
  { id, index, attempt, node }: UnitName,
  { stream, follow, signal = context.signal, cursor = { offset: 0 }, policy, onGap }: UnitOutputOptions,
): AsyncGenerator<Uint8Array, void, void> {
  const open = async function* (): AsyncGenerator<Uint8Array, void, void> {
    const query = `stream=${stream}&from=${cursor.offset}&follow=${follow}${attempt === undefined ? '' : `&attempt=${attempt}`}`
    const headers = await readingHeaders(context, id)
    const response = await context.fetch(
      `http://roost/aem/jobs/${id}/units/${index}/output?${query}${node ? `&node=${node}` : ''}`,
      {
        headers,
        signal,
      },
    )
    for await (const chunk of chunksOf(response) ?? []) {
      cursor.offset += chunk.length
      yield chunk
    }
  }
  const patienceMs = (error: RoostError): number =>
    (follow || cursor.offset > 0) && isTransient(error) ? RESUME_WITHIN_MS : 0
  for (;;)
    try {
      return yield* resuming(open, policy ?? { patienceMs }, signal)
    } catch (thrown) {
      const { code, data } = asRoostError(thrown)
      const goneBytes = Number(data?.['from']) - cursor.offset
      if (code === 'RESULTS_UNAVAILABLE' && goneBytes > 0) {
        // A backup has only the end of a long log. Show that much before failing.
        cursor.offset += goneBytes
        yield* open()
      }
      if (code !== 'OUTPUT_ROTATED' || !(goneBytes > 0)) throw thrown
      context.output.progress(
        `unit ${index}: ${goneBytes} bytes of ${stream} were discarded by log rotation`,
        'warning',
      )
      onGap?.(asRoostError(thrown))
      cursor.offset += goneBytes
    }
}

/** Fetches all of a job's events so far. */
export async function allEvents(context: CommandContext, id: string): Promise<JobEvent[]> {
  const events: JobEvent[] = []
  for await (const event of jobEvents(context, id, { from: 1, follow: false })) events.push(event)
  return events
}

/** Iterates over a response body. Avoids `body` for a socket response, because web streams are slow to load. */
export function chunksOf(response: Response): AsyncIterable<Uint8Array> | null {
  return Symbol.asyncIterator in response ? (response as AsyncIterable<Uint8Array>) : response.body
}

/** Yields complete, non-empty lines. A truncated last line is dropped; it is sent again when the stream resumes. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array> | null): AsyncGenerator<string, void, void> {
  const decoder = new TextDecoder()
  let rest = ''
  for await (const chunk of chunks ?? []) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split('\n')
    rest = lines.pop()!
    yield* lines.filter((line) => line !== '')
  }
}

/** Waits for a job to end and returns its final event. */
export async function jobEnd(
  context: CommandContext,
  { id, lastNumber, warning }: Pick<Job, 'id' | 'lastNumber' | 'warning'>,
  warn?: (text: string) => void,
): Promise<Extract<JobEvent, { type: 'ended' }>> {
  if (warning) warn?.(warning.text)
  for await (const event of jobEvents(context, id, { from: lastNumber, follow: true })) {
    if (event.type === 'ended') return event
    if (event.number > lastNumber) for (const text of warningsIn(event)) warn?.(text)
  }
  throw new RoostError('CANCELLED', `stopped waiting before job ${id} ended`, {
    hint: `the job continues; see \`roost show ${id}\``,
  })
}
