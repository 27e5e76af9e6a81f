import type { Log } from '../../overlay/contract/index.ts'

/** Above this rate of uncaught errors the daemon exits, so that its supervisor can restart it. */
const UNCAUGHT_PER_MINUTE_MAX = 60

export interface UncaughtErrorHandler {
  readonly uncaughtCount: number
  release(): void
}

/**
 * Logs and counts uncaught errors instead of letting them kill the process. Examples are a stream that times out inside
 * a library and a handler that throws late.
 */
export function handleUncaughtErrors(log: Log, onFatal: () => void): UncaughtErrorHandler {
  let uncaughtCount = 0
  let recentMs: number[] = []
  const onUncaught = (error: unknown): void => {
    uncaughtCount++
    const nowMs = performance.now()
    recentMs = [...recentMs.filter((atMs) => nowMs - atMs < 60_000), nowMs]
    log.error({ error, uncaughtCount }, 'uncaught error')
    if (recentMs.length > UNCAUGHT_PER_MINUTE_MAX) {
      log.error({ uncaughtCount }, 'too many uncaught errors')
      onFatal()
    }
  }
  process.on('uncaughtException', onUncaught)
  process.on('unhandledRejection', onUncaught)
  return {
    get uncaughtCount() {
      return uncaughtCount
    },
    release() {
      process.off('uncaughtException', onUncaught)
      process.off('unhandledRejection', onUncaught)
    },
  }
}
