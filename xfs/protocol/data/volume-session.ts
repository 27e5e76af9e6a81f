import {
  asRoostError,
  RoostError,
  type VolumeGrant,
  type PeerId,
  type AbortSignalLike,
} from '../../../overlay/index.ts'
import { UNKNOWN_SIGNER, type Capability } from '../capability.ts'
import {
  receiptsIn,
  type ArchiveEntry,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type SignedAuthorization,
} from '../catalog/index.ts'
import type { DataHost } from './data-host.ts'
import type { ChunkCipher } from './cipher.ts'
import type { CatalogClient, ReplyOf, Volume, VolumeInfo } from './volume-client.ts'

/** How often a request is repeated while the catalog moves. All retries but the first wait for about a second. */
const MOVE_RETRIES_COUNT = 4

type OmitFromEach<Union, Known extends string> = Union extends unknown ? Omit<Union, Known> : never

/** The member on whose behalf a request is made, with any credentials that came with the request. */
export interface Member {
  readonly id: PeerId
  readonly word?: SignedAuthorization
  /** The encoded request from which `word` was taken. */
  readonly statement?: string
  /** A volume grant, which any node working for the member may present. */
  readonly loan?: VolumeGrant
  /** Set if this node acts for the volume's owner to merge a replica that a recovery has set aside. */
  readonly isFormerReplica?: boolean
  /** The key of an encrypted volume. It is never sent to the catalog. */
  readonly key?: Uint8Array
  /** Whether the member accepts answers from a replica that may be out of date. Such a request cannot write. */
  readonly isStale?: boolean
  /** Whether the request relies on a precondition to exclude other writers. It then fails while the volume is offline. */
  readonly isConditional?: boolean
  /** Sends all requests to the grid, even while this node has a branch of the catalog. */
  readonly bypassesBranch?: boolean
  /** Called whenever a branch answers in place of the grid. */
  readonly onOffline?: () => void
}

/** Accesses a volume on behalf of one member. */
export class VolumeSession {
  readonly #volume: Volume
  readonly #member: Member
  readonly #host: Pick<DataHost, 'runtime'>
  /** Whether this session has written data to only one store of a volume that keeps more copies. */
  hasSingleCopy = false

  constructor(volume: Volume, member: Member, host: Pick<DataHost, 'runtime'>) {
    this.#volume = volume.clientFor(member)
    this.#member = member
    this.#host = host
    if (member.key) this.#volume.keys.bring(member.id, member.key)
  }

  get name(): string {
    return this.#volume.name
  }

  get memberId(): PeerId {
    return this.#member.id
  }

  /** The id of the job's grant that confines this session, if any. */
  get grantId(): string | undefined {
    return this.#member.loan?.scope?.id
  }

  get isStale(): boolean {
    return this.#member.isStale === true
  }

  get recentChunks(): Volume['recentChunks'] {
    return this.#volume.recentChunks
  }

  get uploads(): Volume['uploads'] {
    return this.#volume.uploads
  }

  /** Fetches the volume's id, policy and usage. */
  info(): Promise<VolumeInfo> {
    this.#volume.usedMs = this.#host.runtime.nowMs
    return this.#catalog.info()
  }

  /** Returns the volume's cached id and policy. */
  known(): Promise<VolumeInfo> {
    return this.#catalog.known()
  }

  /** Returns the cipher for the volume's chunks. Throws `KEY_REQUIRED` if the member has not supplied the key. */
  async cipher(): Promise<ChunkCipher> {
    return this.#volume.keys.cipherFor(this.#member.id, await this.#catalog.known())
  }

  query<Type extends CatalogReply['type']>(
    type: Type,
    query: OmitFromEach<CatalogQuery, 'by'>,
  ): Promise<ReplyOf<Type>> {
    const request = { ...query, ...this.#sender } as CatalogQuery
    return this.#request(() => this.#catalog.query(type, request))
  }

  execute<Type extends CatalogReply['type']>(
    type: Type,
    command: OmitFromEach<CatalogCommand, 'by' | 'atMs'>,
    signal?: AbortSignalLike,
  ): Promise<ReplyOf<Type>> {
    const request = { ...command, ...this.#sender, atMs: this.#atMs } as CatalogCommand
    if (receiptsIn(request).some((one) => 'extents' in one && one.extents.some(({ stores }) => stores.length === 1)))
      this.hasSingleCopy ||= this.#volume.keepsSeveralCopies
    return this.#request(() => this.#catalog.execute(type, request, signal))
  }

  /** Yields the entries at and below a path, with their copies in archives. */
  async *listForArchive(
    path: string,
    { isFreedOnly }: { readonly isFreedOnly: boolean },
  ): AsyncGenerator<ArchiveEntry, void, void> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const page: ReplyOf<'archive-list'> = await this.query('archive-list', {
        type: 'archive-list',
        place: { path },
        after,
        isFreedOnly,
      })
      yield* page.entries
      after = page.next
    }
  }

