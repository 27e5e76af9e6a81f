/**
 * The default concurrency of one command or copy. More would saturate the catalog and starve the daemon's other work.
 */
const CONCURRENCY = 32

/**
 * Runs tasks with limited concurrency. After a failure, starts no more, waits for the running ones, and throws the
 * first error.
 */
export async function runConcurrently(
  items: AsyncIterable<() => Promise<void>>,
  concurrency: number = CONCURRENCY,
): Promise<void> {
  const inFlight = new Set<Promise<void>>()
  // Racing all running tasks for each new one would take quadratic time.
  let onEnd: (() => void) | undefined
  let failure: { readonly thrown: unknown } | undefined
  try {
    for await (const act of items) {
      const one: Promise<void> = act()
        .catch((thrown: unknown) => void (failure ??= { thrown }))
        .finally(() => {
          inFlight.delete(one)
          onEnd?.()
        })
      inFlight.add(one)
      if (inFlight.size >= concurrency) await new Promise<void>((resolve) => (onEnd = resolve))
      if (failure) break
    }
  } finally {
    await Promise.all(inFlight)
  }
  if (failure) throw failure.thrown
}
