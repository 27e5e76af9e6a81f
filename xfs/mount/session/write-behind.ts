import { asRoostError } from '../../../overlay/index.ts'
import type { DaemonLink } from './daemon-link.ts'
import type { Gathering } from './gathering.ts'

/** The most changes that can be acknowledged but not committed. They must drain well within a delegation's lease. */
const DEFERRED_COUNT_MAX = 1_024

/** Tracks the changes that programs no longer wait for, and makes sure that someone hears of their failure. */
export class WriteBehind {
  lostCount = 0
  lastLoss = ''
  readonly #link: DaemonLink
  readonly #gathering: Gathering
  readonly #log: (message: string) => void
  readonly #deferred = new Set<Promise<unknown>>()
  #unreported: unknown

  constructor(link: DaemonLink, gathering: Gathering, log: (message: string) => void) {
    this.#link = link
    this.#gathering = gathering
    this.#log = log
  }

  get isEmpty(): boolean {
    return this.#deferred.size === 0
  }

  /** Tracks work that handles its own errors. */
  add(work: Promise<unknown>): void {
    const tracked: Promise<unknown> = work.finally(() => this.#deferred.delete(tracked))
    this.#deferred.add(tracked)
  }

  /** Resolves when everything that has been deferred so far is committed or lost. */
  settled(): Promise<unknown> {
    this.#gathering.release()
    return Promise.all(this.#deferred)
  }

  /** Like `settled`, but throws `EIO` in an outage. */
  async drain(): Promise<void> {
    if (!this.isEmpty) await this.#link.wait(this.settled())
  }

  async makeRoom(): Promise<void> {
    if (this.#deferred.size < DEFERRED_COUNT_MAX) return
    const [oldest] = this.#deferred
    if (oldest) await this.#link.wait(oldest)
  }

  /** Records that changes were discarded. `isReported` means that the caller passes the error on by itself. */
  lose(path: string, thrown: unknown, isReported = false): void {
    this.lostCount++
    this.lastLoss = `${path}: ${asRoostError(thrown).message}`
    this.#log(`could not save ${this.lastLoss}`)
    if (!isReported) this.reportLater(thrown)
  }

  /** Keeps an error for the next `report`. */
  reportLater(thrown: unknown): void {
    this.#unreported = thrown
  }

  /** Throws, once, the error of a deferred change. */
  report(): void {
    const thrown = this.#unreported
    this.#unreported = undefined
    if (thrown) throw thrown
  }
}
