import {
  asRoostError,
  BoundedMap,
  REPLICAS_COUNT,
  RoostError,
  type GroupAsker,
  type GroupState,
  type PeerId,
  type AbortSignalLike,
  type GrantRenewer,
} from '../../../overlay/index.ts'
import { CAPABILITY_MS, type Capability } from '../capability.ts'
import {
  catalogReply,
  DELEGATION_MS,
  withMemberNames,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type Health,
  type TrashedVolume,
} from '../catalog/index.ts'
import { catalogUnreachable, describeDownNodes, findLeaderless, listDownNodes } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { VolumeKeys } from './cipher.ts'
import type { Member } from './volume-session.ts'
import type { Objects } from './objects.ts'
import { RecentChunks } from './recent-chunks.ts'
import { Uploads } from './uploads.ts'
import { StaleCatalog } from './stale-catalog.ts'

/** The kind of the replica groups that hold catalogs. */
export const VOLUMES_KIND = 'volume'

/** The timeout for a catalog request. It allows for a leader election. */
export const ASK_MS = 20_000
/** The interval between attempts to reach a delegated directory. */
const RECALL_MS = 100
/** How long a listing waits for each catalog before it reports the volume as unreachable. */
const PROBE_MS = 8_000
/** How long to search for a volume that this node does not know. */
export const FIND_MS = 3_000
/** How long a volume's id and policy are cached. A caller then waits up to `RENEW_MS` for fresh values. */
const KNOWN_MS = 10_000
/** A rejected capability younger than this is not replaced, because a new one would be rejected too. */
const FRESH_MS = 1_000
const RENEW_MS = 1_000
/** The maximum number of cached capabilities per volume. */
const CAPABILITIES_COUNT_MAX = 256

export type ReplyOf<Type extends CatalogReply['type']> = Extract<CatalogReply, { readonly type: Type }>
export type VolumeInfo = ReplyOf<'volume'>

/** The requests that a session makes of a catalog. */
export type CatalogClient = Pick<Volume, 'info' | 'known' | 'query' | 'execute' | 'capability'>

/** Chooses between the catalogs of the grid and this node's branches of them; see offline/. */
export interface OfflineRouter {
  /** Returns the client for a member's requests, or undefined if the volume always needs a quorum. */
  clientFor(name: string, member: Member): CatalogClient | undefined
  /** Reports whether this node has a branch of a volume, which may need any of its objects in the local store. */
  hasBranch(name: string): boolean
  /** Reports whether this node's replica says that a volume allows offline work. */
  isAllowed(name: string): boolean
  /** Names the changes that only this node has, if there are any. */
  describeUnmerged(): string | undefined
}

/** One of the catalogs that share a name; see name-clashes.ts. */
export interface Route {
  readonly name: string
  readonly group: string
  /** Set if this node must not use the name. */
  readonly refusal?: RoostError
}

type CatalogAsker = GroupAsker<CatalogCommand, CatalogReply, CatalogQuery> | StaleCatalog

interface VolumeParts {
  readonly clashes?: { routeOf(name: string): Route | undefined; search(): Promise<void> }
  readonly offline?: () => OfflineRouter | undefined
  readonly objects?: (() => Objects) | undefined
  readonly stale?: StaleCatalog
  readonly renewer?: () => GrantRenewer | undefined
}

/** A client for one volume's catalog, wherever its replicas are. */
export class Volume {
  readonly name: string
  readonly keys: VolumeKeys
  readonly uploads: Uploads
  readonly recentChunks: RecentChunks
  /** When a member last sent a request through this node. */
  usedMs = -Infinity
  readonly #host: DataHost
  readonly #clashes: VolumeParts['clashes']
  #client: CatalogAsker
  /** The group that `#client` is tied to, if the name is shared or derived. */
  #routedTo: string | undefined
  /** Cached capabilities, keyed by right, member and grant, so that one member's permissions never apply to another. */
  readonly #capabilities = new BoundedMap<
    string,
    { readonly given: Promise<Capability>; readonly atMs: number; readonly wallMs: number }
  >(CAPABILITIES_COUNT_MAX)
  readonly #renewer: VolumeParts['renewer']
  readonly #offline: VolumeParts['offline']
  #info: VolumeInfo | undefined
  #infoMs = 0
  #successor: string | undefined
  #renewing: Promise<VolumeInfo> | undefined
  #stale: Volume | undefined
  #bucket: string | undefined
  #isFound = false
  #wasSeen = false

