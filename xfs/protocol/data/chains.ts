import { asRoostError, BoundedMap, Semaphore, type PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'
import { isFullError } from './reclaimer.ts'

/**
 * A writer sends an object to one store, and has each further store fetch it from the one before. Its own uplink then
 * carries each byte once, as in GFS (Ghemawat et al., 2003, section 3.2). Every store still acknowledges to the writer,
 * so a store that fails or is slow costs only a direct upload.
 */

/** The limit on uploads to first stores. More would share the uplink, and so reach the second stores later. */
const UPLOADS_COUNT_MAX = 6
/** The limit on fetches that one store is asked for. It leaves that store connections for the data itself. */
const FETCHES_COUNT_MAX = 5
/**
 * How long a step may take, as a multiple of a typical upload. Concurrent steps share links, so each also gets the time
 * that an object needs at 8 Mbit/s. Otherwise a slow uplink would look like slow stores, and carry every copy.
 */
const PATIENCE = { factor: 3, msPerStep: 1_000, msMin: 2_000, msMax: 30_000 } as const
/** How long a store that has held up a chain is left out. */
const AVOIDED_MS = 30_000
const STORES_COUNT_MAX = 1_000

/** Stores an object: by sending it, or else by naming a store that has it. */
type Send<Result> = (indirect?: { readonly source: PeerId; readonly timeoutMs: number }) => Promise<Result>
export type Chain = <Result>(store: PeerId, send: Send<Result>) => Promise<Result>

/** Orders the uploads of each object, and keeps what all of a writer's chains share. */
export class Chains {
  readonly #host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly #uploads = new Semaphore(UPLOADS_COUNT_MAX)
  readonly #fetches = new BoundedMap<PeerId, Semaphore>(STORES_COUNT_MAX)
  readonly #failedMs = new BoundedMap<PeerId, number>(STORES_COUNT_MAX)
  #uploadMs = 0
  #stepsCount = 0

  constructor(host: Pick<DataHost, 'runtime' | 'sleep'>) {
    this.#host = host
  }

  /** How long a store may take to fetch an object from another. */
  get patienceMs(): number {
    const sharedMs = Math.min(this.#stepsCount, UPLOADS_COUNT_MAX) * PATIENCE.msPerStep
    return Math.min(PATIENCE.msMax, Math.max(PATIENCE.msMin, sharedMs, Math.ceil(PATIENCE.factor * this.#uploadMs)))
  }

  /** Starts the chain of one object. Stores join it in the order of the calls. */
  start(): Chain {
    let last: Promise<PeerId | undefined> | undefined
    return async (store, send) => {
      if (this.#isAvoided(store)) return send()
      const [previous, { promise, resolve: passOn }] = [last, Promise.withResolvers<PeerId | undefined>()]
      last = promise
      const source = await previous
      this.#stepsCount++
      try {
        const result =
          (await this.#fetch(store, source, send)) ?? (await this.#upload(store, send, () => passOn(source)))
        passOn(store)
        return result
      } finally {
        this.#stepsCount--
        passOn(source)
      }
    }
  }

  async #fetch<Result>(store: PeerId, source: PeerId | undefined, send: Send<Result>): Promise<Result | undefined> {
    if (source === undefined) return undefined
    const fetches = this.#fetches.get(store) ?? new Semaphore(FETCHES_COUNT_MAX)
    this.#fetches.renew(store, fetches)
    return fetches.run(async () => {
      if (this.#isAvoided(source) || this.#isAvoided(store)) return undefined
      return send({ source, timeoutMs: this.patienceMs }).catch((thrown: unknown) => {
        const error = asRoostError(thrown)
        // A full store would refuse an upload too, and its source is not to blame.
        if (error.code === 'CANCELLED' || isFullError(error)) throw thrown
        this.#avoid(source)
        return undefined
      })
    })
  }

  /** Sends the data. If that takes too long, it goes on, but no longer makes others wait. */
  async #upload<Result>(store: PeerId, send: Send<Result>, onLate: () => void): Promise<Result> {
    const { runtime, sleep } = this.#host
    const { sending } = await this.#uploads.run(async () => {
      const startMs = runtime.nowMs
      const sending = send().then((result) => {
        this.#uploadMs += (runtime.nowMs - startMs - this.#uploadMs) / 4
        return result
      })
      let isLate = this.#isAvoided(store)
      const leftMs = (): number => Math.ceil(startMs + this.patienceMs - runtime.nowMs)
      // Steps that start later extend the wait.
      while (
        !isLate &&
        (await Promise.race([sending.then(() => false), sleep(Math.max(0, leftMs())).then(() => true)]))
      )
        isLate = leftMs() <= 0
      if (isLate) {
        this.#avoid(store)
        onLate()
      }
      return { sending }
    })
    return sending
  }

  #avoid(store: PeerId): void {
    this.#failedMs.renew(store, this.#host.runtime.nowMs)
  }

  #isAvoided(store: PeerId): boolean {
    return this.#host.runtime.nowMs - (this.#failedMs.get(store) ?? -Infinity) < AVOIDED_MS
  }
}
