import { setBackgroundTimeout } from '../../../lib/common/index.ts'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import type { ResourceDiscoveryInit } from './types.ts'

/** How long an application's callback may take. */
const CALLBACK_MS_MAX = 10_000
const PROBLEMS_COUNT_MAX = 256
const REPEAT_MS = 3_600_000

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

/** Reports background failures to the application. A lasting one is reported again after an hour. */
export class Reporter {
  readonly #onError: NonNullable<ResourceDiscoveryInit['onError']>
  readonly #reportedAtMs = new BoundedMap<string, number>(PROBLEMS_COUNT_MAX)

  constructor(onError: ResourceDiscoveryInit['onError'] = warn) {
    this.#onError = onError
  }

  /** `subject` identifies the problem, whose message may vary. */
  report(subject: string, error: RoostError): void {
    const nowMs = performance.now()
    if (nowMs - (this.#reportedAtMs.get(subject) ?? -Infinity) < REPEAT_MS) return
    this.#reportedAtMs.renew(subject, nowMs)
    // The handler runs outside the protocols, because it may call the service.
    Promise.resolve(error)
      .then(this.#onError)
      .catch(() => warn(error))
  }
}

function warn(error: RoostError): void {
  if (globalThis.process?.emitWarning) globalThis.process.emitWarning(error)
  else console.warn(error)
}
