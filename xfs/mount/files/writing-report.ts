import { WRITING_COUNT_MAX, WRITING_MS } from '../../protocol/index.ts'
import type { Session } from '../session/index.ts'
import type { OpenFile } from './open-file.ts'

/** How long a file is open before it is reported. Most are closed sooner, and would otherwise cost two more commits. */
const DELAY_MS = 50
const RENEW_MS = WRITING_MS / 3

/** Tells the catalog which files are open for writing; see catalog/handlers/writers.ts. */
export class WritingReport {
  readonly #session: Pick<Session, 'queue' | 'volume'>
  /** Since when each file has been open, oldest first. */
  readonly #openedMs = new Map<OpenFile, number>()
  #reported: readonly number[] = []
  #reportedMs = -Infinity
  #isSending = false
  #isCheckPending = false

  constructor(session: Pick<Session, 'queue' | 'volume'>) {
    this.#session = session
  }

  /** Notes that a file has got or lost a writer. */
  note(file: OpenFile): void {
    if (file.writersCount === 0) this.#openedMs.delete(file)
    else if (!this.#openedMs.has(file)) this.#openedMs.set(file, performance.now())
    this.tick()
  }

  /** Sends the report if it has changed or is due for renewal. Call it about once a second. */
  tick(): void {
    // A branch frees nothing and lets nothing expire.
    if (this.#isSending || this.#session.volume.isOffline) return
    const nowMs = performance.now()
    const old = [...this.#openedMs].filter(([, openedMs]) => nowMs - openedMs >= DELAY_MS)
    if (old.length < this.#openedMs.size) this.#checkSoon()
    const inodes = old.slice(0, WRITING_COUNT_MAX).map(([file]) => file.inode.id)
    const isDue = inodes.length > 0 && nowMs - this.#reportedMs >= RENEW_MS
    if (isDue || inodes.join() !== this.#reported.join()) void this.#send(inodes)
  }

  async #send(inodes: readonly number[]): Promise<void> {
    this.#isSending = true
    this.#reported = inodes
    this.#reportedMs = performance.now()
    // A refused report is repeated with the next renewal, and the one before it expires.
    await this.#session.queue.add({ type: 'writing', inodes }).catch(() => {})
    this.#isSending = false
    this.#checkSoon()
  }

  #checkSoon(): void {
    if (this.#isCheckPending) return
    this.#isCheckPending = true
    setTimeout(() => {
      this.#isCheckPending = false
      this.tick()
    }, DELAY_MS).unref()
  }
}
