import { parseUnitId, type UnitId, type UnitOrder, principalOf } from '../protocol/index.ts'
import type { Remover } from './system/index.ts'
import { unitNotFound } from './unit.ts'
import { UnitDirectory } from './unit-directory.ts'
import type { UserAssignment } from './user-ids.ts'
import { MergedElements } from './results/index.ts'

/** A unit is not merged for this long after a lookup, because the reader may still use its path. */
const READING_MS = 10_000

/** Tracks long-finished units, which may be many, by directory path. Everything else is read from disk on demand. */
export class UnloadedUnits {
  readonly #units = new Map<UnitId, { readonly path: string; readonly uid: number | undefined; readMs?: number }>()
  readonly merged = new MergedElements()
  /** The assignments by user id, each with its number of units. */
  readonly #assignments = new Map<number, UserAssignment & { count: number }>()

  /** The user ids that unloaded units still occupy. */
  get assignments(): Iterable<UserAssignment> {
    return this.#assignments.values()
  }

  add(unitId: UnitId, directory: UnitDirectory): void {
    const user = directory.readConfinement()?.user
    this.#units.set(unitId, { path: directory.path, uid: user?.uid })
    if (user === undefined) return
    const assignment = this.#assignments.get(user.uid) ?? {
      owner: principalOf(directory.readOrder()?.order ?? { owner: '' }),
      user,
      count: 0,
    }
    assignment.count++
    this.#assignments.set(user.uid, assignment)
  }

  directoryOf(unitId: UnitId): UnitDirectory | undefined {
    const unit = this.#units.get(unitId)
    if (unit) unit.readMs = performance.now()
    const path = unit?.path ?? this.merged.pathOf(unitId)
    return path === undefined ? undefined : new UnitDirectory(path)
  }

  /** Moves an element into another one's directory, which keeps their user id reserved. Returns whether it did. */
  merge(unitId: UnitId, intoId: UnitId, remover: Remover): boolean {
    const [unit, into] = [this.#units.get(unitId), this.#units.get(intoId)]
    if (!unit || !into || unit.uid !== into.uid || this.merged.isHolder(unitId, unit.path)) return false
    if (performance.now() - (unit.readMs ?? -Infinity) < READING_MS) return false
    try {
      this.merged.add(unitId, new UnitDirectory(unit.path), into.path, remover)
    } catch {
      return false
    }
    this.#delete(unitId, unit.uid)
    return true
  }

  /** Reads a unit's order. Throws `UNIT_NOT_FOUND` if it is unreadable, because the owner is then unknown. */
  orderOf(unitId: UnitId): UnitOrder | undefined {
    const directory = this.directoryOf(unitId)
    const order = directory?.readOrder()?.order
    if (directory && !order) throw unitNotFound(unitId)
    if (!order || order.unitId === unitId) return order
    // Merged elements that wrote nothing share the directory of one of them.
    return { ...order, unitId, jobId: parseUnitId(unitId)?.jobId ?? order.jobId }
  }

  /** Deletes a unit's directory. Does nothing if the unit is unknown. */
  async forget(unitId: UnitId, remover: Remover): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined) return
    this.merged.forget(unitId, unit.path)
    await new UnitDirectory(unit.path).removeInBackground(remover)
    // Release the user id only after the files are gone.
    this.#delete(unitId, unit.uid)
  }

  #delete(unitId: UnitId, uid: number | undefined): void {
    if (this.#units.delete(unitId) && uid !== undefined && --this.#assignments.get(uid)!.count === 0)
      this.#assignments.delete(uid)
  }
}