  constructor(name: string, host: DataHost, { objects, stale, renewer, offline, clashes }: VolumeParts) {
    this.#clashes = clashes
    this.#offline = offline
    this.#renewer = renewer
    this.name = name
    this.uploads = new Uploads(host, this, objects)
    this.recentChunks = new RecentChunks(host)
    this.keys = new VolumeKeys(name, host.cipher)
    this.#host = host
    this.#client = stale ?? this.#connect()
    this.#isFound = stale !== undefined
  }

  /** Whether `name` is a derived one. */
  get isDerived(): boolean {
    return (this.#route?.name ?? this.name) !== this.name
  }

  /** A read-only client that needs no quorum. It shares no cache with this one, so ordinary reads stay current. */
  get stale(): Volume {
    return (this.#stale ??= new Volume(this.name, this.#host, {
      stale: new StaleCatalog(this.#host, VOLUMES_KIND, this.name),
    }))
  }

  /** Returns a renewal of a member's expired grant, if this node is entitled to one. */
  async renewalFor(member: PeerId, grantId: string | undefined): Promise<Uint8Array | undefined> {
    return this.#renewer?.()?.renew({ member, volume: this.name, node: this.#host.self, grantId })
  }

  /** Returns the client that serves a member's request. */
  clientFor({ id, word, isStale }: Member): Volume {
    if (!isStale) return this
    const catalog = this.stale.#catalog
    if (word && catalog instanceof StaleCatalog) catalog.authorizations.renew(id, word)
    return this.stale
  }

  /** Returns the client for a member's catalog requests. It works offline if the volume and the request allow that. */
  catalogFor(member: Member): CatalogClient {
    return this.#offline?.()?.clientFor(this.name, member) ?? this
  }

  /** Whether this node has a branch of the catalog. */
  get hasBranch(): boolean {
    return this.#offline?.()?.hasBranch(this.name) === true
  }

  /** Whether the volume is known to allow offline work. */
  get allowsOffline(): boolean {
    return this.#info?.allowsOffline === true || this.#offline?.()?.isAllowed(this.name) === true
  }

  /** Reports whether a quorum answers in time, even if with an error. */
  async hasQuorum(timeoutMs: number): Promise<boolean> {
    if (this.#route?.refusal) return true
    return this.#catalog.read({ type: 'volume' }, { timeoutMs }).then(
      () => true,
      (thrown: unknown) => !['GROUP_UNREACHABLE', 'CANCELLED'].includes(asRoostError(thrown).code),
    )
  }

