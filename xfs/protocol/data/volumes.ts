import { StoredCatalog } from '../../../migrations/catalog/index.ts'
import {
  asRoostError,
  BoundedMap,
  IN_USE_MS,
  ReplicaPlacement,
  replicasOf,
  RoostError,
  type GroupHooks,
  type GroupInspector,
  type GroupState,
  type PeerId,
  type Rng,
  type GrantRenewer,
} from '../../../overlay/index.ts'
import {
  type Catalog,
  creationRequest,
  SECRET_BYTES,
  type CatalogCommand,
  type CatalogHost,
  type TrashedVolume,
  type Tuning,
} from '../catalog/index.ts'
import { volumeNameOf, type VolumeId } from '../objects.ts'
import { findLeaderless } from './availability.ts'
import type { DataHost } from './data-host.ts'
import { confirmHosts, waitForReplicas } from './catalog-replicas.ts'
import type { Member } from './volume-session.ts'
import type { Objects } from './objects.ts'
import { Allowances } from './allowances.ts'
import { NameClashes } from './name-clashes.ts'
import { AutoQuorum } from './auto-quorum.ts'
import { Stores } from './stores.ts'
import { ASK_MS, FIND_MS, Volume, VOLUMES_KIND, type OfflineRouter, type VolumeInfo } from './volume-client.ts'

/** How long a new volume keeps removed and overwritten files. */
const TRASH_MS = 24 * 3_600_000

/** How long a new catalog waits for its other replicas. After that it starts alone and they join later. */
const JOIN_MS_MAX = 10_000
/** The interval between attempts to create a volume while the catalog of its predecessor is being dissolved. */
const RECREATE_MS = 500
/** Longer than a claim on a name lasts. */
const CLAIM_WAIT_MS = 45_000
/** The maximum number of cached volume clients. The oldest is evicted first. */
const KNOWN_COUNT_MAX = 1_000

export interface VolumePolicy extends Tuning {
  readonly copiesCount: number
  readonly quorumCount: number
  /** Whether the quorum should follow the stores that are up. It needs `goal`. */
  readonly isQuorumAuto?: boolean
  /** The replication to reach once the grid has enough stores. */
  readonly goal?: VolumeInfo['goal']
  readonly where?: string | undefined
  readonly trashMs?: number | undefined
  readonly allowsOffline?: boolean | undefined
  readonly quotaBytes?: number | undefined
  /** The id of the encryption key, if the volume is to be encrypted. */
  readonly keyId?: Uint8Array | undefined
  /** Whether every member may read the volume. Default: only its owner may. */
  readonly isShared?: boolean | undefined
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
  readonly clashes: NameClashes
  readonly #host: DataHost
  readonly #known = new BoundedMap<string, Volume>(KNOWN_COUNT_MAX)
  /** Set if the job plugin runs. */
  renewer: GrantRenewer | undefined
  /** Without it, every volume needs a quorum. */
  offline: OfflineRouter | undefined
  /** This node's current and former catalog replicas. Reopening a replica creates a new instance. */
  #catalogs: Catalog[] = []
  readonly #newest = new Map<string, Catalog>()
  #dissolvedNames: string[] = []
  readonly #objects: (() => Objects) | undefined

  /** `objects` is a function because the transport is built later: it needs the volumes to check capabilities. */
  constructor(host: DataHost, objects?: () => Objects) {
    this.#objects = objects
    this.#host = host
    this.clashes = new NameClashes(host)
    this.placement = new ReplicaPlacement(host, { confirm: (nodes) => confirmHosts(host, nodes) })
  }

