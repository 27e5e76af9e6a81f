import type { Log } from '../../overlay/contract/index.ts'
import { asRoostError, type Crypto, type PeerId, type Runtime } from '../../overlay/index.ts'
import { isTrueRecord, type UsageRecord } from '../protocol/index.ts'
import type { UsageLedger } from '../store/index.ts'
import { recordsIn } from './api/index.ts'
import type { Controllers } from './peers/index.ts'

/** A home whose jobs this node may control, and who else may. */
export interface Kept {
  readonly home: PeerId
  readonly holders: readonly PeerId[]
}

export interface PastUsageDependencies {
  readonly self: PeerId
  readonly ledger: UsageLedger
  readonly controllers: Pick<Controllers, 'ask'>
  readonly crypto: Pick<Crypto, 'verify'>
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly log: Log
  readonly kept: () => readonly Kept[]
}

const LOOK_MS = 30_000
/** How soon a home that is new here is noticed: records that come before its past is fetched are fetched with it, and checked a second time. */
const NEW_HOME_LOOK_MS = 1_000
/** Who is away for so long may have been replaced meanwhile, and come back later: then it has missed what others were told. */
const AWAY_MS = 10 * 60_000
/** A record may come long after its unit has ended, when the node that ran it is back. */
const LATE_MS = 7 * 86_400_000
/** How long one node may take with one answer; what is missing then comes the next time. */
const ANSWER_MS = 10 * 60_000
const BATCH_COUNT = 64

/**
 * Fetches the usage records that a home's jobs had before this node came to keep them. New ones it is told with the others (`protocol/accounting/ledger.ts`): each lies with most of them, not with
 * all, so every other is asked. Until all have answered it is tried again, from where it broke off.
 */
export class PastUsage {
  readonly #dependencies: PastUsageDependencies
  readonly #timer: NodeJS.Timeout
  readonly #stopping = new AbortController()
  /** By home and node: up to when that one's records are here; without end where all are. */
  readonly #fetchedMs = new Map<string, number>()
  #isLooking = false
  #lastLook = { atMs: -Infinity, homesCount: 0 }

  constructor(dependencies: PastUsageDependencies) {
    this.#dependencies = dependencies
    this.#timer = setInterval(() => this.#lookWhereDue(), NEW_HOME_LOOK_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }

  async look(): Promise<void> {
    if (this.#isLooking) return
    this.#isLooking = true
    try {
      for (const kept of this.#dependencies.kept()) if (!this.#stopping.signal.aborted) await this.#lookAt(kept)
    } catch (error) {
      this.#dependencies.log.warn({ error }, 'usage records of earlier times could not be kept')
    } finally {
      this.#isLooking = false
    }
  }

  #lookWhereDue(): void {
    const { kept, runtime } = this.#dependencies
    const now = { atMs: runtime.nowMs, homesCount: kept().length }
    const isDue = now.homesCount > this.#lastLook.homesCount || now.atMs - this.#lastLook.atMs >= LOOK_MS
    if (!isDue || this.#isLooking) return
    this.#lastLook = now
    void this.look()
  }

  async #lookAt({ home, holders }: Kept): Promise<void> {
    const { self, ledger, runtime } = this.#dependencies
    const others = holders.filter((holder) => holder !== self)
    const { wallMs } = runtime
    const wholeMs = await ledger.wholeUntil(home)
    if (wholeMs !== undefined && wallMs - wholeMs < AWAY_MS / 2) return
    if (wholeMs === undefined || wallMs - wholeMs > AWAY_MS) {
      const sinceMs = Math.max(0, (wholeMs ?? 0) - LATE_MS)
      const answers = await Promise.all(others.map((node) => this.#fetch(home, node, sinceMs)))
      if (!answers.every(Boolean)) return
      for (const node of others) this.#fetchedMs.delete(`${home} ${node}`)
    }
    await ledger.markWhole(home, wallMs)
  }

  /** Whether all that this one has is here now. */
  async #fetch(home: PeerId, node: PeerId, sinceMs: number): Promise<boolean> {
    const { controllers, log } = this.#dependencies
    const key = `${home} ${node}`
    const fromMs = this.#fetchedMs.get(key) ?? sinceMs
    if (fromMs === Infinity) return true
    const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(ANSWER_MS)])
    try {
      const query = new URLSearchParams({ format: 'json', home, fromMs: String(fromMs) })
      const response = await controllers.ask(node, `/usage/records?${query}`, { signal })
      let batch: UsageRecord[] = []
      for await (const record of recordsIn(response)) {
        batch.push(record)
        if (batch.length < BATCH_COUNT) continue
        await this.#keep(home, batch)
        this.#fetchedMs.set(key, record.endedAtMs)
        batch = []
      }
      await this.#keep(home, batch)
      this.#fetchedMs.set(key, Infinity)
      return true
    } catch (thrown) {
      log.debug({ home, node, error: asRoostError(thrown) }, 'usage records of earlier times are asked for again')
      return false
    }
  }

  /** Only what the node that ran a unit has signed. */
  async #keep(home: PeerId, records: readonly UsageRecord[]): Promise<void> {
    const { crypto, ledger } = this.#dependencies
    await ledger.put(records.filter((record) => record.home === home && isTrueRecord(record, crypto)))
  }
}
