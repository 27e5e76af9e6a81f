export interface RetryRules {
  /** The limit on attempts, including the first. */
  readonly attemptsCountMax: number
  readonly isRetryable: (thrown: unknown) => boolean
  /** Waits before the next attempt, or throws to give up. Without it, the next attempt starts at once. */
  readonly wait?: (thrown: unknown, retriesCount: number) => Promise<unknown>
}

/** Repeats an attempt until it succeeds. Throws the error of the last attempt, or the first that is not retryable. */
export async function withRetries<Result>(
  attempt: (isLast: boolean) => Promise<Result>,
  { attemptsCountMax, isRetryable, wait }: RetryRules,
): Promise<Result> {
  for (let retriesCount = 0; ; retriesCount++) {
    const isLast = retriesCount + 1 >= attemptsCountMax
    try {
      return await attempt(isLast)
    } catch (thrown) {
      if (isLast || !isRetryable(thrown)) throw thrown
      if (wait) await wait(thrown, retriesCount)
    }
  }
}
