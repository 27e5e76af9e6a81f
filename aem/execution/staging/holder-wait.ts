import { setTimeout as pause } from 'node:timers/promises'
import { backoffMs, RoostError } from '../../../overlay/index.ts'

/** The delay between attempts doubles from the first value to the last. Each attempt may ask every node for a backup. */
const RETRY_MS = { first: 1_000, last: 8_000 } as const
/** An attempt that lasts this long has found a holder, so the unit no longer reports that it waits. */
const ATTEMPT_MS_MAX = 10_000
const NAMES_COUNT_MAX = 3

/** Means that data which a unit needs is not lost, but is only on machines that are down. */
export class HoldersDown extends RoostError {
  readonly activity: string

  /** `what` names the data, as in "the job's folder". */
  constructor(what: string, machines: readonly string[]) {
    const others = machines.length > NAMES_COUNT_MAX ? [`${machines.length - NAMES_COUNT_MAX} more`] : []
    const names = [...machines.slice(0, NAMES_COUNT_MAX), ...others].join(' or ')
    super('UNIT_FAILED', `${what} cannot be fetched without ${names}`)
    this.activity = `waiting for ${names} to come back with ${what}`
  }

  static is(thrown: unknown): thrown is HoldersDown {
    return thrown instanceof HoldersDown
  }
}

/** Holds the text that `roost why` shows for a unit that is being prepared. */
export interface Waiter {
  activity?: string | undefined
}

/** Paces the attempts to read one input, and says for which machines the unit waits. It has no time limit. */
export class HolderWait implements Disposable {
  readonly #waiter: Waiter
  readonly #signal: AbortSignal
  #failedCount = 0
  #activity: string | undefined
  #expiry: NodeJS.Timeout | undefined

  constructor(waiter: Waiter, signal: AbortSignal) {
    this.#waiter = waiter
    this.#signal = signal
  }

  /** Resolves when the next attempt is due. Throws `CANCELLED` if the unit is stopped. */
  async pause({ activity }: HoldersDown): Promise<void> {
    clearTimeout(this.#expiry)
    this.#activity = activity
    this.#waiter.activity = activity
    const delayMs = backoffMs(this.#failedCount++, RETRY_MS.first, RETRY_MS.last)
    await pause(delayMs, undefined, { signal: this.#signal }).catch((cause: unknown) => {
      throw new RoostError('CANCELLED', `the unit was stopped while it was ${activity}`, { cause })
    })
    this.#expiry = setTimeout(() => this[Symbol.dispose](), ATTEMPT_MS_MAX)
  }

  [Symbol.dispose](): void {
    clearTimeout(this.#expiry)
    if (this.#waiter.activity === this.#activity) this.#waiter.activity = undefined
  }
}

/** Repeats `read` for as long as it throws `HoldersDown`. It must then have left nothing behind. */
export async function waitForHolders<Result>(
  waiter: Waiter,
  signal: AbortSignal,
  read: () => Promise<Result>,
): Promise<Result> {
  using wait = new HolderWait(waiter, signal)
  for (;;)
    try {
      return await read()
    } catch (thrown) {
      if (!HoldersDown.is(thrown)) throw thrown
      await wait.pause(thrown)
    }
}
