/** Waits for `work` for at most `limitMs`, and returns whether it has resolved. It rejects if `work` does so in time. */
export async function resolvesWithin(work: Promise<unknown>, limitMs: number): Promise<boolean> {
  const late = Promise.withResolvers<boolean>()
  const timer = setTimeout(() => late.resolve(false), limitMs)
  try {
    // A plugin in JavaScript may return no promise.
    return await Promise.race([Promise.resolve(work).then(() => true), late.promise])
  } finally {
    clearTimeout(timer)
  }
}
