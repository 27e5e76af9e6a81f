import {
  hasVolumeKeys,
  parseUnitEvent,
  withoutVolumeKeys,
  type UnitEvent,
  type UnitId,
  type UnitStore,
} from '../protocol/index.ts'
import type { Database } from './database.ts'
import { NumberedLogs } from './numbered-log.ts'

/** Stores the logs of this node's units, and knows which of them were given secrets or volumes. */
export class UnitLogs implements UnitStore {
  readonly #logs: NumberedLogs<UnitEvent>
  /** The units whose secrets and keys may still be on this node. */
  readonly #withSecrets = new Set<UnitId>()
  #hasScanned = false
  readonly #removing = new Set<UnitId>()
  /** The rewrite in progress. A removal waits for it, or the rewrite could bring back the first event. */
  #rewriting: { readonly unitId: UnitId; readonly done: Promise<unknown> } | undefined

  constructor(database: Database) {
    this.#logs = new NumberedLogs(database, 'unit', parseUnitEvent)
  }

  async append(unitId: UnitId, events: readonly UnitEvent[]): Promise<void> {
    await this.#logs.append(unitId, events)
    this.#note(unitId, events[0])
  }

  read(unitId: UnitId, fromNumber: number): Promise<readonly UnitEvent[]> {
    return this.#logs.read(unitId, fromNumber)
  }

  list(): Promise<readonly UnitId[]> {
    return this.#logs.list()
  }

  async remove(unitId: UnitId): Promise<void> {
    this.#removing.add(unitId)
    try {
      if (this.#rewriting?.unitId === unitId) await Promise.allSettled([this.#rewriting.done])
      await this.#logs.remove(unitId)
    } finally {
      this.#removing.delete(unitId)
    }
  }

  /** Lists the ended units that were given secrets or volumes, until `removeKeys` is called for them. */
  async endedWithSecrets(): Promise<UnitId[]> {
    if (!this.#hasScanned)
      for (const unitId of await this.list()) this.#note(unitId, (await this.#logs.read(unitId, 1, 1))[0])
    this.#hasScanned = true
    const ended: UnitId[] = []
    for (const unitId of this.#withSecrets) {
      const events = await this.read(unitId, 1)
      // An element that was merged into another's directory has no log.
      if (events.length === 0 || events.some(({ type }) => type === 'exited' || type === 'released')) ended.push(unitId)
    }
    return ended
  }

  /** Removes the volume keys from the logs of ended units, and from the database's files. */
  async removeKeys(unitIds: readonly UnitId[]): Promise<void> {
    const keyed: UnitId[] = []
    for (const unitId of unitIds) if (await this.#keyedEventOf(unitId)) keyed.push(unitId)
    // LevelDB writes both values of a key to one file if they are in memory together, and may never compact that file.
    await this.#logs.compact(keyed)
    for (const unitId of keyed) {
      if (this.#removing.has(unitId)) continue
      this.#rewriting = { unitId, done: this.#rewrite(unitId) }
      await this.#rewriting.done
    }
    await this.#logs.compact(keyed)
    for (const unitId of unitIds) this.#withSecrets.delete(unitId)
  }

  async #rewrite(unitId: UnitId): Promise<void> {
    const first = await this.#keyedEventOf(unitId)
    if (first) await this.#logs.replace(unitId, { ...first, order: withoutVolumeKeys(first.order) })
  }

  async #keyedEventOf(unitId: UnitId): Promise<(UnitEvent & { readonly type: 'confirmed' }) | undefined> {
    const [first] = await this.#logs.read(unitId, 1, 1)
    return first?.type === 'confirmed' && hasVolumeKeys(first.order) ? first : undefined
  }

  #note(unitId: UnitId, event: UnitEvent | undefined): void {
    if (event?.type === 'confirmed' && (event.order.secrets || event.order.loans)) this.#withSecrets.add(unitId)
  }
}
