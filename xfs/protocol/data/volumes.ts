import {
  asRoostError,
  BoundedMap,
  ReplicaPlacement,
  REPLICAS_COUNT,
  replicasOf,
  RoostError,
  type GroupAsker,
  type GroupHooks,
  type GroupInspector,
  type GroupState,
  type PeerId,
  type Rng,
  type AbortSignalLike,
  type GrantRenewer,
} from '../../../overlay/index.ts'
import { CAPABILITY_MS, type Capability } from '../capability.ts'
import {
  Catalog,
  CATALOG_FORMAT,
  catalogOutdated,
  catalogReply,
  DELEGATION_MS,
  formatOf,
  creationRequest,
  HISTORY_FORMAT,
  MOUNT_FORMAT,
  SECRET_BYTES,
  STORAGE_COMMANDS,
  type CatalogCommand,
  type CatalogHost,
  type CatalogQuery,
  type CatalogReply,
  type Health,
  type Tuning,
} from '../catalog/index.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import { catalogUnreachable, describeDownNodes, findLeaderless, listDownNodes, nodeName } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { canDissolve, waitForReplicas, replicaFormats } from './catalog-replicas.ts'
import { VolumeKeys } from './cipher.ts'
import type { Member } from './volume-session.ts'
import type { Objects } from './objects.ts'
import { ReceiptRenewals } from './receipt-renewals.ts'
import { RecentChunks } from './recent-chunks.ts'
import { Uploads } from './uploads.ts'
import { Allowances } from './allowances.ts'
import { AutoQuorum } from './auto-quorum.ts'
import { Stores } from './stores.ts'
import { StaleCatalog } from './stale-catalog.ts'

/** The kind of the replica groups that hold catalogs. */
export const VOLUMES_KIND = 'volume'

/** How long a new volume keeps removed and overwritten files. */
const TRASH_MS = 24 * 3_600_000

/** The timeout for a catalog request. It allows for a leader election. */
const ASK_MS = 20_000
/** The interval between attempts to reach a delegated directory. */
const RECALL_MS = 100
/** How long a listing waits for each catalog before it reports the volume as unreachable. */
const PROBE_MS = 8_000
/** How long to search for a volume that this node does not know. */
const FIND_MS = 3_000
/** How long a volume's id and policy are cached. A caller then waits up to `RENEW_MS` for fresh values. */
const KNOWN_MS = 10_000
/** A rejected capability younger than this is not replaced, because a new one would be rejected too. */
const FRESH_MS = 1_000
const RENEW_MS = 1_000
/** How long a new catalog waits for its other replicas. After that it starts alone and they join later. */
const JOIN_MS_MAX = 10_000
/** The interval between attempts to create a volume while the catalog of its predecessor is being dissolved. */
const RECREATE_MS = 500
/** The maximum number of cached volume clients. The oldest is evicted first. */
const KNOWN_COUNT_MAX = 1_000
/** The maximum number of cached capabilities per volume. */
const CAPABILITIES_COUNT_MAX = 256

export type ReplyOf<Type extends CatalogReply['type']> = Extract<CatalogReply, { readonly type: Type }>
export type VolumeInfo = ReplyOf<'volume'>

export interface VolumePolicy extends Tuning {
  readonly copiesCount: number
  readonly quorumCount: number
  /** Whether the quorum should follow the stores that are up. It needs `goal`, and replicas that read format 4. */
  readonly isQuorumAuto?: boolean
  /** The replication to reach once the grid has enough stores. */
  readonly goal?: VolumeInfo['goal']
  readonly where?: string | undefined
  readonly trashMs?: number | undefined
  readonly quotaBytes?: number | undefined
  /** The id of the encryption key, if the volume is to be encrypted. */
  readonly keyId?: Uint8Array | undefined
}

export interface VolumeListing {
  /** All known volumes, including the unreachable ones, sorted by name. */
  readonly volumes: string[]
  /** The S3 buckets whose names differ from their volumes', if there are any. */
  readonly buckets?: { readonly name: string; readonly volume: string }[]
  readonly unreachable: { readonly name: string; readonly reason: string }[]
  /** Whether part of the directory was not read, so that any volume may be missing. */
  readonly isIncomplete: boolean
}

