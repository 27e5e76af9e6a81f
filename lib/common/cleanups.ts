import type { Log } from '../../overlay/index.ts'

/**
 * Runs `start`, which registers a cleanup for everything that it opens. If it fails, the cleanups run and its own error
 * is rethrown; `await using` would hide that error behind a failed cleanup's.
 */
export async function startOrUndo<Started>(
  log: Log,
  start: (cleanups: AsyncDisposableStack) => Promise<Started>,
): Promise<Started> {
  const cleanups = new AsyncDisposableStack()
  try {
    return await start(cleanups)
  } catch (error) {
    await runCleanups(cleanups, log)
    throw error
  }
}

/** Runs cleanups in reverse order. A failure is logged and does not stop the rest. */
export async function runCleanups(cleanups: AsyncDisposableStack, log: Log): Promise<void> {
  try {
    await cleanups.disposeAsync()
  } catch (thrown) {
    for (const error of errorsIn(thrown)) log.error({ error }, 'failed to stop a daemon component')
  }
}

function errorsIn(thrown: unknown): unknown[] {
  return thrown instanceof SuppressedError ? [thrown.suppressed, thrown.error].flatMap(errorsIn) : [thrown]
}