  /** Runs a read-only query. Throws `VOLUME_NOT_FOUND`, `GROUP_UNREACHABLE` or the catalog's own error. */
  async query<Type extends CatalogReply['type']>(type: Type, query: CatalogQuery): Promise<ReplyOf<Type>> {
    try {
      return expected(type, await this.#withCatalog(() => this.#catalog.read(query, { timeoutMs: ASK_MS })))
    } catch (thrown) {
      throw this.#explain(thrown, 'by' in query ? query.by : undefined)
    }
  }

  /** Runs a command. When the promise resolves, the command has been applied exactly once. */
  async execute<Type extends CatalogReply['type']>(
    type: Type,
    command: CatalogCommand,
    signal?: AbortSignalLike,
  ): Promise<ReplyOf<Type>> {
    try {
      const send = (sent: CatalogCommand): Promise<CatalogReply> =>
        this.#catalog.execute(sent, { timeoutMs: ASK_MS, ...(signal && { signal }) })
      return expected(type, await this.#withCatalog(() => this.uploads.register(command, send)))
    } catch (thrown) {
      throw this.#explain(thrown, command.by)
    }
  }

  /** Runs a request. If it reaches a directory that is delegated to a mount, recalls the delegation and waits for it. */
  async withRecall<Result>(by: PeerId, send: () => Promise<Result>, grantId?: string): Promise<Result> {
    const { runtime, sleep } = this.#host
    for (const untilMs = runtime.nowMs + DELEGATION_MS + ASK_MS; ;)
      try {
        return await send()
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'DIRECTORY_BUSY' || runtime.nowMs > untilMs) throw thrown
        // Each recall also advances the group's time, by which the delegation of a dead mount expires.
        await this.execute('done', {
          type: 'recall',
          by,
          atMs: Math.floor(runtime.wallMs),
          ...(grantId && { grantId }),
        })
        await sleep(RECALL_MS)
      }
  }

  /** Checks whether the catalog answers. Returns the error if it does not. An announced name may have a new catalog. */
  async probe(isAnnounced = true): Promise<RoostError | undefined> {
    const read = (): Promise<CatalogReply> => this.#catalog.read({ type: 'volume' }, { timeoutMs: PROBE_MS })
    try {
      const reply = await read().catch(async (thrown: unknown) => {
        if (isDissolved(thrown) && isAnnounced) return this.#withFoundCatalog(read)
        // An empty catalog can be dissolved just after the directory has listed it.
        throw isUnpublished(thrown) && !this.#wasSeen ? await this.#explainMissing(thrown) : thrown
      })
      this.#bucket = expected('volume', reply).bucket
      this.#wasSeen = true
      return undefined
    } catch (thrown) {
      const error = asRoostError(this.#explain(thrown))
      if (error.code === 'VOLUME_NOT_FOUND') this.#wasSeen = false
      return error
    }
  }

  /** Returns the leader's latest health report, or undefined if it does not answer promptly. */
  async probeHealth(): Promise<Health | undefined> {
    const reply = await this.#catalog.read({ type: 'health' }, { timeoutMs: RENEW_MS }).catch(() => undefined)
    return reply?.type === 'health' ? reply.health : undefined
  }

  /** Returns how many conflicts a member may see, or 0 if the leader does not answer promptly. */
  async probeConflictCount(member: PeerId): Promise<number> {
    const reply = await this.#catalog
      .read({ type: 'conflict-count', member }, { timeoutMs: FIND_MS })
      .catch(() => undefined)
    return reply?.type === 'conflict-count' ? reply.count : 0
  }

  /** The bucket name that this node has last seen, if the volume has one. */
  get bucket(): string | undefined {
    return this.#bucket
  }

  /** The latest fence that this node has seen; see catalog/fence.ts. */
  get fence(): number | undefined {
    return this.#info?.fence
  }

  /** Whether the policy that this node has last seen asks for more than one copy. */
  get keepsSeveralCopies(): boolean {
    return (this.#info?.copiesCount ?? 1) > 1
  }

  /** Whether this daemon has seen the volume exist, and no listing has found it removed since. */
  get wasSeen(): boolean {
    return this.#wasSeen
  }

  /** Fetches the volume's current id, policy and usage. */
  async info(): Promise<VolumeInfo> {
    const info = await this.query('volume', { type: 'volume' })
    // Capabilities are invalid after a revocation, or if the volume was recreated under the same name.
    if (info.id !== this.#info?.id || info.epoch !== this.#info.epoch) this.#capabilities.clear()
    this.#info = info
    this.#bucket = info.bucket
    this.#wasSeen = true
    this.#infoMs = this.#host.runtime.nowMs
    return info
  }

  /** Returns the volume's cached id and policy. Falls back to stale values if the catalog does not answer promptly. */
  async known(): Promise<VolumeInfo> {
    this.#followRoute()
    this.#forgetIfRebuilt()
    const before = this.#info
    if (before && this.#host.runtime.nowMs - this.#infoMs < KNOWN_MS) return before
    this.#renewing ??= this.info().finally(() => (this.#renewing = undefined))
    if (!before) return this.#renewing
    const renewed = this.#renewing.catch((thrown: unknown) => {
      if (asRoostError(thrown).code === 'VOLUME_NOT_FOUND') throw thrown
      return before
    })
    const late = this.#host.sleep(RENEW_MS).then(() => before)
    return Promise.race([renewed, late])
  }

  /** Lists the removed volumes with this name that can be restored, oldest first. */
  async listTrashed(): Promise<readonly TrashedVolume[]> {
    try {
      return (await this.query('trashed-volumes', { type: 'trashed-volumes' })).volumes
    } catch (thrown) {
      if (asRoostError(thrown).code === 'VOLUME_NOT_FOUND') return []
      throw thrown
    }
  }

  /** Returns false if the volume was removed or cannot be found. */
  async exists(): Promise<boolean> {
    return this.info().then(
      () => true,
      (thrown: unknown) => asRoostError(thrown).code !== 'VOLUME_NOT_FOUND',
    )
  }

  /** The state of the catalog's replica group, if this node is a member. */
  get group(): GroupState | undefined {
    const route = this.#route
    return this.#host.groups
      .list()
      .find(({ id, kind, name }) => (route ? id === route.group : kind === VOLUMES_KIND && name === this.name))
  }

  /** Returns whether this node's store may have objects that only a set-aside replica or a branch of the catalog refers to. */
  mayHoldSetAside(): boolean {
    return this.hasBranch || this.#host.groups.recovery?.mayHoldSetAside(VOLUMES_KIND, this.name) === true
  }

  /** Adds or removes a catalog replica. A removal must leave at least `votersCountMin` voters. */
  change(action: 'add' | 'remove', peer: PeerId, votersCountMin = REPLICAS_COUNT): Promise<void> {
    return this.#catalog.change(action, peer, { timeoutMs: ASK_MS, votersCountMin })
  }

  /** Returns a capability that lets this node access the volume's objects for a member. */
  capability(right: Capability['right'], by: PeerId, grantId?: string): Promise<Capability> {
    this.#forgetIfRebuilt()
    const { nowMs, wallMs } = this.#host.runtime
    const key = `${right} ${by} ${grantId}`
    const before = this.#capabilities.get(key)
    // Stores check expiry by the wall clock, which also advances while machines are suspended.
    const ageMs = before === undefined ? Infinity : Math.max(nowMs - before.atMs, wallMs - before.wallMs)
    if (before !== undefined && ageMs < CAPABILITY_MS / 2) return before.given
    const given = this.query('permit', { type: 'permit', by, right, ...(grantId && { grantId }) }).then(
      ({ capability }) => capability,
    )
    this.#capabilities.set(key, { given, atMs: nowMs, wallMs })
    given.catch(() => this.#capabilities.delete(key))
    return given
  }

  /** Drops a cached capability that a store may reject, unless it has only just been issued. */
  invalidateCapability(right: Capability['right'], by: PeerId, grantId?: string): void {
    const key = `${right} ${by} ${grantId}`
    const { atMs = 0 } = this.#capabilities.get(key) ?? {}
    if (this.#host.runtime.nowMs - atMs > FRESH_MS) this.#capabilities.delete(key)
  }

  /** Waits until a new capability is old enough to be replaced. By then, a store will also fetch the signers again. */
  waitForNewSigners(): Promise<void> {
    return this.#host.sleep(1.1 * FRESH_MS)
  }

  get #route(): Route | undefined {
    return this.#clashes?.routeOf(this.name)
  }

  get #catalog(): CatalogAsker {
    this.#followRoute()
    return this.#client
  }

  /** Changes the catalog if the name now leads to another. Throws if this node must not use the name. */
  #followRoute(): void {
    const route = this.#route
    if (route?.group !== this.#routedTo) {
      this.#routedTo = route?.group
      this.#forgetCatalog()
      this.#client = this.#connect(route)
    }
    if (route?.refusal) throw route.refusal
  }

  #connect(route?: Route): CatalogAsker {
    const options = route ? { id: route.group } : { onReplaced: () => this.#forgetCatalog() }
    return this.#host.groups.client(VOLUMES_KIND, route?.name ?? this.name, catalogReply, options)
  }

  /** Drops cached replies after a rebuild, which changes the signers and may lower the write quorum. */
  #forgetIfRebuilt(): void {
    const successor = this.#host.groups.recovery?.rebuildOf(`${VOLUMES_KIND}.${this.name}`)?.successor
    if (successor === this.#successor) return
    this.#successor = successor
    this.#info = this.#renewing = undefined
    this.#capabilities.clear()
  }

  #forgetCatalog(): void {
    this.#isFound = this.#wasSeen = false
    this.#info = undefined
    this.#capabilities.clear()
  }

  /** Runs a catalog request, and repeats it if the name may have passed from a dissolved catalog to a new one, or turns out to be shared or derived. */
  #withCatalog<Result>(ask: () => Promise<Result>): Promise<Result> {
    return this.#withFoundCatalog(ask).catch(async (thrown: unknown) => {
      const mayClash = !this.#route && suggestsClash(this.name, thrown)
      if (mayClash) await this.#clashes?.search()
      if (isDissolved(thrown) || (mayClash && this.#route)) return this.#withFoundCatalog(ask)
      throw thrown
    })
  }

