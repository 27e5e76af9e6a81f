import type { UnitId, UnitOrder } from '../protocol/index.ts'
import type { Remover } from './system/index.ts'
import { unitNotFound } from './unit.ts'
import { UnitDirectory } from './unit-directory.ts'
import type { UserAssignment } from './user-ids.ts'

/** Tracks long-finished units, which may be many, by directory path. Everything else is read from disk on demand. */
export class UnloadedUnits {
  readonly #units = new Map<UnitId, { readonly path: string; readonly uid: number | undefined }>()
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
      owner: directory.readOrder()?.order.owner ?? '',
      user,
      count: 0,
    }
    assignment.count++
    this.#assignments.set(user.uid, assignment)
  }

  directoryOf(unitId: UnitId): UnitDirectory | undefined {
    const unit = this.#units.get(unitId)
    return unit && new UnitDirectory(unit.path)
  }

  /** Reads a unit's order. Throws `UNIT_NOT_FOUND` if it is unreadable, because the owner is then unknown. */
  orderOf(unitId: UnitId): UnitOrder | undefined {
    const directory = this.directoryOf(unitId)
    const order = directory?.readOrder()?.order
    if (directory && !order) throw unitNotFound(unitId)
    return order
  }

  /** Deletes a unit's directory. Does nothing if the unit is unknown. */
  async forget(unitId: UnitId, remover: Remover): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined) return
    await new UnitDirectory(unit.path).removeInBackground(remover)
    // Release the user id only after the files are gone.
    if (this.#units.delete(unitId) && unit.uid !== undefined && --this.#assignments.get(unit.uid)!.count === 0)
      this.#assignments.delete(unit.uid)
  }
}
