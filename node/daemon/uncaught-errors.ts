import type { Log } from '../../overlay/contract/index.ts'

/** More uncaught errors than this within a minute and the daemon is not well: it ends, for its supervisor to start it anew. */
export const UNCAUGHT_PER_MINUTE_MAX = 60

export interface UncaughtErrorHandler {
  readonly uncaughtCount: number
  release(): void
}

/**
 * Keeps the process alive through errors that nobody caught: a stream that times out in a library, a handler that throws
 * late. Each is logged and counted.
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
