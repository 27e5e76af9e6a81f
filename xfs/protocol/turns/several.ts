/** What one command, or one copy, has under way at once. More fill the way to the catalog, and the daemon does other things too. */
const AT_ONCE_COUNT = 32

/** Does things as they come, several at a time; ends with the first failure, once those that had begun are over. */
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
