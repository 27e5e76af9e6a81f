import { asRoostError } from '../../error/index.ts'
import type { ReplicaCore } from './core.ts'
import { weigh, type GroupConfiguration } from '../model/index.ts'
import type { SnapshotChunk } from '../state/index.ts'

/** The limit on concurrent chunk writes. More writes share a sync but use more memory. */
const WRITING_COUNT_MAX = 4

interface PendingSnapshot {
  readonly id: string
  readonly index: number
  readonly term: number
  readonly configuration: GroupConfiguration
  readonly chunks: Iterator<SnapshotChunk, void>
  readCount: number
  writingCount: number
  weight: number
  isExhausted: boolean
}

/** Writes a snapshot in the background so that the log can be compacted (paper 7, dissertation 5.1). */
export class SnapshotTaker {
  readonly #core: ReplicaCore
  #pending: PendingSnapshot | undefined

  constructor(core: ReplicaCore) {
    this.#core = core
  }

  /**
   * Starts a snapshot if one is due and none is running. `isNeeded` means that the previous one is still being sent.
   */
  maybeTake({ isNeeded }: { readonly isNeeded: boolean }): void {
    const { machine, log, snapshot, options, isRestoring } = this.#core
    if (this.#pending || isRestoring || machine.appliedIndex <= (snapshot?.index ?? 0)) return
    const { compactWeightMin, compactWeightMax, logWeightMax, keepWeight } = options
    const due = Math.min(Math.max(snapshot?.weight ?? 0, compactWeightMin), compactWeightMax)
    // After a migration, a snapshot spares later releases from replaying the former format.
    const hasMigrated = machine.migratedIndex > (snapshot?.index ?? 0)
    if (log.weight >= (isNeeded ? logWeightMax : due + (snapshot ? keepWeight : 0)) || (hasMigrated && !isNeeded))
      this.#begin()
  }

  /** Aborts the snapshot in progress. */
  cancel(): void {
    this.#pending?.chunks.return?.()
    this.#pending = undefined
  }

  #begin(): void {
    const { machine, log, self, incarnation } = this.#core
    this.#core.staged = undefined
    const index = machine.appliedIndex
    const term = log.termAt(index)!
    this.#pending = {
      id: `${index}-${term}-${self}-${incarnation}`,
      index,
      term,
      configuration: log.configurationAt(index).configuration,
      chunks: machine.snapshot(),
      readCount: 0,
      writingCount: 0,
      weight: 0,
      isExhausted: false,
    }
    this.#writeChunks(this.#pending)
  }

  #writeChunks(pending: PendingSnapshot): void {
    try {
      while (!pending.isExhausted && pending.writingCount < WRITING_COUNT_MAX) {
        const drawn = pending.chunks.next()
        if (drawn.done) pending.isExhausted = true
        else this.#write(pending, drawn.value)
      }
    } catch (thrown) {
      // No data is lost, but the log grows until the service is fixed.
      this.cancel()
      const { group, env } = this.#core
      env.emit({ type: 'refused', group, peer: env.self, reason: `snapshot failed: ${asRoostError(thrown).message}` })
    }
  }

  #write(pending: PendingSnapshot, chunk: SnapshotChunk): void {
    const number = pending.readCount++
    pending.writingCount++
    pending.weight += weigh(chunk, Infinity)
    const { log, writer } = this.#core
    writer.save({ chunk: { snapshotId: pending.id, number, chunk: chunk as never } }, log.lastIndex, () => {
      if (this.#pending !== pending) return
      pending.writingCount--
      this.#writeChunks(pending)
      if (pending.isExhausted && pending.writingCount === 0) this.#finish(pending)
    })
  }

  #finish({ id, index, term, configuration, readCount, weight }: PendingSnapshot): void {
    this.#pending = undefined
    this.#core.compact({ id, index, term, configuration, chunkCount: readCount, weight })
  }
}