  /** Starts hosting catalog replicas: those on disk, and any that this node is chosen for later. */
  async keep(
    dependencies: Pick<CatalogHost, 'health' | 'damaged' | 'losses' | 'requestRepair'>,
    inspector?: GroupInspector,
    mergeNotes?: GroupHooks['mergeNotes'],
  ): Promise<void> {
    const { groups, runtime, trust, policy } = this.#host
    const members = (volume: VolumeId): readonly PeerId[] => replicasOf(this.ofId(volume).group?.configuration)
    const allowances = this.#host.quotas && new Allowances(this.#host, this.#host.quotas, this)
    const stores = new Stores(this.#host)
    const hooks: GroupHooks = {
      hasDynamicVotes: true,
      isInUse: (name) =>
        runtime.nowMs - (this.#known.get(this.clashes.localNameOf(name))?.usedMs ?? -Infinity) < IN_USE_MS,
      servesOriginalId: true,
      onSetAside: (name) => {
        this.#newest.delete(name)
        if (this.#catalogs.some((catalog) => catalog.remains() && catalog.removedName === name))
          this.#dissolvedNames = [...this.#dissolvedNames, name].slice(-KNOWN_COUNT_MAX)
        this.#catalogs = this.#catalogs.filter(({ volumeIds }) => !volumeIds.some((id) => volumeNameOf(id) === name))
      },
      unreplicated: () => this.offline?.describeUnmerged(),
      ...(inspector && { inspector }),
      ...(mergeNotes && { mergeNotes }),
    }
    const make = (name: string): Catalog => {
      const catalog: Catalog = new StoredCatalog({
        runtime,
        vo: trust.vo,
        audit: this.#host.audit,
        handovers: trust.handovers,
        standbys: () => this.ofReplica(name).group?.configuration.standbys ?? [],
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
          capability: () => this.ofReplica(name).capability('write', runtime.self),
          onShortWrite() {
            // A round costs a scan, so start one only if the health report would otherwise show no single copy.
            if (!dependencies.health(catalog.volume?.id ?? '')?.singleCount) dependencies.requestRepair()
          },
        })
      this.#catalogs.push(catalog)
      this.#newest.set(name, catalog)
      return catalog
    }
    await groups.register(VOLUMES_KIND, make, hooks)
  }

  /** This node's catalog replicas, oldest first. Some may have been closed. */
  get catalogs(): readonly Catalog[] {
    return this.#catalogs
  }

  /** Returns the latest replica of a catalog that this node has opened. It may have been closed. */
  replicaOf(name: string): Catalog | undefined {
    return this.#newest.get(name)
  }

  /** Returns the names whose catalogs have been dissolved since the last call, unless they are in use again here. */
  takeDissolvedNames(): string[] {
    return this.#dissolvedNames.splice(0).filter((name) => !this.ofReplica(name).group)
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
      return groups.some((group) => group.name === name) ? [{ volume: this.ofReplica(name), catalog }] : []
    })
  }

  of(name: string): Volume {
    const known =
      this.#known.get(name) ??
      new Volume(name, this.#host, {
        objects: this.#objects,
        renewer: () => this.renewer,
        offline: () => this.offline,
        clashes: this.clashes,
      })
    this.#known.set(name, known)
    return known
  }

