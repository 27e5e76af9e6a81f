import { submittedIdOf, type JobId, type UnitId } from '../base/index.ts'
import { inBackground, retryForever, type JobContext, type WorkerPorts, type RecoveredJournal } from '../ports/index.ts'
import { leasedEventsOf, steadyMs, UnitRecord } from './unit-record.ts'
import type { UnitRetention } from './unit-retention.ts'

/** Turns the unsettled elements in the journals of earlier daemon runs into ordinary units. */
export class RecoveredJournals {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #kept: UnitRetention
  /** The elements that are in doubt, by array and range. */
  readonly #inDoubt = new Map<string, readonly number[]>()
  readonly #unwritten: { readonly journal: RecoveredJournal; readonly units: readonly UnitRecord[] }[] = []

  constructor(context: JobContext, ports: WorkerPorts, kept: UnitRetention) {
    this.#context = context
    this.#ports = ports
    this.#kept = kept
  }

  /** Adds the elements that have no log to `known`. It writes nothing, so that a daemon starts on a full disk. */
  async recover(known: Map<UnitId, UnitRecord>): Promise<void> {
    const { runtime, sleep } = this.#context
    for (const journal of (await this.#ports.launcher.recoverJournals?.()) ?? []) {
      const units: UnitRecord[] = []
      for (const { order, outcome } of journal.unsettled) {
        if (known.has(order.unitId) || this.#kept.has(order.unitId)) continue
        const events = leasedEventsOf(order, outcome?.startedAtMs ?? Math.floor(runtime.wallMs), outcome)
        const unit = new UnitRecord(events, this.#ports.units, runtime, sleep)
        unit.defer(events)
        known.set(unit.id, unit)
        units.push(unit)
      }
      for (const [range, elements] of journal.inDoubt) this.#inDoubt.set(keyOf(journal.id, range), elements)
      this.#kept.restore(journal.id, steadyMs(runtime, units.length > 0 ? undefined : journal.writtenAtMs))
      this.#unwritten.push({ journal, units })
    }
  }

  /** Writes the new units' logs and repeats their backups. Call it after the launcher has recovered. */
  resume(): void {
    for (const { journal, units } of this.#unwritten.splice(0)) {
      const writes = units.map(async (unit) => {
        if (unit.hasEnded) await this.#ports.keepResults?.(unit.order)
        await retryForever(this.#context, unit.id, () => unit.flush())
      })
      // The claims of elements in doubt must outlast further restarts.
      const closing = Promise.all(writes).then(() => (journal.inDoubt.size === 0 ? journal.close() : undefined))
      inBackground(this.#context, journal.id, closing)
    }
  }

  /** Returns the elements of a range that may have started although this node has no record of that. */
  inDoubt(arrayId: JobId, range: number): readonly number[] {
    return this.#inDoubt.get(keyOf(arrayId, range)) ?? []
  }
}

function keyOf(id: JobId | UnitId, range: number): string {
  return `${submittedIdOf(id)} ${range}`
}