/** Creates and finds the grid's volumes, and hosts this node's catalog replicas. */
export class Volumes {
  readonly placement: ReplicaPlacement
  readonly #host: DataHost
  readonly #known = new BoundedMap<string, Volume>(KNOWN_COUNT_MAX)
  /** Set if the job plugin runs. */
  renewer: GrantRenewer | undefined
  /** This node's current and former catalog replicas. Reopening a replica creates a new instance. */
  #catalogs: Catalog[] = []
  #dissolvedNames: string[] = []
  readonly #objects: (() => Objects) | undefined

  /** `objects` is a function because the transport is built later: it needs the volumes to check capabilities. */
  constructor(host: DataHost, objects?: () => Objects) {
    this.#objects = objects
    this.#host = host
    this.placement = new ReplicaPlacement(VOLUMES_KIND, host)
  }

  /** Starts hosting catalog replicas: those on disk, and any that this node is chosen for later. */
  async keep(
    dependencies: Pick<CatalogHost, 'health' | 'damaged' | 'losses' | 'requestRepair'>,
    inspector?: GroupInspector,
  ): Promise<void> {
    const { groups, runtime, trust, policy } = this.#host
    const members = (volume: VolumeId): readonly PeerId[] =>
      replicasOf(this.of(volumeNameOf(volume)).group?.configuration)
    const formatsOf = (id: VolumeId): (number | undefined)[] =>
      replicaFormats(this.#host, this.of(volumeNameOf(id)).group)
    const allowances = this.#host.quotas && new Allowances(this.#host, this.#host.quotas, this)
    const stores = new Stores(this.#host)
    const hooks: GroupHooks = {
      hasDynamicVotes: true,
      servesOriginalId: true,
      onSetAside: (name) => {
        if (this.#catalogs.some((catalog) => catalog.remains() && catalog.removedName === name))
          this.#dissolvedNames = [...this.#dissolvedNames, name].slice(-KNOWN_COUNT_MAX)
        this.#catalogs = this.#catalogs.filter(({ volumeIds }) => !volumeIds.some((id) => volumeNameOf(id) === name))
      },
      ...(inspector && { inspector }),
    }
    const make = (name: string): Catalog => {
      const renewals = new ReceiptRenewals(this.#host, (command) => this.of(name).uploads.renew(command, runtime.self))
      const catalog: Catalog = new Catalog({
        runtime,
        vo: trust.vo,
        audit: this.#host.audit,
        handovers: trust.handovers,
        hasOutdatedReplica: (id) => formatsOf(id).includes(1),
        replicaFormats: formatsOf,
        standbys: () => this.of(name).group?.configuration.standbys ?? [],
        canDissolve: () => canDissolve(this.#host, this.of(name).group),
        mayHoldSetAside: (id, store) => this.of(volumeNameOf(id)).mayHoldSetAside(store),
        renewReceipts: (command, id, fence) => renewals.take(command, id, fence),
        completeQuorum: (command, id, authorize) => autoQuorum?.complete(command, id, authorize),
        requireSession: trust.requireSession,
        verifyRenewal: (renewal, use) => this.renewer?.verify(renewal, use) ?? false,
        policy,
        members,
        allowances,
        ...dependencies,
      })
      const autoQuorum =
        this.#objects &&
        new AutoQuorum({
          host: this.#host,
          stores,
          catalog,
          objects: this.#objects,
          capability: () => this.of(name).capability('write', runtime.self),
          onShortWrite() {
            // A round costs a scan, so start one only if the health report would otherwise show no single copy.
            if (!dependencies.health(catalog.volume?.id ?? '')?.singleCount) dependencies.requestRepair()
          },
        })
      this.#catalogs.push(catalog)
      return catalog
    }
    await groups.register(VOLUMES_KIND, make, hooks)
  }

  /** This node's catalog replicas, oldest first. Some may have been closed. */
  get catalogs(): readonly Catalog[] {
    return this.#catalogs
  }

  /** Returns the names whose catalogs have been dissolved since the last call, unless they are in use again here. */
  takeDissolvedNames(): string[] {
    return this.#dissolvedNames.splice(0).filter((name) => !this.of(name).group)
  }

  /** Returns the volumes whose catalogs this node leads, each with its local replica. */
  led(): readonly { readonly volume: Volume; readonly catalog: Catalog }[] {
    return this.hosted('leader')
  }

  /** Returns the volumes whose catalogs have a replica on this node, optionally only in the given role. */
  hosted(as?: GroupState['role']): readonly { readonly volume: Volume; readonly catalog: Catalog }[] {
    const newest = new Map(this.#catalogs.flatMap((catalog) => (catalog.volume ? [[catalog.volume.id, catalog]] : [])))
    this.#catalogs = this.#catalogs.filter((catalog) => !catalog.volume || newest.get(catalog.volume.id) === catalog)
    const groups = this.#host.groups.list().filter(({ kind, role }) => kind === VOLUMES_KIND && role === (as ?? role))
    return [...newest.values()].flatMap((catalog) => {
      const name = volumeNameOf(catalog.volume!.id)
      return groups.some((group) => group.name === name) ? [{ volume: this.of(name), catalog }] : []
    })
  }

  of(name: string): Volume {
    const known =
      this.#known.get(name) ?? new Volume(name, this.#host, { objects: this.#objects, renewer: () => this.renewer })
    this.#known.set(name, known)
    return known
  }

  /** Returns the names of the volumes that are published in the directory. */
  async list(): Promise<readonly string[]> {
    const names = await this.#host.groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS })
    const exists = await Promise.all(names.map((name) => this.of(name).exists()))
    return names.filter((_, at) => exists[at])
  }

  /** Lists every volume that there is a trace of, with or without a leader, and checks whether its catalog answers. */
  async probeAll({ isStale = false } = {}): Promise<VolumeListing> {
    let isIncomplete = false
    const found = await Promise.all([
      this.#host.groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS, onIncomplete: () => (isIncomplete = true) }),
      findLeaderless(this.#host),
    ])
    const local = [...this.localReplicas(), ...[...this.#known.values()].filter(({ wasSeen }) => wasSeen)]
    const names = [...new Set([...found.flat(), ...local.map(({ name }) => name)])].sort()
    const announced = new Set(found.flat())
    const probes = await Promise.all(
      names.map(async (name) => {
        const volume = isStale ? this.of(name).stale : this.of(name)
        const error = await volume.probe(announced.has(name))
        return { name, error, bucket: volume.bucket }
      }),
    )
    const existing = probes.filter(({ error }) => error?.code !== 'VOLUME_NOT_FOUND')
    const buckets = existing.flatMap(({ name, bucket }) => (bucket ? [{ name: bucket, volume: name }] : []))
    return {
      volumes: existing.map(({ name }) => name),
      ...(buckets.length > 0 && { buckets }),
      // CONFLICT is an answer: the volume is still being created, or its name is ambiguous.
      unreachable: existing.flatMap(({ name, error }) =>
        error && error.code !== 'CONFLICT' ? [{ name, reason: error.message }] : [],
      ),
      isIncomplete,
    }
  }

  /** Returns this node's catalog replicas, except those of removed volumes. */
  localReplicas(): readonly GroupState[] {
    const removed = new Set(this.#catalogs.map((catalog) => catalog.removedName))
    return this.#host.groups.list().filter(({ kind, name }) => kind === VOLUMES_KIND && !removed.has(name))
  }

  /** Throws `EEXIST` if an unreachable volume has this name. Reusing the name would make it ambiguous later. */
  async requireNotLeaderless(name: string): Promise<void> {
    if ((await findLeaderless(this.#host)).includes(name))
      throw new RoostError('EEXIST', `volume ${name} already exists but is unreachable`, {
        hint: 'choose another name; `roost fs ls` shows which nodes are down',
      })
  }

  /** Creates a volume. Throws `EEXIST` if the name is taken. */
  async make(name: string, { id: by, word, statement = '' }: Member, policy: VolumePolicy): Promise<VolumeInfo> {
    const { runtime, log } = this.#host
    if (!word) throw new RoostError('SIGNATURE_REQUIRED', `creating volume ${name} requires a signed request`)
    const { quotaBytes, keyId, goal, isQuorumAuto, trashMs = TRASH_MS, where, ...rest } = policy
    const found: CatalogCommand = {
      type: 'found',
      by,
      atMs: Math.floor(runtime.wallMs),
      id: `${name}-${digits(runtime.rng)}`,
      word,
      isAttested: true,
      secret: Uint8Array.from({ length: SECRET_BYTES }, () => runtime.rng.below(256)),
      ...rest,
      ...(quotaBytes !== undefined && { quotaBytes }),
      ...(keyId && { keyId }),
    }
    // The catalog checks the policy too, but a rejection there would leave an empty replica group behind.
    this.#host.policy.authorize(creationRequest(found))
    const volume = await this.#createVolume(name, found, statement)
    const trash = (await this.#useNewestFormat(volume, found)) >= HISTORY_FORMAT && { trashMs }
    if (where)
      await volume
        .execute('done', { type: 'set-policy', by, atMs: found.atMs, where })
        .catch(async (thrown: unknown) => {
          // Without its placement, the volume would store data on any machine.
          await volume.execute('done', { type: 'remove-volume', by, atMs: found.atMs, id: found.id })
          throw thrown
        })
    // If a replica is too old for this, the volume keeps its number of copies and `roost doctor` says when to raise it.
    if (goal)
      await setGoal(volume, { type: 'set-goal', by, atMs: found.atMs, goal, ...trash }, isQuorumAuto).catch(
        (error: unknown) => log.info({ volume: name, error }, 'this volume will not gain copies by itself'),
      )
    log.info({ volume: name, keepersCount: replicasOf(volume.group?.configuration).length }, 'created volume')
    return volume.info()
  }

  /** Runs `found` in a new or empty catalog. Starts again if the empty one is dissolved first. */
  async #createVolume(name: string, found: CatalogCommand, statement: string): Promise<Volume> {
    const { runtime, sleep, createCatalogElsewhere } = this.#host
    for (const untilMs = runtime.nowMs + ASK_MS; ; await sleep(RECREATE_MS)) {
      await (createCatalogElsewhere?.(name, statement) ?? this.createCatalog(name))
      try {
        await this.of(name).execute('entry', found)
        return this.of(name)
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'VOLUME_NOT_FOUND' || runtime.nowMs > untilMs) throw thrown
      }
    }
  }

  /** Raises a new volume to the newest format that all its replicas read, and returns it. */
  async #useNewestFormat(volume: Volume, { by, atMs }: CatalogCommand): Promise<number> {
    for (let format = CATALOG_FORMAT; format >= MOUNT_FORMAT; format--)
      try {
        await volume.execute('done', { type: 'upgrade', by, atMs, format })
        return format
      } catch (error) {
        this.#host.log.info({ volume: volume.name, format, error }, 'this volume cannot use a catalog format yet')
        if (asRoostError(error).code !== 'CATALOG_OUTDATED') break
      }
    return 1
  }

  /** Creates the replica group for a catalog. Reuses a group that a crash has left without a volume. */
  async createCatalog(name: string): Promise<void> {
    const { groups } = this.#host
    try {
      await groups.create(VOLUMES_KIND, name, { members: await this.placement.choose(name, [this.#host.self]) })
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (code === 'USAGE')
        throw new RoostError('USAGE', `invalid volume name ${JSON.stringify(name)}`, {
          hint: 'use 1 to 24 characters from a-z, 0-9 and "-", starting and ending with a letter or digit',
        })
      if (code !== 'CONFLICT') throw thrown
      const isMade = await this.of(name)
        .info()
        .then(
          () => true,
          (refused: unknown) => !['CONFLICT', 'VOLUME_NOT_FOUND'].includes(asRoostError(refused).code),
        )
      if (isMade) throw new RoostError('EEXIST', `volume ${name} already exists`, { cause: thrown })
    }
    await waitForReplicas(this.#host, { kind: VOLUMES_KIND, name }, JOIN_MS_MAX)
  }
}

interface VolumeParts {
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
  readonly #host: DataHost
  readonly #catalog: GroupAsker<CatalogCommand, CatalogReply, CatalogQuery> | StaleCatalog
  /** Cached capabilities, keyed by right and member, so that one member's permissions never apply to another. */
  readonly #capabilities = new BoundedMap<
    string,
    { readonly given: Promise<Capability>; readonly atMs: number; readonly wallMs: number }
  >(CAPABILITIES_COUNT_MAX)
  readonly #renewer: VolumeParts['renewer']
  #info: VolumeInfo | undefined
  #infoMs = 0
  #successor: string | undefined
  #renewing: Promise<VolumeInfo> | undefined
  #stale: Volume | undefined
  #bucket: string | undefined
  #isFound = false
  #wasSeen = false

  constructor(name: string, host: DataHost, { objects, stale, renewer }: VolumeParts) {
    this.#renewer = renewer
    this.name = name
    this.uploads = new Uploads(host, this, objects)
    this.recentChunks = new RecentChunks(host)
    this.keys = new VolumeKeys(name, host.cipher)
    this.#host = host
    this.#catalog =
      stale ?? host.groups.client(VOLUMES_KIND, name, catalogReply, { onReplaced: () => this.#forgetCatalog() })
    this.#isFound = stale !== undefined
  }

  /** A read-only client that needs no quorum. It shares no cache with this one, so ordinary reads stay current. */
  get stale(): Volume {
    return (this.#stale ??= new Volume(this.name, this.#host, {
      stale: new StaleCatalog(this.#host, VOLUMES_KIND, this.name),
    }))
  }

  /** Returns a renewal of a member's expired grant, if this node is entitled to one. */
  async renewalFor(member: PeerId): Promise<Uint8Array | undefined> {
    return this.#renewer?.()?.renew({ member, volume: this.name, node: this.#host.self })
  }

  /** Returns the client that serves a member's request. */
  clientFor({ id, word, isStale }: Member): Volume {
    if (!isStale) return this
    const catalog = this.stale.#catalog
    if (word && catalog instanceof StaleCatalog) catalog.authorizations.renew(id, word)
    return this.stale
  }

  /** Runs a read-only query. Throws `VOLUME_NOT_FOUND`, `GROUP_UNREACHABLE` or the catalog's own error. */
  async query<Type extends CatalogReply['type']>(type: Type, query: CatalogQuery): Promise<ReplyOf<Type>> {
    try {
      return expected(type, await this.#withCatalog(() => this.#catalog.read(query, { timeoutMs: ASK_MS })))
    } catch (thrown) {
      throw this.#explain(thrown)
    }
  }

  /** Runs a command. When the promise resolves, the command has been applied exactly once. */
  async execute<Type extends CatalogReply['type']>(
    type: Type,
    command: CatalogCommand,
    signal?: AbortSignalLike,
  ): Promise<ReplyOf<Type>> {
    // The sender of a `borrow` may not upgrade yet. An older leader drops its renewal, and finds the grant expired.
    const raisesFormat = command.type === 'upgrade' || command.type === 'borrow' || STORAGE_COMMANDS.has(command.type)
    if (!raisesFormat && formatOf(command) > 1) await this.#upgradeFor(command)
    try {
      const send = (sent: CatalogCommand): Promise<CatalogReply> =>
        this.#catalog.execute(sent, { timeoutMs: ASK_MS, ...(signal && { signal }) })
      return expected(type, await this.#withCatalog(() => this.uploads.register(command, send)))
    } catch (thrown) {
      if (command.type === 'upgrade' && asRoostError(thrown).code === 'MESSAGE_MALFORMED')
        throw catalogOutdated(this.name)
      throw this.#explain(thrown)
    }
  }

  /** Raises the format with a command of its own, which an older leader rejects. It would silently drop new fields. */
  async #upgradeFor(command: CatalogCommand): Promise<void> {
    const format = formatOf(command)
    if (((await this.known()).format ?? 1) >= format) return
    try {
      await this.execute('done', { type: 'upgrade', by: command.by, atMs: command.atMs, format })
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CATALOG_OUTDATED') throw thrown
      const { signers } = await this.query('signers', { type: 'signers' })
      const older = signers.filter(
        (peer) => Number(this.#host.nodes.get(peer)?.attributes['CatalogFormat'] ?? 1) < format,
      )
      throw catalogOutdated(
        this.name,
        older.map((peer) => nodeName(this.#host, peer)),
      )
    }
    await this.info()
  }

  /** Runs a request. If it reaches a directory that is delegated to a mount, recalls the delegation and waits for it. */
  async withRecall<Result>(by: PeerId, send: () => Promise<Result>): Promise<Result> {
    const { runtime, sleep } = this.#host
    for (const untilMs = runtime.nowMs + DELEGATION_MS + ASK_MS; ;)
      try {
        return await send()
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'DIRECTORY_BUSY' || runtime.nowMs > untilMs) throw thrown
        // Each recall also advances the group's time, by which the delegation of a dead mount expires.
        await this.execute('done', { type: 'recall', by, atMs: Math.floor(runtime.wallMs) })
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

  /** Returns false if the volume was removed or cannot be found. */
  async exists(): Promise<boolean> {
    return this.info().then(
      () => true,
      (thrown: unknown) => asRoostError(thrown).code !== 'VOLUME_NOT_FOUND',
    )
  }

  /** The state of the catalog's replica group, if this node is a member. */
  get group(): GroupState | undefined {
    return this.#host.groups.list().find(({ kind, name }) => kind === VOLUMES_KIND && name === this.name)
  }

  /** Returns whether a store may have objects that only a set-aside replica of the catalog refers to. */
  mayHoldSetAside(store: PeerId = this.#host.self): boolean {
    return this.#host.groups.recovery?.mayHoldSetAside(VOLUMES_KIND, this.name, store) === true
  }

  /** Adds or removes a catalog replica. A removal must leave at least `votersCountMin` voters. */
  change(action: 'add' | 'remove', peer: PeerId, votersCountMin = REPLICAS_COUNT): Promise<void> {
    return this.#catalog.change(action, peer, { timeoutMs: ASK_MS, votersCountMin })
  }

  /** Returns a capability that lets this node access the volume's objects for a member. */
  capability(right: Capability['right'], by: PeerId): Promise<Capability> {
    this.#forgetIfRebuilt()
    const { nowMs, wallMs } = this.#host.runtime
    const key = `${right} ${by}`
    const before = this.#capabilities.get(key)
    // Stores check expiry by the wall clock, which also advances while machines are suspended.
    const ageMs = before === undefined ? Infinity : Math.max(nowMs - before.atMs, wallMs - before.wallMs)
    if (before !== undefined && ageMs < CAPABILITY_MS / 2) return before.given
    const given = this.query('permit', { type: 'permit', by, right }).then(({ capability }) => capability)
    this.#capabilities.set(key, { given, atMs: nowMs, wallMs })
    given.catch(() => this.#capabilities.delete(key))
    return given
  }

  /** Drops a cached capability that a store may reject, unless it has only just been issued. */
  invalidateCapability(right: Capability['right'], by: PeerId): void {
    const key = `${right} ${by}`
    const { atMs = 0 } = this.#capabilities.get(key) ?? {}
    if (this.#host.runtime.nowMs - atMs > FRESH_MS) this.#capabilities.delete(key)
  }

  /** Waits until a new capability is old enough to be replaced. By then, a store will also fetch the signers again. */
  waitForNewSigners(): Promise<void> {
    return this.#host.sleep(1.1 * FRESH_MS)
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

  /** Runs a catalog request, and repeats it if the name may have passed from a dissolved catalog to a new one. */
  #withCatalog<Result>(ask: () => Promise<Result>): Promise<Result> {
    return this.#withFoundCatalog(ask).catch((thrown: unknown) => {
      if (isDissolved(thrown)) return this.#withFoundCatalog(ask)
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

  /** Restates an error about the replica group in terms of the volume. Returns other errors unchanged. */
  #explain(thrown: unknown): unknown {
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

function isDissolved(thrown: unknown): boolean {
  return asRoostError(thrown).code === 'GROUP_DISSOLVED'
}

/** Reports whether a name was not in the directory. If the error has a group id, the catalog merely has no leader. */
function isUnpublished(thrown: unknown): boolean {
  const { code, data } = asRoostError(thrown)
  return code === 'GROUP_UNREACHABLE' && data?.['group'] === undefined
}

/** Sets a new volume's goal. Its quorum stays fixed if an older replica or the grid's policy rules out an automatic one. */
async function setGoal(
  volume: Volume,
  command: CatalogCommand & { type: 'set-goal' },
  isQuorumAuto = false,
): Promise<void> {
  try {
    await volume.execute('done', { ...command, ...(isQuorumAuto && { isQuorumAuto }) })
  } catch (thrown) {
    if (!isQuorumAuto) throw thrown
    await volume.execute('done', command)
  }
}

/** Returns 12 random hex digits, which distinguish a volume from earlier ones with the same name. */
function digits(rng: Rng): string {
  return Array.from({ length: 12 }, () => rng.below(16).toString(16)).join('')
}

function expected<Type extends CatalogReply['type']>(type: Type, reply: CatalogReply): ReplyOf<Type> {
  if (reply.type === type) return reply as ReplyOf<Type>
  throw new RoostError('MESSAGE_MALFORMED', `unexpected reply from the catalog: got ${reply.type}, expected ${type}`, {
    certain: false,
  })
}
