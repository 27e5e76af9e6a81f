import { asRoostError, type VolumeGrant, type PeerId } from '../../../overlay/index.ts'
import type { Capability } from '../capability.ts'
import type { CatalogCommand, CatalogQuery, CatalogReply, Word } from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'
import type { Sealer } from './sealer.ts'
import type { ReplyOf, Volume, VolumeInfo } from './volumes.ts'

type Unsaid<Said, Known extends string> = Said extends unknown ? Omit<Said, Known> : never

/** For whom something is done; and with what word of theirs, if one came along. */
export interface Member {
  readonly id: PeerId
  readonly word?: Word
  /** What they have signed for whoever works for them. */
  readonly loan?: VolumeGrant
  /** To an encrypted volume. Its catalog never hears of it. */
  readonly key?: Uint8Array
}

/** A volume as one member uses it. */
export class UsedVolume {
  readonly #volume: Volume
  readonly #member: Member
  readonly #host: Pick<DataHost, 'runtime'>

  constructor(volume: Volume, member: Member, host: Pick<DataHost, 'runtime'>) {
    this.#volume = volume
    this.#member = member
    this.#host = host
    if (member.key) volume.keys.bring(member.id, member.key)
  }

  get name(): string {
    return this.#volume.name
  }

  /** What it is called in stores, and its policy. */
  known(): Promise<VolumeInfo> {
    return this.#volume.known()
  }

  /** What stands between its files and their objects; `KEY_REQUIRED` where the member's key is not here. */
  async sealer(): Promise<Sealer> {
    return this.#volume.keys.sealerFor(this.#member.id, await this.#volume.known())
  }

  ask<Type extends CatalogReply['type']>(type: Type, query: Unsaid<CatalogQuery, 'by'>): Promise<ReplyOf<Type>> {
    const said = { ...query, by: this.#member.id } as CatalogQuery
    return this.#vouched(() => this.#volume.ask(type, said))
  }

  tell<Type extends CatalogReply['type']>(
    type: Type,
    command: Unsaid<CatalogCommand, 'by' | 'atMs'>,
  ): Promise<ReplyOf<Type>> {
    const said = { ...command, by: this.#member.id, atMs: this.#atMs } as CatalogCommand
    return this.#vouched(() => this.#volume.tell(type, said))
  }

  /** With which this node may use the volume's objects. */
  capability(right: Capability['right']): Promise<Capability> {
    return this.#vouched(() => this.#volume.capability(right, this.#member.id))
  }

  /** Asks a store, and once more with another capability where that refuses it: it was revoked, or its signer has left. Whoever may no more hears so from the catalog. */
  async withCapability<Result>(
    right: Capability['right'],
    ask: (capability: Capability) => Promise<Result>,
  ): Promise<Result> {
    const shown = await this.capability(right)
    try {
      return await ask(shown)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'DENIED') throw thrown
      this.#volume.doubtCapability(right, this.#member.id)
      const other = await this.capability(right)
      if (other === shown) throw thrown
      return ask(other)
    }
  }

  /** Where the catalog wants the member's word for this node it gets it, if one came along. */
  async #vouched<Result>(ask: () => Promise<Result>): Promise<Result> {
    try {
      return await ask()
    } catch (thrown) {
      const { id: by, word, loan } = this.#member
      if (asRoostError(thrown).code !== 'SIGNATURE_REQUIRED' || !(word ?? loan)) throw thrown
      const said = word ? ({ type: 'vouch', word } as const) : ({ type: 'borrow', loan: loan! } as const)
      await this.#volume.tell('done', { ...said, by, atMs: this.#atMs }).catch((refused: unknown) => {
        // Another request has brought it already.
        if (asRoostError(refused).code !== 'STATEMENT_STALE' || !word) throw refused
      })
      return ask()
    }
  }

  get #atMs(): number {
    return Math.floor(this.#host.runtime.wallMs)
  }
}
