import { asRoostError, RoostError } from '../../error/index.ts'
import type { ReplicaCore } from './core.ts'
import type { DefinedValue, SnapshotMeta } from '../model/index.ts'

/** The number of chunks read ahead, to hide disk latency. */
const READ_AHEAD_COUNT = 8

/** Loads a snapshot from disk into the state machine, a few chunks at a time. A new restore cancels the current one. */
export class SnapshotRestorer {
  readonly #core: ReplicaCore
  readonly #onDamaged: (error: RoostError) => void
  #current: SnapshotMeta | undefined

  constructor(core: ReplicaCore, onDamaged: (error: RoostError) => void) {
    this.#core = core
    this.#onDamaged = onDamaged
  }

  begin(snapshot: SnapshotMeta): void {
    this.#current = snapshot
    this.#core.setRestoring(true)
    const restore = this.#core.machine.restore(snapshot.index)
    const ahead = new Map<number, DefinedValue>()
    let [askedCount, takenCount] = [0, 0]
    const ask = (): void => {
      const end = Math.min(takenCount + READ_AHEAD_COUNT, snapshot.chunkCount)
      while (askedCount < end && this.#current === snapshot) read(askedCount++)
    }
    const read = (number: number): void =>
      this.#core.storage.readChunk(snapshot.id, number, (outcome) => {
        if (this.#current !== snapshot) return
        if ('error' in outcome) return this.#end(outcome.error)
        ahead.set(number, outcome.chunk)
        take()
      })
    const take = (): void => {
      try {
        for (let chunk = ahead.get(takenCount); chunk !== undefined; chunk = ahead.get(takenCount)) {
          restore.take(chunk)
          ahead.delete(takenCount++)
        }
      } catch (thrown) {
        return this.#end(asRoostError(thrown))
      }
      if (takenCount < snapshot.chunkCount) return ask()
      restore.finish()
      this.#current = undefined
      this.#core.setRestoring(false)
    }
    // A snapshot that has just been received is readable only after the pending writes finish.
    this.#core.writer.whenSaved(() => ask())
  }

  /** Cancels the restore and ignores any reads in flight. */
  cancel(): void {
    this.#current = undefined
  }

  #end(cause: RoostError): void {
    this.#current = undefined
    const [code, problem] =
      cause.code === 'MESSAGE_MALFORMED'
        ? (['REPLICA_OUTDATED', 'cannot be read by this version'] as const)
        : (['STORE_FAILED', 'is damaged'] as const)
    this.#onDamaged(
      new RoostError(code, `the snapshot of group ${this.#core.group} ${problem}: ${cause.message}`, { cause }),
    )
  }
}