  /** Runs a catalog request. Fails quickly for an unknown name, but waits the full timeout for a known catalog. */
  async #withFoundCatalog<Result>(ask: () => Promise<Result>): Promise<Result> {
    if (this.#isFound) return ask()
    try {
      await this.#catalog.read({ type: 'volume' }, { timeoutMs: FIND_MS })
    } catch (thrown) {
      if (isDissolved(thrown)) throw thrown
      if (isUnpublished(thrown)) throw await this.#explainMissing(thrown)
    }
    this.#isFound = true
    return ask()
  }

  /** Restates an error about the replica group in terms of the volume, and names the members in a refusal. */
  #explain(thrown: unknown, member?: PeerId): unknown {
    if (member !== undefined && thrown instanceof RoostError && thrown.code === 'EACCES')
      return withMemberNames(thrown, member, this.#host.trust.members?.list() ?? [])
    if (isDissolved(thrown))
      return new RoostError('VOLUME_NOT_FOUND', `volume ${this.name} was removed`, { cause: thrown })
    const isUnreachable = thrown instanceof RoostError && thrown.code === 'GROUP_UNREACHABLE'
    return isUnreachable ? catalogUnreachable(this.#host, this, thrown) : thrown
  }

  /** Chooses the error for a volume that is not in the directory: it may be leaderless, or it may not exist. */
  async #explainMissing(cause: unknown): Promise<unknown> {
    if ((await findLeaderless(this.#host)).includes(this.name)) return cause
    const down = listDownNodes(this.#host)
    const caveat = down.length > 0 ? ` on the reachable nodes; ${describeDownNodes(down)}` : ''
    return new RoostError('VOLUME_NOT_FOUND', `volume ${this.name} not found${caveat}`, { cause })
  }
}

/** Reports whether a request may have failed because its name is shared or derived, and this node does not know yet. */
function suggestsClash(name: string, thrown: unknown): boolean {
  const { code, data, cause } = asRoostError(thrown)
  if (code === 'CONFLICT') return data?.['ids'] !== undefined
  return code === 'VOLUME_NOT_FOUND' && isUnpublished(cause) && /-[0-9a-f]{6}$/.test(name)
}

function isDissolved(thrown: unknown): boolean {
  return asRoostError(thrown).code === 'GROUP_DISSOLVED'
}

/** Reports whether a name was not in the directory. If the error has a group id, the catalog merely has no leader. */
function isUnpublished(thrown: unknown): boolean {
  const { code, data } = asRoostError(thrown)
  return code === 'GROUP_UNREACHABLE' && data?.['group'] === undefined
}

function expected<Type extends CatalogReply['type']>(type: Type, reply: CatalogReply): ReplyOf<Type> {
  if (reply.type === type) return reply as ReplyOf<Type>
  throw new RoostError('MESSAGE_MALFORMED', `unexpected reply from the catalog: got ${reply.type}, expected ${type}`, {
    certain: false,
  })
}
