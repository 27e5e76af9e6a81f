import { asRoostError, Backoff, type CallEnv, type PeerId } from '../../../overlay/index.ts'
import { Waker } from '../base/index.ts'
import { hasHiddenFailure, parseJobEvent, publicEvent, type JobEvent } from '../model/index.ts'
import { isStopping } from '../ports/index.ts'

/** The most out-of-order events to buffer. The furthest ahead are dropped, and read from the log later. */
export const FEED_BUFFER_COUNT_MAX = 256

/** How long a feed waits without hints before it polls the log, in case the last hint was lost. */
const FEED_READ_MS = 5_000

/**
 * The limit of the polling backoff, in multiples of `FEED_READ_MS`. Hundreds of long jobs can then be followed cheaply,
 * and a lost final hint delays the end by at most 40 s.
 */
const QUIET_COUNT_MAX = 8

/**
 * The minimum interval between reads triggered by hints from other nodes, which limits the load that they can cause.
 */
const NUDGED_MS = 1_000

/** How many `JOB_NOT_FOUND` errors in a row end the feed of a known job. This takes about 2 minutes. */
const MISSING_COUNT_MAX = 16

/** The backoff after a failed read from the controller. */
const READ_BACKOFF = { firstMs: 250, lastMs: 10_000 } as const

/**
 * Delivers each event of a job once, in order. Pub/sub hints may be lost, duplicated, reordered or forged, so the
 * controller's log is the source of truth. A hint is used directly only if it comes from the controller and is next in
 * sequence. A gap, a hidden failure, a hint from another node, or silence triggers a read from the cursor.
 */
export class JobFeed {
  readonly #env: Pick<CallEnv<never, never>, 'rng' | 'sleep'>
  readonly #source: FeedSource
  readonly #ahead = new Map<number, JobEvent>()
  readonly #waker: Waker
  readonly #backoff: Backoff
  #next: number
  #missingCount = 0
  #isNudged = false
  /** Set when a hint has arrived without the text that only the log has. */
  #isBehind = false
  #hasEnded = false
  #isStopped = false

  constructor(
    env: Pick<CallEnv<never, never>, 'rng' | 'sleep'>,
    source: FeedSource,
    { from = 1 }: { from?: number } = {},
  ) {
    this.#env = env
    this.#source = source
    this.#waker = new Waker((delayMs, woken) => this.#env.sleep(delayMs, woken))
    this.#backoff = new Backoff(env.rng, READ_BACKOFF)
    this.#next = from
  }

  /** The number of the next event, from which a later feed can resume. */
  get next(): number {
    return this.#next
  }

  /** Handles an untrusted pub/sub message. */
  hint(from: PeerId, value: unknown): void {
    if (from !== this.#source.controller) return this.#nudge()
    let event: JobEvent
    try {
      event = publicEvent(parseJobEvent(value))
    } catch {
      return
    }
    if (hasHiddenFailure(event)) {
      this.#isBehind ||= event.number >= this.#next
      return this.#waker.wake()
    }
    this.#keep(event)
    this.#give()
    if (this.#ahead.size > 0 || this.#hasEnded) this.#waker.wake()
  }

  /**
   * Delivers events until the job ends or the feed is stopped. Rejects if the job does not exist or access is denied,
   * and retries other errors.
   */
  async run(): Promise<void> {
    let quietCount = 1
    while (!this.#isStopped && !this.#hasEnded) {
      const isSilent = !(await this.#read()) && (await this.#listen(quietCount))
      quietCount = isSilent ? Math.min(QUIET_COUNT_MAX, 2 * quietCount) : 1
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#waker.wake()
  }

  /**
   * Waits for hints for `count` polling intervals, or one more after each hint. Returns early if the log must be read.
   * Resolves to true if no event arrived.
   */
  async #listen(count: number): Promise<boolean> {
    const before = this.#next
    for (let leftCount = count; leftCount > 0; leftCount--) {
      if (this.#isStopped || this.#hasEnded || this.#ahead.size > 0 || this.#isNudged || this.#isBehind) break
      const next = this.#next
      await this.#waker.wait(FEED_READ_MS)
      if (this.#next > next) leftCount = 2
    }
    if (this.#isNudged && !this.#isStopped) await this.#env.sleep(NUDGED_MS)
    this.#isNudged = false
    return this.#next === before
  }

  /** Triggers a read after a hint from another node. The hint is untrusted, but may indicate a failover. */
  #nudge(): void {
    this.#isNudged = true
    this.#waker.wake()
  }

  /** Reads from the log, and returns whether to read again at once. */
  async #read(): Promise<boolean> {
    this.#isBehind = false
    try {
      // Start one event early, so that a feed resumed after the final event sees that the job has ended.
      const events = await this.#source.read(Math.max(1, this.#next - 1))
      const before = this.#next
      for (const event of events) {
        if (event.type === 'compacted') this.#skipTo(event.number)
        this.#keep(event)
        this.#give()
      }
      this.#backoff.reset()
      this.#missingCount = 0
      return this.#next > before
    } catch (thrown) {
      if (isStopping(thrown) || this.#isPermanent(asRoostError(thrown).code)) throw thrown
      await this.#env.sleep(this.#backoff.next())
      return true
    }
  }

  /** Returns whether a read error is final. A known job may be briefly missing during a failover. */
  #isPermanent(code: string): boolean {
    if (code === 'JOB_NOT_FOUND') return this.#next === 1 || ++this.#missingCount >= MISSING_COUNT_MAX
    return PERMANENT_CODES.has(code)
  }

  /** Stops waiting for the events that a service's log has deleted. */
  #skipTo(number: number): void {
    this.#next = Math.max(this.#next, number)
    for (const buffered of this.#ahead.keys()) if (buffered < number) this.#ahead.delete(buffered)
  }

  #keep(event: JobEvent): void {
    if (event.number < this.#next) {
      this.#hasEnded ||= event.type === 'ended'
      return
    }
    this.#ahead.set(event.number, event)
    if (this.#ahead.size > FEED_BUFFER_COUNT_MAX) this.#ahead.delete(Math.max(...this.#ahead.keys()))
  }

  #give(): void {
    for (let event = this.#ahead.get(this.#next); event; event = this.#ahead.get(this.#next)) {
      if (this.#isStopped || this.#hasEnded) return
      this.#ahead.delete(event.number)
      this.#next++
      this.#hasEnded = event.type === 'ended'
      this.#source.deliver(event)
    }
  }
}

export interface FeedSource {
  /** The node whose hints are currently trusted. */
  readonly controller: PeerId
  /** Returns a page of durable events from `fromNumber` on. It must eventually resolve or reject. */
  read(fromNumber: number): Promise<readonly JobEvent[]>
  /** Receives the next event. Must not throw. */
  deliver(event: JobEvent): void
}

/** Read errors that a retry cannot fix. */
const PERMANENT_CODES: ReadonlySet<string> = new Set(['DENIED', 'NOT_MEMBER'])
