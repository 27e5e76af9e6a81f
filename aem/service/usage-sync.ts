import { startTask, type Repeating } from '../../lib/common/index.ts'
import type { Log } from '../../overlay/contract/index.ts'
import { asRoostError, type Crypto, type PeerId, type Runtime } from '../../overlay/index.ts'
import { isAuthenticRecord, type UsageRecord } from '../protocol/index.ts'
import type { UsageLedger } from '../store/index.ts'
import { recordsIn } from './api/index.ts'
import type { ControllerClient } from './peers/index.ts'

/** A job log that this node replicates, with its submit node (`home`) and all its replicas (`holders`). */
export interface Kept {
  readonly home: PeerId
  readonly holders: readonly PeerId[]
}

export interface UsageSyncDependencies {
  readonly self: PeerId
  readonly ledger: UsageLedger
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly crypto: Pick<Crypto, 'verify'>
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs' | 'tasks'>
  readonly log: Log
  readonly kept: () => readonly Kept[]
}

const LOOK_MS = 30_000
/**
 * Polling interval for newly replicated job logs. It is short because records that arrive before the history is fetched
 * are downloaded and verified a second time.
 */
const NEW_ORIGIN_POLL_MS = 1_000
/** The downtime after which this node may have been replaced as a replica and missed records. */
const AWAY_MS = 10 * 60_000
/** How far back to fetch before the gap. A record can arrive long after its unit ended if its node was down. */
const LATE_MS = 7 * 86_400_000
/** Timeout for one node's response. The next attempt fetches the remainder. */
const ANSWER_MS = 10 * 60_000
const BATCH_COUNT = 64

/**
 * Fetches the usage records from before this node became a replica of a job log. New records are pushed to the replicas
 * (see `protocol/accounting/ledger.ts`). A record is only guaranteed to be on a majority, so all other replicas are
 * queried. Failed transfers are resumed until every replica has responded.
 */
export class UsageSync {
  readonly #dependencies: UsageSyncDependencies
  readonly #timer: Repeating
  readonly #stopping = new AbortController()
  /** For each submit node and replica, the time up to which records have been fetched. Infinity means all of them. */
  readonly #fetchedMs = new Map<string, number>()
  #lastLook = { atMs: -Infinity, originsCount: 0 }

  constructor(dependencies: UsageSyncDependencies) {
    this.#dependencies = dependencies
    this.#timer = startTask(dependencies, { name: 'usage record replication', intervalMs: NEW_ORIGIN_POLL_MS }, () =>
      this.#lookWhereDue(),
    )
  }

  stop(): void {
    this.#timer.stop()
    this.#stopping.abort()
  }

  async look(): Promise<void> {
    for (const kept of this.#dependencies.kept()) if (!this.#stopping.signal.aborted) await this.#lookAt(kept)
  }

  #lookWhereDue(): Promise<void> | 'idle' {
    const { kept, runtime } = this.#dependencies
    const now = { atMs: runtime.nowMs, originsCount: kept().length }
    const isDue = now.originsCount > this.#lastLook.originsCount || now.atMs - this.#lastLook.atMs >= LOOK_MS
    if (!isDue) return 'idle'
    this.#lastLook = now
    return this.look()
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

  /** Fetches one replica's records and returns whether the transfer is complete. */
  async #fetch(origin: PeerId, node: PeerId, sinceMs: number): Promise<boolean> {
    const { controllers, log } = this.#dependencies
    const key = `${origin} ${node}`
    const fromMs = this.#fetchedMs.get(key) ?? sinceMs
    if (fromMs === Infinity) return true
    const signal = AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(ANSWER_MS)])
    try {
      const query = new URLSearchParams({ format: 'json', packed: 'true', home: origin, fromMs: String(fromMs) })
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

  /** Stores the records that belong to `origin` and are signed by the node that ran the unit. */
  async #keep(origin: PeerId, records: readonly UsageRecord[]): Promise<void> {
    const { crypto, ledger } = this.#dependencies
    await ledger.put(records.filter((record) => record.home === origin && isAuthenticRecord(record, crypto)))
  }
}
