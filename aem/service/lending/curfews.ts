import type { Lending, Log } from '../../../overlay/contract/index.ts'
import type { UnitDirectory } from '../../execution/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'

/** How often curfews are set. A unit that has just started has none for this long. */
const RENEW_MS = 2_000

interface CurfewDependencies {
  readonly lending: Pick<Lending, 'curfew'>
  readonly log: Pick<Log, 'warn'>
  units(): readonly { readonly order: Pick<UnitOrder, 'owner'>; readonly directory: Pick<UnitDirectory, 'setCurfew'> }[]
}

/**
 * Keeps the owner's hours and conditions in force while the daemon is down or hangs. Each unit has a time at which its
 * shim freezes it, and the daemon keeps moving that time.
 */
export class Curfews {
  readonly #dependencies: CurfewDependencies
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: CurfewDependencies) {
    this.#dependencies = dependencies
  }

  /** Sets or lifts the curfews of all units, and keeps renewing them while the offer has a condition. */
  apply(): void {
    const isDone = this.#renew()
    clearTimeout(this.#timer)
    this.#timer = isDone ? undefined : setTimeout(() => this.apply(), RENEW_MS).unref()
  }

  stop(): void {
    this.#renew()
    clearTimeout(this.#timer)
  }

  /** Returns whether there is nothing left to renew. */
  #renew(): boolean {
    const { lending, log } = this.#dependencies
    const { curfew } = lending
    let isDone = curfew === undefined
    for (const { order, directory } of this.#dependencies.units())
      try {
        directory.setCurfew(curfew && curfew.exempts !== order.owner ? curfew.inMs : Infinity)
      } catch (error) {
        isDone = false
        log.warn({ error }, 'failed to set the curfew of a unit; will retry')
      }
    return isDone
  }
}
