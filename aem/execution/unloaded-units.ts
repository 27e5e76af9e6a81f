import type { UnitId, UnitOrder } from '../protocol/index.ts'
import type { Remover } from './system/index.ts'
import { nothingLeft } from './unit.ts'
import { UnitDirectory } from './unit-directory.ts'
import type { Holder } from './user-ids.ts'

/** Units that have ended long ago, and may be many: of each no more is remembered than where its directory is, and the rest is read there. */
export class ShelvedUnits {
  readonly #units = new Map<UnitId, { readonly path: string; readonly uid: number | undefined }>()
  /** By user id, with how many of these units ran under it. */
  readonly #holders = new Map<number, Holder & { count: number }>()

  /** Who has a user id for what lies here, each once. */
  get holders(): Iterable<Holder> {
    return this.#holders.values()
  }

  add(unitId: UnitId, directory: UnitDirectory): void {
    const user = directory.readConfinement()?.user
    this.#units.set(unitId, { path: directory.path, uid: user?.uid })
    if (user === undefined) return
    const holder = this.#holders.get(user.uid) ?? { owner: directory.readOrder()?.order.owner ?? '', user, count: 0 }
    holder.count++
    this.#holders.set(user.uid, holder)
  }

  directoryOf(unitId: UnitId): UnitDirectory | undefined {
    const unit = this.#units.get(unitId)
    return unit && new UnitDirectory(unit.path)
  }

  /** `UNIT_NOT_FOUND` where it is here and its order cannot be read: nobody can say whose it is. */
  orderOf(unitId: UnitId): UnitOrder | undefined {
    const directory = this.directoryOf(unitId)
    const order = directory?.readOrder()?.order
    if (directory && !order) throw nothingLeft(unitId)
    return order
  }

  /** One that is not here is no error. */
  async forget(unitId: UnitId, remover: Remover): Promise<void> {
    const unit = this.#units.get(unitId)
    if (unit === undefined) return
    await new UnitDirectory(unit.path).clearAway(remover)
    // Its user id is nobody else's before that.
    if (this.#units.delete(unitId) && unit.uid !== undefined && --this.#holders.get(unit.uid)!.count === 0)
      this.#holders.delete(unit.uid)
  }
}
