/** The limit on reads waiting for leadership to be confirmed. Further ones get `busy`. */
export const READ_COUNT_MAX = 4_096

interface WaitingRead {
  /** The heartbeat round that a majority must acknowledge. */
  readonly round: number
  /** The commit index when the read arrived. */
  readonly index: number
  readonly run: () => void
}

/**
 * Linearizable reads without a log entry (ReadIndex, dissertation 6.4). The leader records its commit index, confirms
 * its leadership with a heartbeat round started after the read arrived, and answers once that index is applied.
 */
export class ReadQueue {
  /** The pending reads in arrival order, and therefore sorted by round and index. */
  readonly #waiting: WaitingRead[] = []

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  get isFull(): boolean {
    return this.#waiting.length >= READ_COUNT_MAX
  }

  /** The newest round that a read is waiting for, or 0 if the queue is empty. */
  get roundWanted(): number {
    return this.#waiting.at(-1)?.round ?? 0
  }

  add(read: WaitingRead): void {
    this.#waiting.push(read)
  }

  /** Runs the reads whose round is confirmed and whose index is applied. */
  run(confirmedRound: number, appliedIndex: number): void {
    while (this.isReady(this.#waiting[0], confirmedRound, appliedIndex)) this.#waiting.shift()!.run()
  }

  isReady(read: WaitingRead | undefined, confirmedRound: number, appliedIndex: number): boolean {
    return read !== undefined && read.round <= confirmedRound && read.index <= appliedIndex
  }
}
