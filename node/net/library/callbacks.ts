import { setBackgroundTimeout } from '../../../lib/common/index.ts'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import type { ResourceDiscoveryInit } from './types.ts'

/** How long an application's callback may take. */
const CALLBACK_MS_MAX = 10_000
const SUBJECTS_COUNT_MAX = 256
/** In this period, a subject gets each message once, and at most this many. Messages may contain times or ids. */
const PERIOD_MS = 3_600_000
const MESSAGES_COUNT_MAX = 8

/** Returns a callback's result, or throws `CALL_TIMEOUT` if it has none after `CALLBACK_MS_MAX`. */
export async function inTime<Result>(result: Result | PromiseLike<Result>, name: string): Promise<Result> {
  if (!isThenable(result)) return result
  const late = Promise.withResolvers<never>()
  const timer = setBackgroundTimeout(
    () =>
      late.reject(
        new RoostError('CALL_TIMEOUT', `${name}() has not finished after ${CALLBACK_MS_MAX / 1_000} s`, {
          hint: 'start slow work in the background, and return sooner',
        }),
      ),
    CALLBACK_MS_MAX,
  )
  try {
    return await Promise.race([result, late.promise])
  } finally {
    clearTimeout(timer)
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function'
}

/** Returns the message of anything that a callback may throw. */
export function messageOf(thrown: unknown): string {
  if (thrown instanceof Error) return thrown.message
  return typeof thrown === 'string' ? thrown : 'it threw a value that is not an Error'
}

/** Reports background failures to the application, without repeating a lasting one every second. */
export class Reporter {
  readonly #onError: NonNullable<ResourceDiscoveryInit['onError']>
  readonly #reported = new BoundedMap<string, { sinceMs: number; messages: Set<string> }>(SUBJECTS_COUNT_MAX)

  constructor(onError: NonNullable<ResourceDiscoveryInit['onError']>) {
    this.#onError = onError
  }

  /** `subject` is the callback or attribute that has failed. */
  report(subject: string, error: RoostError): void {
    const nowMs = performance.now()
    const last = this.#reported.get(subject)
    const period = last && nowMs - last.sinceMs < PERIOD_MS ? last : { sinceMs: nowMs, messages: new Set<string>() }
    if (period.messages.has(error.message) || period.messages.size >= MESSAGES_COUNT_MAX) return
    period.messages.add(error.message)
    this.#reported.renew(subject, period)
    // The handler runs outside the protocols, because it may call the service.
    Promise.resolve(error)
      .then(this.#onError)
      .catch(() => warn(error))
  }
}

export function warn(error: RoostError): void {
  if (globalThis.process?.emitWarning) globalThis.process.emitWarning(error)
  else console.warn(error)
}
