/** What a periodic task has done so far. Times are Unix times. */
export interface TaskStatus {
  readonly name: string
  /** What it works on, if several tasks have this name: a directory, for example. */
  readonly about?: string | undefined
  isRunning: boolean
  /** The number of rounds that have failed since the last success. */
  failuresCount: number
  /** Whether they have failed for long enough that someone should look. */
  keepsFailing: boolean
  lastSuccessAtMs?: number
  /** The latest error, which is kept after a success. */
  lastError?: { readonly atMs: number; readonly code: string; readonly message: string }
}
