import { asRoostError, RoostError, Semaphore, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import { PREFIXES_COUNT_MAX, receiptsIn, type CatalogCommand, type Receipts } from '../catalog/index.ts'
import type { Capability } from '../capability.ts'
import { ENCRYPTION_OVERHEAD_BYTES, hashPrefixOf, ORPHAN_MS, STORED_BYTES_MAX } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { Objects } from './objects.ts'

/** The age from which an upload is reported to the catalog's leader, and the interval between reports. */
export const REPORT_MS = 1_000
/** How long objects stay protected after the command that should register them has failed, in case it is retried. */
const RETRY_MS = 60_000
/** How often a command is sent if stores keep raising the fence. */
const TRIES_COUNT_MAX = 10
const PROBE = { concurrency: 16, timeoutMs: 10_000 } as const

/** The parts of a volume's client that `Uploads` uses. */
interface Client {
  readonly name: string
  info(): Promise<{ id: string; quorumCount: number; isQuorumAuto?: boolean; keyId?: Uint8Array; fence?: number }>
  capability(right: 'write', by: PeerId, grantId?: string): Promise<Capability>
  query(type: 'done', query: { type: 'uploading'; prefixes: number[] }): Promise<unknown>
}

/** An object that writes have stored, or are storing, and that the catalog does not know yet. */
interface Upload {
  readonly sinceMs: number
  untilMs: number
  count: number
  readonly signals: Set<AbortSignalLike>
}

/** Keeps this node's writes to one volume going while full stores reclaim space; see reclaimer.ts. */
export class Uploads {
  readonly #host: Pick<DataHost, 'runtime' | 'sleep' | 'log'>
  readonly #volume: Client
  readonly #objects: (() => Objects) | undefined
  readonly #uploads = new Map<string, Upload>()
  #isReporting = false

  constructor(host: Pick<DataHost, 'runtime' | 'sleep' | 'log'>, volume: Client, objects: (() => Objects) | undefined) {
    this.#host = host
    this.#volume = volume
    this.#objects = objects
  }

  /** Protects an object until a command registers it or the signal is aborted. */
  begin(hash: string, signal: AbortSignalLike): void {
    const { nowMs } = this.#host.runtime
    const known = this.#uploads.get(hash)
    const upload: Upload =
      known && isActive(known, nowMs) ? known : { sinceMs: nowMs, untilMs: 0, count: 0, signals: new Set() }
    upload.count++
    upload.untilMs = nowMs + ORPHAN_MS / 2
    upload.signals.add(signal)
    this.#uploads.set(hash, upload)
    // The loop rejects when the node stops.
    if (!this.#isReporting) this.#report().catch(() => {})
  }

  /** Undoes one `begin` for each hash. */
  release(hashes: readonly string[]): void {
    for (const hash of hashes) {
      const upload = this.#uploads.get(hash)
      if (upload && --upload.count === 0) this.#uploads.delete(hash)
    }
  }

  /** Sends a command. If a fence has voided its receipts, has the stores confirm its objects and sends it again. */
  async register<Reply>(command: CatalogCommand, send: (command: CatalogCommand) => Promise<Reply>): Promise<Reply> {
    const hashes = receiptsIn(command).flatMap((one) => ('copy' in one ? [] : one.extents.map(({ hash }) => hash)))
    try {
      const reply = await this.#send(command, send)
      this.release(hashes)
      return reply
    } catch (thrown) {
      for (const upload of hashes.map((hash) => this.#uploads.get(hash)))
        if (upload?.count === 1) upload.untilMs = this.#host.runtime.nowMs + RETRY_MS
      throw thrown
    }
  }

  async #send<Reply>(first: CatalogCommand, send: (command: CatalogCommand) => Promise<Reply>): Promise<Reply> {
    for (let command = first, triesCount = 1; ; triesCount++)
      try {
        return await send(command)
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'RECEIPTS_EXPIRED' || triesCount === TRIES_COUNT_MAX) throw thrown
        command = await this.#renew(first)
      }
  }

  /**
   * Returns the command with the current fence, and with only those stores that still have each object. If they are too
   * few, the error's `isDeleted` says whether waiting for the other stores would be pointless.
   */
  async #renew(command: CatalogCommand): Promise<CatalogCommand> {
    const objects = this.#objects?.()
    if (!objects) throw new RoostError('STORES_UNREACHABLE', 'this client has no access to stores')
    // The fence must be read before the stores are asked.
    const { id: volume, keyId, quorumCount, isQuorumAuto, fence = 0 } = await this.#volume.info()
    const options = {
      capability: await this.#volume.capability('write', command.by, command.grantId),
      isThere: true,
      timeoutMs: PROBE.timeoutMs,
    }
    // A probe sends no data, and uses only the length of the bytes.
    const [blank, probes] = [new Uint8Array(STORED_BYTES_MAX), new Semaphore(PROBE.concurrency)]
    const confirm = async (stores: readonly PeerId[], hash: string, bytesCount: number): Promise<boolean[]> => {
      const outcomes = await Promise.allSettled(
        stores.map((store) =>
          probes.run(() => objects.put(store, { volume, hash }, blank.subarray(0, bytesCount), options)),
        ),
      )
      const confirmed = outcomes.map(({ status }) => status === 'fulfilled')
      const neededCount = Math.min(isQuorumAuto ? 1 : quorumCount, stores.length)
      if (confirmed.filter(Boolean).length >= neededCount) return confirmed
      throw new RoostError(
        'STORES_UNREACHABLE',
        `too few stores of volume ${this.#volume.name} still confirm the uploaded data`,
        {
          hint: 'the file was not changed; write it again',
          data: { isDeleted: stores.length - outcomes.filter(isDenial).length < neededCount },
        },
      )
    }
    const renewed = async (receipts: Receipts): Promise<Receipts> => {
      if ('copy' in receipts) {
        await confirm([receipts.copy.store], receipts.copy.hash, receipts.copy.bytesCount)
        return { ...receipts, fence }
      }
      const { stores, extents, signatures = [] } = receipts
      const kept = await Promise.all(
        extents.map(({ hash, bytes, stores: places }) =>
          confirm(
            places.flatMap((place) => stores[place] ?? []),
            hash,
            bytes + (keyId ? ENCRYPTION_OVERHEAD_BYTES : 0),
          ),
        ),
      )
      return {
        ...receipts,
        fence,
        extents: extents.map((extent, index) => ({
          ...extent,
          stores: extent.stores.filter((_, at) => kept[index]?.[at]),
        })),
        signatures: signatures.map((some, index) => some.filter((_, at) => kept[index]?.[at])),
      }
    }
    const pairs = await Promise.all(receiptsIn(command).map(async (one) => [one, await renewed(one)] as const))
    return substitute(command, new Map<unknown, unknown>(pairs)) as CatalogCommand
  }

  async #report(): Promise<void> {
    const { runtime, sleep, log } = this.#host
    this.#isReporting = true
    for (let hasReported = false; this.#uploads.size > 0 || hasReported;) {
      await sleep(REPORT_MS)
      const prefixes: number[] = []
      for (const [hash, upload] of this.#uploads)
        if (!isActive(upload, runtime.nowMs)) this.#uploads.delete(hash)
        else if (runtime.nowMs - upload.sinceMs >= REPORT_MS && prefixes.length < PREFIXES_COUNT_MAX)
          prefixes.push(hashPrefixOf(hash))
      if (prefixes.length === 0 && !hasReported) continue
      hasReported = prefixes.length > 0
      await this.#volume.query('done', { type: 'uploading', prefixes }).catch((error: unknown) => {
        log.debug({ volume: this.#volume.name, error }, 'failed to report unfinished writes; will retry')
      })
    }
    this.#isReporting = false
  }
}

/** Reports whether a store has answered a probe by saying that it does not have the object. */
function isDenial(probe: PromiseSettledResult<unknown>): boolean {
  return probe.status === 'rejected' && ['OBJECT_CORRUPT', 'OBJECT_NOT_FOUND'].includes(asRoostError(probe.reason).code)
}

function isActive({ untilMs, signals }: Upload, nowMs: number): boolean {
  for (const signal of signals) if (!signal.aborted) return nowMs < untilMs
  return false
}

/** Copies a message with some of its parts replaced. */
export function substitute(value: unknown, parts: ReadonlyMap<unknown, unknown>): unknown {
  if (parts.has(value)) return parts.get(value)
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if (Array.isArray(value)) return value.map((item) => substitute(item, parts))
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, substitute(item, parts)]))
}
