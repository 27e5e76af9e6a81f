import type { Log } from '../../overlay/contract/index.ts'
import { asRoostError, type Crypto, type PeerId, type Runtime } from '../../overlay/index.ts'
import { isAuthenticRecord, type UsageRecord } from '../protocol/index.ts'
import type { UsageLedger } from '../store/index.ts'
import { recordsIn } from './api/index.ts'
import type { ControllerClient } from './peers/index.ts'

/** A home whose jobs this node may control, and who else may. */
export interface Kept {
  readonly home: PeerId
  readonly holders: readonly PeerId[]
}

export interface UsageSyncDependencies {
  readonly self: PeerId
  readonly ledger: UsageLedger
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly crypto: Pick<Crypto, 'verify'>
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly log: Log
  readonly kept: () => readonly Kept[]
}

const LOOK_MS = 30_000
/** How soon a home that is new here is noticed: records that come before its past is fetched are fetched with it, and checked a second time. */
const NEW_ORIGIN_POLL_MS = 1_000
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
export class UsageSync {
  readonly #dependencies: UsageSyncDependencies
  readonly #timer: NodeJS.Timeout
  readonly #stopping = new AbortController()
  /** By home and node: up to when that one's records are here; without end where all are. */
  readonly #fetchedMs = new Map<string, number>()
  #isPolling = false
  #lastLook = { atMs: -Infinity, originsCount: 0 }

  constructor(dependencies: UsageSyncDependencies) {
    this.#dependencies = dependencies
    this.#timer = setInterval(() => this.#lookWhereDue(), NEW_ORIGIN_POLL_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }

  async look(): Promise<void> {
    if (this.#isPolling) return
    this.#isPolling = true
    try {
      for (const kept of this.#dependencies.kept()) if (!this.#stopping.signal.aborted) await this.#lookAt(kept)
    } catch (error) {
      this.#dependencies.log.warn({ error }, 'failed to store earlier usage records')
    } finally {
      this.#isPolling = false
    }
  }

  #lookWhereDue(): void {
    const { kept, runtime } = this.#dependencies
    const now = { atMs: runtime.nowMs, originsCount: kept().length }
    const isDue = now.originsCount > this.#lastLook.originsCount || now.atMs - this.#lastLook.atMs >= LOOK_MS
    if (!isDue || this.#isPolling) return
    this.#lastLook = now
    void this.look()
  }

  async #lookAt({ home: origin, holders: replicas }: Kept): Promise<void> {
    const { self, ledger, runtime } = this.#dependencies
    const others = replicas.filter((replica) => replica !== self)
    const { wallMs } = runtime
    const completeMs = await ledger.completeUntil(origin)
    if (completeMs !== undefined && wallMs - completeMs < AWAY_MS / 2) return
    if (completeMs === undefined || wallMs - completeMs > AWAY_MS) {
      const sinceMs = Math.max(0, (completeMs ?? 0) - LATE_MS)
      const answers = await Promise.all(others.map((node) => this.#fetch(origin, node, sinceMs)))
      if (!answers.every(Boolean)) return
      for (const node of others) this.#fetchedMs.delete(`${origin} ${node}`)
    }
    await ledger.markComplete(origin, wallMs)
  }

  /** Whether all that this one has is here now. */
  async #fetch(origin: PeerId, node: PeerId, sinceMs: number): Promise<boolean> {
    const { controllers, log } = this.#dependencies
    const key = `${origin} ${node}`
    const fromMs = this.#fetchedMs.get(key) ?? sinceMs
    if (fromMs === Infinity) return true
    const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(ANSWER_MS)])
    try {
      const query = new URLSearchParams({ format: 'json', home: origin, fromMs: String(fromMs) })
      const response = await controllers.ask(node, `/usage/records?${query}`, { signal })
      let batch: UsageRecord[] = []
      for await (const record of recordsIn(response)) {
        batch.push(record)
        if (batch.length < BATCH_COUNT) continue
        await this.#keep(origin, batch)
        this.#fetchedMs.set(key, record.endedAtMs)
        batch = []
      }
      await this.#keep(origin, batch)
      this.#fetchedMs.set(key, Infinity)
      return true
    } catch (thrown) {
      log.debug(
        { home: origin, node, error: asRoostError(thrown) },
        'failed to fetch earlier usage records; will retry',
      )
      return false
    }
  }

  /** Only what the node that ran a unit has signed. */
  async #keep(origin: PeerId, records: readonly UsageRecord[]): Promise<void> {
    const { crypto, ledger } = this.#dependencies
    await ledger.put(records.filter((record) => record.home === origin && isAuthenticRecord(record, crypto)))
  }
}
