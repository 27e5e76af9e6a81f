/**
 * Waits for the copies of a job's data, one for each replica. Resolves once a majority has succeeded, while the others
 * continue. Rejects with the first error once a majority is impossible.
 */
export function toMajority(copies: readonly Promise<unknown>[]): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const errors: unknown[] = []
  let doneCount = 0
  const onDone = (): void => {
    doneCount++
    if (2 * doneCount > copies.length) resolve()
  }
  const onFailed = (error: unknown): void => {
    errors.push(error)
    if (2 * errors.length >= copies.length) reject(errors[0])
  }
  for (const copy of copies) copy.then(onDone, onFailed)
  return promise
}
