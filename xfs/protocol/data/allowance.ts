import { asRoostError, replicasOf, RoostError, STORAGE_WANTS_MAX, toBase64url } from '../../../overlay/index.ts'
import type { CommandHold, LedgerReplyOf, QuotaAccount, QuotaRules, Quotas } from '../../../overlay/index.ts'
import type { Catalog, CatalogCommand, Growth } from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'
import type { Volume } from './volume-client.ts'

/** How long after its last write a volume returns the part of its allowance that it does not use. */
const IDLE_MS = 500
/** How long a write waits for a deletion in another volume to be counted, before it is refused. */
const SHORTAGE_MS = 250
/** How long it waits instead if other volumes could free quota by returning unused allowance. */
const RECLAIM_MS = 3_000
/** How long a write waits for an unavailable ledger. It is below the client's timeout, so that it gets the reason. */
const OUTAGE_MS = 8_000
/** How long a waiting write is remembered if its client does not retry. */
const WAITING_MS = 5_000
/** The interval between reports while a volume is being written to. */
const REPORT_MS = 100
const RETRY_MS = 1_000
/** The retry interval for a volume without a quota, which only makes sure that it is no longer counted. */
const UNLIMITED_RETRY_MS = 30_000

/** The commands that can make a path lead to another file. */
const RELINKING: ReadonlySet<CatalogCommand['type']> = new Set([
  'rename',
  'link',
  'make-link',
  'make-snapshot',
  'batch',
  'mount-batch',
  'put-key',
  'write-files',
  'undelete',
])

export interface AllowanceDependencies {
  readonly host: Pick<DataHost, 'self' | 'runtime' | 'sleep'>
  readonly quotas: Quotas
  readonly volume: Pick<Volume, 'name' | 'group' | 'query' | 'execute'>
  readonly catalog: Catalog
}

/** A command in the log that has not been applied yet. */
interface Pending {
  /** The most that it can add to the volume. */
  readonly addedBytes: number
  readonly fileBytes: number
  readonly isRelinking: boolean
}

/**
 * A volume's share of its owner's storage quota, as held by the catalog's leader for one term. The leader lets a
 * command into the log only if the volume then stays within its allowance, whatever the pending commands do. Otherwise
 * the client retries while the leader asks the ledger for more.
 */
export class Allowance {
  readonly catalog: Catalog
  readonly #parts: AllowanceDependencies
  readonly #term: number
  readonly #id: string
  readonly #pending = new Map<string, Pending>()
  /** The writes that need a larger allowance, by command id. */
  readonly #waiting = new Map<
    string,
    { readonly addedBytes: number; readonly sinceMs: number; readonly seenMs: number }
  >()
  #rules: QuotaRules | undefined
  #owner: string | undefined
  #grantedBytes = 0
  /** The unused part of the last grant. Space that a deletion frees beyond it is returned at once. */
  #spareBytes = 0
  #answer: (Pick<LedgerReplyOf<'storage'>, 'tightest'> & { readonly askedMs: number }) | RoostError | undefined
  /** What the ledger is known to have, as a value of `#summary`. */
  #reported: string | undefined
  #serial = 0
  #writtenMs = -Infinity
  /** The command for which others are held back, because it can be judged only while none is pending. */
  #draining: { readonly id: string; readonly untilMs: number } | undefined
  #isReporting = false
  #isRetired = false

  constructor(parts: AllowanceDependencies, id: string) {
    this.#parts = parts
    this.#id = id
    this.catalog = parts.catalog
    this.#term = parts.volume.group?.term ?? 0
  }

  /** Whether this node still leads the catalog, in the same term. */
  get isCurrent(): boolean {
    const { group } = this.#parts.volume
    return !this.#isRetired && group?.role === 'leader' && group.term === this.#term
  }

  /** Whether the ledger is known to count nothing for the volume. */
  get isReleased(): boolean {
    return this.#reported === ''
  }

  /** Stops reporting, because the replica has been reopened. */
  retire(): void {
    this.#isRetired = true
  }