  /** Returns the volumes that members have used through this node since it started. */
  used(): Volume[] {
    return [...this.#known.values()].filter(({ usedMs }) => usedMs > -Infinity)
  }

  /** Returns the client for the catalog that has a volume. It differs from that of its name if several share the name. */
  ofId(id: VolumeId): Volume {
    return this.of(this.clashes.nameOf(id))
  }

  /** Returns the client for the catalog of which this node has a replica. */
  ofReplica(name: string): Volume {
    return this.of(this.clashes.localNameOf(name))
  }

  /** Whether this node has used or hosted any volume since it started. */
  get isInUse(): boolean {
    return this.#known.size + this.#newest.size > 0
  }

  /** Returns the names of the volumes that are published in the directory. */
  async list(): Promise<readonly string[]> {
    const names = await this.#host.groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS })
    const exists = await Promise.all(names.map((name) => this.of(name).exists()))
    return names.filter((_, at) => exists[at])
  }

  /** Lists the removed volumes that can be restored, and the names whose catalogs do not answer. */
  async listTrashed(): Promise<{ found: (TrashedVolume & { name: string })[]; unreachable: string[] }> {
    const { groups } = this.#host
    const hosted = groups.list().flatMap(({ kind, name }) => (kind === VOLUMES_KIND ? name : []))
    const announced = await groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS })
    const all = new Set([...hosted, ...announced, ...this.clashes.derivedNames()])
    const names = [...all].filter((name) => !this.clashes.routeOf(name)?.refusal).sort()
    const lists = await Promise.all(
      names.map((name) =>
        this.of(name)
          .listTrashed()
          .catch(() => undefined),
      ),
    )
    return {
      found: names.flatMap((name, at) => lists[at]?.map((one) => ({ ...one, name })) ?? []),
      unreachable: names.filter((_, at) => !lists[at]),
    }
  }

  /** Returns the catalogs that this node leads and that have trashed volumes. */
  ledWithTrashed(): readonly { readonly volume: Volume; readonly catalog: Catalog }[] {
    return [...this.#newest].flatMap(([name, catalog]) =>
      catalog.rows.trashed.size > 0 && this.ofReplica(name).group?.role === 'leader'
        ? { volume: this.ofReplica(name), catalog }
        : [],
    )
  }

  /** Lists every volume that there is a trace of, with or without a leader, and checks whether its catalog answers. */
  async probeAll({ isStale = false } = {}): Promise<VolumeListing> {
    let [isIncomplete, isAnyShared] = [false, false]
    const found = await Promise.all([
      this.#host.groups.find(VOLUMES_KIND, {
        timeoutMs: FIND_MS,
        onIncomplete: () => (isIncomplete = true),
        onShared: () => (isAnyShared = true),
      }),
      findLeaderless(this.#host),
    ])
    if (isAnyShared) await this.clashes.search()
    const local = [...this.localReplicas(), ...[...this.#known.values()].filter(({ wasSeen }) => wasSeen)]
    const names = [
      ...new Set([...found.flat(), ...local.map(({ name }) => name), ...this.clashes.derivedNames()]),
    ].sort()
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
    if ((this.clashes.routeOf(name)?.name ?? name) !== name)
      throw new RoostError('EEXIST', `volume ${name} already exists`)
    const { quotaBytes, keyId, goal, isQuorumAuto = false, trashMs, where, allowsOffline, isShared, ...rest } = policy
    const found: CatalogCommand = {
      type: 'found',
      by,
      atMs: Math.floor(runtime.wallMs),
      id: `${name}-${digits(runtime.rng)}`,
      word,
      createdMs: Math.floor(runtime.wallMs),
      isAttested: true,
      secret: Uint8Array.from({ length: SECRET_BYTES }, () => runtime.rng.below(256)),
      ...rest,
      ...(quotaBytes !== undefined && { quotaBytes }),
      ...(keyId && { keyId }),
      ...(!isShared && { isPrivate: true }),
    }
    // The catalog checks the policy too, but a rejection there would leave an empty replica group behind.
    this.#host.policy.authorize(creationRequest(found))
    const volume = await this.#createVolume(name, found, statement)
    try {
      await this.#configure(volume, found, { goal, isQuorumAuto, trashMs, where, allowsOffline })
    } catch (thrown) {
      // Without its settings, the volume could store data on any machine, or only seem to work offline or keep a trash.
      await volume
        .execute('done', { type: 'remove-volume', by, atMs: found.atMs, id: found.id })
        .catch((cause: unknown) => {
          throw new RoostError(
            asRoostError(thrown).code,
            `volume ${name} was created, but some settings were not applied`,
            {
              cause,
              certain: false,
              hint: `once it is reachable, remove it with \`roost fs rm-volume ${name}\` and create it again`,
            },
          )
        })
      throw thrown
    }
    log.info({ volume: name, keepersCount: replicasOf(volume.group?.configuration).length }, 'created volume')
    return volume.info()
  }

  /** Applies the settings that `found` does not carry. */
  async #configure(volume: Volume, found: CatalogCommand, policy: Partial<VolumePolicy>): Promise<void> {
    const { by, atMs } = found
    const { goal, isQuorumAuto, trashMs = TRASH_MS, where, allowsOffline } = policy
    const required = { ...(where && { where }), ...(allowsOffline && { allowsOffline }) }
    if (where || allowsOffline) await volume.execute('done', { type: 'set-policy', by, atMs, ...required })
    if (goal) await setGoal(volume, { type: 'set-goal', by, atMs, goal, trashMs }, isQuorumAuto)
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

  /** Creates the replica group for a catalog. Reuses a group that a crash has left without a volume. */
  async createCatalog(name: string): Promise<void> {
    const { groups } = this.#host
    await this.#waitForClaim(name)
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

  /** Waits while another node has claimed a name, until that node's catalog is in the directory. */
  async #waitForClaim(name: string): Promise<void> {
    const { claimName, groups, runtime, sleep } = this.#host
    const untilMs = runtime.nowMs + CLAIM_WAIT_MS
    while (claimName && !(await claimName(name))) {
      if ((await groups.find(VOLUMES_KIND, { timeoutMs: FIND_MS })).includes(name)) return
      if (runtime.nowMs > untilMs) throw new RoostError('EEXIST', `another machine is creating volume ${name}`)
      await sleep(RECREATE_MS)
    }
  }
}

/** Sets a new volume's goal. Its quorum stays fixed if the grid's policy rules out an automatic one. */
async function setGoal(
  volume: Volume,
  command: CatalogCommand & { type: 'set-goal' },
  isQuorumAuto = false,
): Promise<void> {
  try {
    await volume.execute('done', { ...command, ...(isQuorumAuto && { isQuorumAuto }) })
  } catch (thrown) {
    if (!isQuorumAuto || asRoostError(thrown).code !== 'DENIED') throw thrown
    await volume.execute('done', command)
  }
}

/** Returns 12 random hex digits, which distinguish a volume from earlier ones with the same name. */
function digits(rng: Rng): string {
  return Array.from({ length: 12 }, () => rng.below(16).toString(16)).join('')
}
