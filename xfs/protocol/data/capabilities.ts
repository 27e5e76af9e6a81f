import type { Crypto, PeerId } from '../../../overlay/index.ts'
import { capabilityShape, checkCapability, denied, type Capability } from '../capability.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { CheckCapability } from './objects.ts'
import type { Volumes } from './volumes.ts'

/** How long it is believed who keeps a catalog, and its epoch: a capability that was revoked is taken for so long at most. */
const SIGNERS_MS = 60_000
/** How often a volume is asked for signers that it did not have, at most: whoever brings false ones makes no more work than this. */
const AGAIN_MS = 1_000
/** Volumes of which that is known; beyond it the one that was asked first is asked again. */
const VOLUMES_COUNT_MAX = 1_000
/** Capabilities whose signatures are known to be good; beyond it the first one is looked at anew. */
const VERIFIED_COUNT_MAX = 1_000

interface Signers {
  readonly signers: readonly PeerId[]
  readonly epoch: number
}

/** Checks what other nodes show to use objects of this one: a word of the volume's catalog, by one who keeps it. */
export class Capabilities {
  readonly #host: Pick<DataHost, 'runtime'>
  readonly #volumes: Volumes
  readonly #signers = new Map<VolumeId, { readonly signers: Promise<Signers>; readonly atMs: number }>()
  readonly #verified = new Set<string>()

  constructor(host: Pick<DataHost, 'runtime'>, volumes: Volumes) {
    this.#host = host
    this.#volumes = volumes
  }

  readonly check: CheckCapability = async (shown, caller, name, right) => {
    const capability = read(shown, name.volume)
    const { wallMs } = this.#host.runtime
    checkCapability(capability, { caller, name, right }, { wallMs, crypto: { verify: this.#verify } })
    const { signer, volume, epoch = 0 } = capability
    let known = await this.#signersOf(volume, SIGNERS_MS)
    if (!known.signers.includes(signer)) known = await this.#signersOf(volume, AGAIN_MS)
    if (!known.signers.includes(signer)) throw denied(volume, 'whoever signed it does not keep the catalog')
    if (epoch < known.epoch) throw denied(volume, 'it was revoked')
  }

  /** A node shows the same one with each object, for minutes. */
  readonly #verify: Crypto['verify'] = (signer, context, granted, signature) => {
    const shown = `${JSON.stringify(granted)} ${signature.join()}`
    if (this.#verified.has(shown)) return true
    if (!this.#host.runtime.crypto.verify(signer, context, granted, signature)) return false
    this.#verified.add(shown)
    if (this.#verified.size > VERIFIED_COUNT_MAX) this.#verified.delete(this.#verified.values().next().value!)
    return true
  }

  #signersOf(volume: VolumeId, ageMsMax: number): Promise<Signers> {
    const { nowMs } = this.#host.runtime
    const before = this.#signers.get(volume)
    if (before && nowMs - before.atMs < ageMsMax) return before.signers
    const signers = this.#ask(volume)
    this.#signers.set(volume, { signers, atMs: nowMs })
    signers.catch(() => this.#signers.delete(volume))
    if (this.#signers.size > VOLUMES_COUNT_MAX) this.#signers.delete(this.#signers.keys().next().value!)
    return signers
  }

  /** A volume that was made anew under its name has another id, and says nothing for the former. */
  async #ask(volume: VolumeId): Promise<Signers> {
    const { id, signers, epoch = 0 } = await this.#volumes.of(volumeNameOf(volume)).ask('signers', { type: 'signers' })
    if (id !== volume) throw denied(volume, 'there is no such volume any more')
    return { signers, epoch }
  }
}

function read(shown: unknown, volume: VolumeId): Capability {
  try {
    return capabilityShape(shown, 'capability')
  } catch {
    throw denied(volume, 'it is none')
  }
}