  /** Sets space aside for a command; see `ReplicatedService.hold`. Throws `EDQUOT` or `QUOTA_UNAVAILABLE`. */
  hold(command: CatalogCommand, id: string): CommandHold {
    if (this.#pending.has(id) || this.#accounts().length === 0) return undefined
    const { nowMs } = this.#parts.host.runtime
    if (this.#draining && this.#draining.id !== id && nowMs < this.#draining.untilMs) return 'busy'
    const growth = this.#parts.catalog.growthOf(command)
    const size = growth ? this.#admit(id, growth, command.type === 'copy') : { addedBytes: 0, fileBytes: 0 }
    if (size === 'busy') return size
    this.#waiting.delete(id)
    this.#pending.set(id, { ...size, isRelinking: RELINKING.has(command.type) })
    if (size.addedBytes > 0) this.#writtenMs = nowMs
    return () => {
      this.#pending.delete(id)
      this.report()
    }
  }

  /** Throws `EDQUOT` if a file could not fit even if all others were deleted. This saves uploading it. */
  requirePossible({ path, sizeBytes = 0, freedBytes }: Growth): void {
    for (const { key: account, storageBytes: limit = Infinity } of this.#accounts())
      if (sizeBytes > Math.max(limit, freedBytes))
        throw this.#exceeded(path, { account, limit, used: 0, wanted: sizeBytes })
  }

  /** Brings the ledger up to date in the background, if it is not. */
  report(): void {
    if (this.#isReporting) return
    this.#isReporting = true
    // The loop rejects only when the node stops.
    this.#reportChanges().catch(() => {})
  }

  #admit(id: string, { path, sizeBytes, freedBytes }: Growth, isCopy: boolean): Omit<Pending, 'isRelinking'> | 'busy' {
    const { nowMs } = this.#parts.host.runtime
    const pending = [...this.#pending.values()]
    const drain = (): 'busy' => {
      this.#draining = { id, untilMs: nowMs + RETRY_MS }
      return 'busy'
    }
    this.#draining = undefined
    if (isCopy && pending.some(({ isRelinking }) => isRelinking || sizeBytes === undefined)) return drain()
    // A pending command can enlarge the source of a copy, or move the replaced file to another name or a snapshot.
    const fileBytes = Math.max(sizeBytes ?? 0, ...(isCopy ? pending.map((one) => one.fileBytes) : []))
    const addedBytes = Math.max(0, fileBytes - (pending.length > 0 ? 0 : freedBytes))
    const heldBytes = this.#heldBytes
    if (addedBytes === 0 || heldBytes + addedBytes <= this.#grantedBytes) return { addedBytes, fileBytes }

    const { sinceMs = nowMs } = this.#waiting.get(id) ?? {}
    const refusal = this.#refusal(path, { heldBytes, addedBytes, sinceMs })
    if (refusal && pending.length === 0) {
      this.#waiting.delete(id)
      throw refusal
    }
    if (this.#waiting.has(id) || this.#waiting.size < STORAGE_WANTS_MAX)
      this.#waiting.set(id, { addedBytes, sinceMs, seenMs: nowMs })
    this.report()
    return refusal ? drain() : 'busy'
  }

  /** Returns the error for a write that has waited long enough to be sure that it gets no space. */
  #refusal(
    path: string,
    { heldBytes, addedBytes, sinceMs }: Readonly<Record<'heldBytes' | 'addedBytes' | 'sinceMs', number>>,
  ): RoostError | undefined {
    const answer = this.#answer
    if (answer instanceof RoostError) return this.#parts.host.runtime.nowMs > sinceMs + OUTAGE_MS ? answer : undefined
    if (!answer?.tightest) return undefined
    const { account, limit, otherBytes, spareBytes } = answer.tightest
    const missingBytes = otherBytes + heldBytes + addedBytes - limit
    const isReclaimable = missingBytes <= spareBytes
    if (missingBytes <= 0 || answer.askedMs < sinceMs + (isReclaimable ? RECLAIM_MS : SHORTAGE_MS)) return undefined
    return this.#exceeded(path, {
      account,
      limit,
      used: otherBytes + heldBytes - (isReclaimable ? 0 : spareBytes),
      wanted: addedBytes,
    })
  }

  #exceeded(path: string, figures: { account: string; limit: number; used: number; wanted: number }): RoostError {
    const { quotas, volume } = this.#parts
    return new RoostError(
      'EDQUOT',
      `${path || volume.name}: ${quotas.describe({ ...figures, resource: 'storageBytes' })}`,
      {
        hint: 'the file is unchanged; delete files or snapshots, or ask an admin to raise the limit that `roost vo quota` shows',
      },
    )
  }

  async #reportChanges(): Promise<void> {
    const { host, volume, catalog } = this.#parts
    const { runtime } = host
    while (this.isCurrent && (this.#waiting.size > 0 || this.#summary(this.#heldBytes) !== this.#reported)) {
      try {
        // A new leader knows the volume's size only after it has applied all earlier commands. The reply is not
        // cached, because leadership often moves while the volume is being created.
        await (this.#serial === 0 && this.#exists ? volume.query('volume', { type: 'volume' }) : undefined)
        if (catalog.rows.released.size > 0 && this.#accounts().length > 0)
          await volume.execute('tidied', { type: 'tidy', by: host.self, atMs: Math.floor(runtime.wallMs) })
        if (this.isCurrent) await this.#send()
        await host.sleep(REPORT_MS)
      } catch (thrown) {
        this.#answer = asRoostError(thrown)
        const untilMs = runtime.nowMs + UNLIMITED_RETRY_MS
        do await host.sleep(RETRY_MS)
        while (this.#accounts().length === 0 && runtime.nowMs < untilMs)
      }
    }
    this.#isReporting = false
  }

  async #send(): Promise<void> {
    const { host, quotas, volume, catalog } = this.#parts
    const { nowMs: askedMs, crypto } = host.runtime
    const accounts = this.#accounts()
    const [rules, owner, heldBytes] = [this.#rules, this.#owner, this.#heldBytes]
    for (const [id, { seenMs }] of this.#waiting) if (askedMs > seenMs + WAITING_MS) this.#waiting.delete(id)
    const sizes = quotas.settlingMs > 0 ? [] : Array.from(this.#waiting.values(), ({ addedBytes }) => addedBytes)
    let totalBytes = heldBytes
    const wantedBytes = sizes
      .sort((one, other) => one - other)
      .map((bytes) => (totalBytes += bytes))
      .filter(Number.isSafeInteger)
    // Keep only what a waiting write can use, or several volumes could each hold a remainder that is too small.
    const usefulBytes = wantedBytes.findLast((bytes) => bytes <= this.#grantedBytes) ?? 0
    const activeBytes = askedMs > this.#writtenMs + IDLE_MS ? 0 : heldBytes + this.#spareBytes
    // Stop using space before returning it, because the command can take effect without a reply.
    this.#grantedBytes = Math.min(this.#grantedBytes, Math.max(usefulBytes, activeBytes))
    const summary = this.#summary(heldBytes)
    this.#reported = undefined
    const account = catalog.accountOf(this.#id)
    const { grantedBytes, tightest } = await quotas.execute({
      type: 'storage',
      volume: this.#id,
      term: this.#term,
      serial: ++this.#serial,
      proof: account ? toBase64url(crypto.hash([account.replicasKey(), 'quota'])) : '',
      replicas: replicasOf(volume.group?.configuration),
      accounts,
      usedBytes: heldBytes,
      keptBytes: Math.max(heldBytes, this.#grantedBytes),
      wantedBytes,
    })
    if (rules !== this.#rules || owner !== this.#owner) return
    this.#answer = { askedMs, ...(tightest && { tightest }) }
    if (grantedBytes === heldBytes) this.#reported = summary
    // An account that is over its limit may not refill the space that a deletion frees.
    this.#grantedBytes = tightest ? Math.min(grantedBytes, tightest.limit - tightest.otherBytes) : 0
    this.#spareBytes = grantedBytes - heldBytes
  }

  /** Returns the accounts of the volume's owner. If they have changed, the allowance no longer holds. */
  #accounts(): QuotaAccount[] {
    const {
      quotas: { rules },
      catalog,
    } = this.#parts
    const owner = catalog.accountOf(this.#id)?.owner
    if (rules !== this.#rules || owner !== this.#owner) {
      this.#rules = rules
      this.#owner = owner
      this.#grantedBytes = 0
      this.#answer = undefined
    }
    return owner === undefined ? [] : rules.storageAccounts(owner)
  }

  /** Returns text that changes whenever the ledger needs a new report. */
  #summary(heldBytes: number): string {
    const { quotas, volume, catalog } = this.#parts
    const keys = this.#accounts().map(({ key }) => key)
    return keys.length === 0
      ? ''
      : JSON.stringify([
          quotas.rules.ledger?.name,
          keys,
          heldBytes,
          replicasOf(volume.group?.configuration),
          catalog.rows.released.size,
        ])
  }

  get #exists(): boolean {
    return this.#parts.catalog.volume?.id === this.#id
  }

  /** The largest size that the volume can have once the pending commands are applied. */
  get #heldBytes(): number {
    // A trashed volume counts only while it is being restored.
    if (!this.#exists && !this.#parts.catalog.rows.trashed.has(this.#id)) return 0
    return [...this.#pending.values()].reduce(
      (sum, { addedBytes }) => sum + addedBytes,
      this.#exists ? this.#parts.catalog.chargedBytes : 0,
    )
  }
}
