import { asRoostError, withRetries } from '../../../overlay/index.ts'
import { STORE_RETRY_MS } from '../base/index.ts'
import type { JobContext } from './ports.ts'

/** Returns whether an error is the `CANCELLED` with which pending work is rejected on shutdown. */
export function isStopping(thrown: unknown): boolean {
  return asRoostError(thrown).code === 'CANCELLED'
}

/** Swallows an error, except on shutdown. Use it for work that is retried by other means. */
export function unlessStopping(thrown: unknown): void {
  if (isStopping(thrown)) throw thrown
}

/** Lets work run without awaiting it, and reports a failure to `onError`. */
export function inBackground(context: JobContext, about: string, work: Promise<unknown>): void {
  work.catch((thrown: unknown) => {
    if (!isStopping(thrown)) context.onError(about, thrown)
  })
}

/**
 * Retries a log write until it succeeds or the daemon stops, because nothing can proceed without it. Each failure, such
 * as a full disk, is reported to `onError`.
 */
export function retryForever<Result>(context: JobContext, about: string, work: () => Promise<Result>): Promise<Result> {
  return withRetries(work, {
    attemptsCountMax: Infinity,
    isRetryable: (thrown) => !isStopping(thrown),
    wait: (thrown) => {
      context.onError(about, thrown)
      return context.sleep(STORE_RETRY_MS)
    },
  })
}

/** Returns an error's message, for use as a reason in a log. */
export function reasonOf(thrown: unknown): string {
  return asRoostError(thrown).message
}
