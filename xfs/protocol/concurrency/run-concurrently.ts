/**
 * The default concurrency of one command or copy. More would saturate the catalog and starve the daemon's other work.
 */
const AT_ONCE_COUNT = 32

/**
 * Runs tasks with limited concurrency. After a failure, starts no more, waits for the running ones, and throws the
 * first error.
 */
export async function several(
  things: AsyncIterable<() => Promise<void>>,
  atOnceCount: number = AT_ONCE_COUNT,
): Promise<void> {
  const underWay = new Set<Promise<void>>()
  let failure: { readonly thrown: unknown } | undefined
  try {
    for await (const act of things) {
      const one: Promise<void> = act()
        .catch((thrown: unknown) => void (failure ??= { thrown }))
        .finally(() => underWay.delete(one))
      underWay.add(one)
      if (underWay.size >= atOnceCount) await Promise.race(underWay)
      if (failure) break
    }
  } finally {
    await Promise.all(underWay)
  }
  if (failure) throw failure.thrown
}
