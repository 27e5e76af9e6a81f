let interrupt: AbortController | undefined

/**
 * Returns a signal that the first Ctrl-C aborts, so that a command can clean up. A second Ctrl-C kills the process. The
 * handlers are installed on first use, because a foreground daemon has its own.
 */
export function interruptSignal(): AbortSignal {
  if (!interrupt) {
    const controller = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => controller.abort())
    interrupt = controller
  }
  return interrupt.signal
}
