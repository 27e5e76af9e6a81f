import { BoundedMap, BoundedSet, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { capabilityShape, checkCapability, denied, UNKNOWN_SIGNER, type Capability } from '../capability.ts'
import type { VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { CheckCapability } from './objects.ts'
import type { ReplyOf, Volume } from './volume-client.ts'
import type { Volumes } from './volumes.ts'
import type { Witnesses } from './witnesses.ts'

/** How long a catalog's signers and epoch are cached. A revoked capability is accepted for at most this long. */
const SIGNERS_MS = 60_000
/** The minimum interval between refreshes caused by an unknown signer. It limits the work that forgeries can cause. */
const RETRY_MS = 1_000
/** How long a store without a catalog replica waits for the leader before it asks other replicas about a stale read. */
const LEADER_MS = 1_000
/** The size of the signer cache, in volumes. The oldest entry is evicted first. */
const VOLUMES_COUNT_MAX = 1_000
/** The size of the cache of verified signatures. The oldest entry is evicted first. */
const VERIFIED_COUNT_MAX = 1_000

interface Signers {
  readonly signers: readonly PeerId[]
  readonly epoch: number
}

/**
 * Verifies the capabilities that nodes present to this node's store. The signer must be a replica of the volume's
 * catalog.
 */
export class Capabilities {
  readonly #host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly #volumes: Volumes
  readonly #witnesses: Witnesses | undefined
  readonly #signers = new BoundedMap<VolumeId, { readonly signers: Promise<Signers>; readonly atMs: number }>(
    VOLUMES_COUNT_MAX,
  )
  readonly #verified = new BoundedSet<string>(VERIFIED_COUNT_MAX)

  constructor(host: Pick<DataHost, 'runtime' | 'sleep'>, volumes: Volumes, witnesses?: Witnesses) {
    this.#witnesses = witnesses
    this.#host = host
    this.#volumes = volumes
  }

  readonly check: CheckCapability = async (shown, caller, name, right) => {
    const capability = read(shown, name.volume)
    const { wallMs } = this.#host.runtime
    checkCapability(capability, { caller, name, right }, { wallMs, crypto: { verify: this.#verify } })
    const { signer, volume, epoch = 0 } = capability
    const { self } = this.#host.runtime
    // A branch has checked the member's rights. Only this node can sign for it, and only this store accepts that.
    if (caller === self && signer === self && this.#volumes.ofId(volume).hasBranch) return
    const isStale = capability.isStale === true && right === 'read'
    let known = await this.#signersOf(volume, SIGNERS_MS, isStale)
    if (!known.signers.includes(signer)) known = await this.#signersOf(volume, RETRY_MS, isStale)
    if (!known.signers.includes(signer)) throw denied(volume, UNKNOWN_SIGNER)
    if (epoch < known.epoch) throw denied(volume, 'it was revoked')
  }

  /**
   * Verifies a signature and caches the result, since a node presents the same capability with every object for
   * minutes.
   */
  readonly #verify: Crypto['verify'] = (signer, context, granted, signature) => {
    const shown = `${JSON.stringify(granted)} ${signature.join()}`
    if (this.#verified.has(shown)) return true
    if (!this.#host.runtime.crypto.verify(signer, context, granted, signature)) return false
    this.#verified.add(shown)
    return true
  }

  #signersOf(volume: VolumeId, ageMsMax: number, isStale: boolean): Promise<Signers> {
    const { nowMs } = this.#host.runtime
    const key = isStale ? `stale ${volume}` : volume
    const before = this.#signers.get(key)
    if (before && nowMs - before.atMs < ageMsMax) return before.signers
    const signers = this.#ask(volume, isStale)
    this.#signers.set(key, { signers, atMs: nowMs })
    signers.catch(() => this.#signers.delete(key))
    return signers
  }

  /**
   * Fetches a volume's signers. A new volume with the same name has a different id and cannot answer for the old one.
   */
  async #ask(volume: VolumeId, isStale: boolean): Promise<Signers> {
    const catalog = this.#volumes.ofId(volume)
    const { id, signers, epoch = 0 } = await (isStale ? this.#askAnyReplica(catalog) : signersOf(catalog))
    if (id !== volume) throw denied(volume, 'the volume no longer exists')
    if (!isStale) await this.#witnesses?.remember(volume, signers)
    return { signers, epoch }
  }

  async #askAnyReplica(catalog: Volume): Promise<ReplyOf<'signers'>> {
    const current = catalog.group
      ? undefined
      : await Promise.race([signersOf(catalog).catch(() => {}), this.#host.sleep(LEADER_MS)])
    return current ?? signersOf(catalog.stale)
  }
}

function signersOf(catalog: Volume): Promise<ReplyOf<'signers'>> {
  return catalog.query('signers', { type: 'signers' })
}

function read(shown: unknown, volume: VolumeId): Capability {
  try {
    return capabilityShape(shown, 'capability')
  } catch {
    throw denied(volume, 'it is malformed')
  }
}
