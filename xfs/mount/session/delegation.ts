import { setTimeout as sleep } from 'node:timers/promises'
import { DELEGATED_COUNT_MAX, DELEGATION_MS } from '../../protocol/index.ts'
import type { ChangeQueue } from './change-queue.ts'
import type { WriteBehind } from './write-behind.ts'

/** How often an idle holder asks whether it has been recalled, which is how long another client may have to wait. */
const RENEW_MS = 200
const IDLE_MS = 1_000
/** How long after a renewal changes are still deferred. The rest of the lease is for committing them. */
const TRUSTED_MS = DELEGATION_MS / 3

interface Held {
  readonly from: number
  next: number
  /** All names in each delegated directory. */
  readonly directories: Map<number, Map<string, number>>
}

/**
 * The mount's side of a delegation. While it lasts, no other client can see the directories that the mount has just
 * created, so it can answer lookups in them by itself and commit changes to them in the background.
 */
export class Delegation {
  readonly #queue: ChangeQueue
  readonly #writeBehind: WriteBehind
  readonly #isAllowed: () => Promise<boolean>
  readonly #openJournal: () => Promise<void>
  #held: Held | undefined
  /** Whether a delegation is being acquired, held or returned. */
  #isBusy = false
  #isStopped = false
  #usedMs = 0

  constructor(
    queue: ChangeQueue,
    writeBehind: WriteBehind,
    isAllowed: () => Promise<boolean>,
    openJournal: () => Promise<void>,
  ) {
    this.#queue = queue
    this.#writeBehind = writeBehind
    this.#isAllowed = isAllowed
    this.#openJournal = openJournal
  }

  /** Tries to obtain a delegation, unless there is one. */
  async acquire(): Promise<void> {
    if (this.#isBusy || this.#isStopped) return
    this.#isBusy = true
    if (await this.#isAllowed()) await this.#openJournal()
    const from = this.#writeBehind.isOpen ? await this.#queue.run({ type: 'delegate' }).catch(() => 0) : 0
    if (from > 0) return void this.#hold({ from, next: from, directories: new Map() })
    await this.#writeBehind.close()
    this.#isBusy = false
  }

  covers(id: number): boolean {
    const held = this.#valid()
    return held !== undefined && held.from <= id && id < held.next
  }

  namesIn(directory: number): Map<string, number> | undefined {
    return this.#valid()?.directories.get(directory)
  }

  addDirectory(id: number): void {
    if (this.covers(id)) this.#held?.directories.set(id, new Map())
  }

  /** Returns a delegated inode number, if any. Its `create` must be queued at once, because numbers are used in order. */
  takeNumber(): number | undefined {
    const held = this.#valid()
    this.#usedMs = performance.now()
    return held && held.next++
  }

  /** Stops deferring. The delegation is returned once its changes are committed. */
  end(): void {
    this.#held = undefined
  }

  /** Stops deferring for good. */
  stop(): void {
    this.#isStopped = true
    this.end()
  }

  #valid(): Held | undefined {
    if (!this.#writeBehind.isOpen) this.end()
    const held = this.#held
    // Unlike the monotonic clock, the wall clock also counts the time for which this machine was suspended.
    if (
      held &&
      (Math.abs(Date.now() - this.#queue.delegatedMs) > TRUSTED_MS || held.next - held.from >= DELEGATED_COUNT_MAX)
    )
      this.end()
    return this.#held
  }

  async #hold(held: Held): Promise<void> {
    if (!this.#isStopped) this.#held = held
    this.#usedMs = performance.now()
    while (this.#valid() && performance.now() - this.#usedMs < IDLE_MS && (await this.#isAllowed())) {
      await sleep(RENEW_MS)
      if (!this.#writeBehind.isEmpty) this.#usedMs = performance.now()
      if (Date.now() - this.#queue.delegatedMs > RENEW_MS / 2)
        await this.#queue.add({ type: 'renew' }).catch(() => this.end())
    }
    this.end()
    await this.#writeBehind.close()
    // Otherwise it expires.
    this.#queue.add({ type: 'undelegate', unusedFrom: held.next }).catch(() => {})
    this.#isBusy = false
  }
}
