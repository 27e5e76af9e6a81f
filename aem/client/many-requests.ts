/**
 * How many requests a command has in flight. That is enough for the job log to commit them in batches. Thousands would
 * delay the daemon's heartbeats until it lost control of its jobs.
 */
export const REQUESTS_AT_ONCE = 32

/** Runs a task for each item, a few at a time. Throws the first failure, once the tasks that had begun have ended. */
export async function forEachUntilFailure<Item>(
  items: readonly Item[],
  atOnceCount: number,
  task: (item: Item) => Promise<void>,
): Promise<void> {
  const failures: unknown[] = []
  let next = 0
  const work = async (): Promise<void> => {
    while (next < items.length && failures.length === 0)
      await task(items[next++]!).catch((thrown: unknown) => failures.push(thrown))
  }
  await Promise.all(Array.from({ length: atOnceCount }, work))
  if (failures.length > 0) throw failures[0]
}
