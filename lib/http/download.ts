import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs, RoostError } from '../../overlay/index.ts'
import { DownloadError, retryAfterMs, validatorOf, type HttpResponse } from './response.ts'

/** Requests a file, or the rest of it. A thrown `RoostError` is final; ordinary errors are retried. */
export type Get = (headers: Readonly<Record<string, string>>, signal: AbortSignal) => Promise<HttpResponse>

export interface RetryOptions {
  /** How long the source may stay silent. `Get` enforces it. */
  readonly silenceMs: number
  /** How many attempts in a row may fail without progress. */
  readonly attemptsCountMax: number
  /** The delay between attempts doubles from `firstMs` up to `lastMs`. */
  readonly backoff: { readonly firstMs: number; readonly lastMs: number }
  /** Do not retry a failed first request unless the server sends `Retry-After`. For users who are waiting. */
  readonly failsFast?: boolean
  /** Fail instead of starting over if the source has no validator. For readers that cannot rewind. */
  readonly isResumeOnly?: boolean
}

/**
 * The default retry policy. A download fails after about 10 s if the server is down, and after 5 min if it is silent.
 * That outlasts a restart.
 */
export const RETRY_OPTIONS: RetryOptions = {
  silenceMs: 60_000,
  attemptsCountMax: 5,
  backoff: { firstMs: 1_000, lastMs: 30_000 },
}

/**
 * The longest `Retry-After` that is honoured. A longer one fails the download, because a waiting unit keeps its cores
 * allocated.
 */
const RETRY_AFTER_MS_MAX = 5 * 60_000
/** Statuses below 500 that are worth retrying: Request Timeout, Too Early, Too Many Requests. */
const TRANSIENT_STATUSES: readonly number[] = [408, 425, 429]

/**
 * An event in a download. `start` comes first, and again if the download starts over; the reader must then discard what
 * it has received.
 */
export type DownloadEvent =
  | { readonly type: 'start'; readonly sizeBytes: number | undefined }
  | { readonly type: 'data'; readonly bytes: Uint8Array }

interface Progress {
  hasStarted: boolean
  receivedBytes: number
  sizeBytes: number | undefined
  /** Identifies the version being read. Without it the download cannot be resumed. */
  validator: string | undefined
}

/**
 * Downloads a file for as long as it makes progress. After an interruption it resumes if the source confirms that the
 * file is unchanged, and starts over otherwise. Throws a `DownloadError` once it stops retrying.
 */
export async function* download(
  get: Get,
  signal: AbortSignal,
  options: RetryOptions,
): AsyncGenerator<DownloadEvent, void, void> {
  const progress: Progress = { hasStarted: false, receivedBytes: 0, sizeBytes: undefined, validator: undefined }
  let [failedCount, furthestBytes] = [0, 0]
  for (;;) {
    try {
      return yield* attempt(get, progress, signal)
    } catch (thrown) {
      if (thrown instanceof RoostError || signal.aborted) throw thrown
      const error = asDownloadError(thrown, options)
      failedCount = progress.receivedBytes > furthestBytes ? 0 : failedCount + 1
      furthestBytes = Math.max(furthestBytes, progress.receivedBytes)
      if (!error.isTransient || failedCount >= options.attemptsCountMax) throw error
      if (options.isResumeOnly && progress.hasStarted && progress.validator === undefined) throw error
      const requestedMs = error.response && retryAfterMs(error.response)
      if (options.failsFast && !progress.hasStarted && requestedMs === undefined) throw error
      const { firstMs, lastMs } = options.backoff
      // Jitter keeps the units of one job from retrying in step.
      const delayMs = backoffMs(Math.max(0, failedCount - 1), firstMs, lastMs) * (1 - Math.random() / 2)
      await sleep(Math.max(requestedMs ?? 0, delayMs), undefined, { signal })
    }
  }
}

async function* attempt(get: Get, progress: Progress, signal: AbortSignal): AsyncGenerator<DownloadEvent, void, void> {
  const { receivedBytes, validator } = progress
  const range = receivedBytes > 0 &&
    validator !== undefined && { range: `bytes=${receivedBytes}-`, 'if-range': validator }
  // Ranges of a response that is compressed on the fly would not fit together.
  const response = await get({ 'accept-encoding': 'identity', ...range }, signal)
  try {
    const { statusCode, headers } = response
    const [, first, total] = /^bytes (\d+)-\d+\/(\d+|\*)$/.exec(String(headers['content-range'])) ?? []
    const isRest =
      statusCode === 206 && Number(first) === receivedBytes && (validatorOf(response) ?? validator) === validator
    if (statusCode === 200 || (statusCode === 206 && first === '0')) {
      const sizeBytes = parseSize(statusCode === 200 ? headers['content-length'] : total)
      Object.assign(progress, { hasStarted: true, receivedBytes: 0, sizeBytes, validator: validatorOf(response) })
      yield { type: 'start', sizeBytes }
    } else if (isRest) progress.sizeBytes = parseSize(total) ?? progress.sizeBytes
    else if (statusCode === 206 || (statusCode === 416 && range)) {
      progress.receivedBytes = 0
      throw new Error('the server did not return the requested range')
    } else throw statusError(response)
    for await (const bytes of response.body) {
      progress.receivedBytes += bytes.length
      yield { type: 'data', bytes }
    }
  } finally {
    response.cancel()
  }
  if (progress.receivedBytes < (progress.sizeBytes ?? 0))
    throw new Error(`received only ${progress.receivedBytes} of ${progress.sizeBytes} bytes`)
}

function parseSize(header: unknown): number | undefined {
  return Number.isSafeInteger(Number(header)) ? Number(header) : undefined
}

function statusError(response: HttpResponse): DownloadError {
  const { statusCode } = response
  const message = `the server answered ${statusCode}`
  const delayMs = retryAfterMs(response) ?? 0
  if (delayMs > RETRY_AFTER_MS_MAX)
    return new DownloadError(`${message} and asks to retry in ${Math.ceil(delayMs / 1_000)} s`, { response })
  return new DownloadError(message, {
    response,
    isTransient: statusCode >= 500 || TRANSIENT_STATUSES.includes(statusCode),
  })
}

/** Describes a failed request. */
export function asDownloadError(cause: unknown, { silenceMs }: RetryOptions): DownloadError {
  if (cause instanceof DownloadError) return cause
  const { code = '', message } = cause as NodeJS.ErrnoException
  const details = { cause, isTransient: true }
  if (/^UND_ERR_\w+_TIMEOUT$/.test(code))
    return new DownloadError(`the server sent nothing for ${silenceMs / 1_000} s`, details)
  if (code === 'UND_ERR_SOCKET' || code === 'ECONNRESET') return new DownloadError('the connection was lost', details)
  return new DownloadError(message || code, details)
}