  /** Returns a capability that lets this node access the volume's objects. */
  capability(right: Capability['right']): Promise<Capability> {
    return this.#withAuthorization(() => this.#catalog.capability(right, this.#member.id, this.grantId))
  }

  /**
   * Runs a store request. If the store rejects the capability, because it was revoked or its signer has left, retries
   * with a new one. A member who has lost access then gets the error from the catalog.
   */
  async withCapability<Result>(
    right: Capability['right'],
    send: (capability: Capability) => Promise<Result>,
  ): Promise<Result> {
    let shown = await this.capability(right)
    for (let retriesCount = 0; ; retriesCount++)
      try {
        return await send(shown)
      } catch (thrown) {
        const { code, message } = asRoostError(thrown)
        const isMoving = message.includes(UNKNOWN_SIGNER)
        if (code !== 'DENIED' || retriesCount >= (isMoving ? MOVE_RETRIES_COUNT : 1)) throw thrown
        if (isMoving && retriesCount > 0) await this.#volume.waitForNewSigners()
        this.#volume.invalidateCapability(right, this.#member.id, this.grantId)
        const other = await this.capability(right)
        if (other === shown && !isMoving) throw thrown
        shown = other
      }
  }

  /** Runs a query or command. A job's failure is reported without a hint, so its refusal says what to do itself. */
  async #request<Result>(send: () => Promise<Result>): Promise<Result> {
    try {
      return await this.#withAuthorization(() => this.#volume.withRecall(this.#member.id, send, this.grantId))
    } catch (cause) {
      const { code, message, hint } = asRoostError(cause)
      throw code === 'EACCES' && this.#member.loan ? new RoostError(code, `${message}; ${hint}`, { cause }) : cause
    }
  }

  /** Runs a catalog request. If this node is not authorised yet, presents the member's credentials and retries. */
  async #withAuthorization<Result>(send: () => Promise<Result>): Promise<Result> {
    this.#volume.usedMs = this.#host.runtime.nowMs
    try {
      return await send()
    } catch (thrown) {
      const { id: by, word, loan, isFormerReplica } = this.#member
      if (isFormerReplica && asRoostError(thrown).code === 'SIGNATURE_REQUIRED') {
        await this.#volume.execute('done', { type: 'begin-merge', by, atMs: this.#atMs })
        return send()
      }
      if (asRoostError(thrown).code !== 'SIGNATURE_REQUIRED' || !(word ?? loan) || this.isStale) throw thrown
      const request = word
        ? ({
            type: 'vouch',
            word,
            ...(this.#volume.isDerived && word.volume === this.name && { isDerived: true }),
          } as const)
        : ({ type: 'borrow', loan: loan! } as const)
      await this.#catalog.execute('done', { ...request, by, atMs: this.#atMs }).catch(async (refused: unknown) => {
        if (asRoostError(refused).code !== 'STATEMENT_STALE') throw refused
        // A concurrent request has already presented the authorisation.
        if (request.type === 'vouch') return
        const renewal = await this.#volume.renewalFor(by, this.grantId)
        if (!renewal) throw refused
        await this.#catalog.execute('done', { ...request, renewal, by, atMs: this.#atMs })
      })
      return send()
    }
  }

  get #catalog(): CatalogClient {
    // A job's next attempt may start on another node, which would not see its offline writes.
    return this.#member.loan || this.#member.bypassesBranch ? this.#volume : this.#volume.catalogFor(this.#member)
  }

  get #sender(): Pick<CatalogCommand, 'by' | 'grantId'> {
    const { grantId } = this
    return { by: this.#member.id, ...(grantId && { grantId }) }
  }

  get #atMs(): number {
    return Math.floor(this.#host.runtime.wallMs)
  }
}
