import {
  Abort,
  asRoostError,
  KeyedMutex,
  RoostError,
  type AbortSignalLike,
  type PeerId,
} from '../../../overlay/index.ts'
import type { Capability } from '../capability.ts'
import { Catalog, receiptsIn, type CatalogCommand, type CatalogQuery, type CatalogReply } from '../catalog/index.ts'
import {
  LinkedAbort,
  substitute,
  VOLUMES_KIND,
  type CatalogClient,
  type Member,
  type ReplyOf,
  type Stores,
  type Volume,
  type VolumeInfo,
  type Volumes,
} from '../data/index.ts'
import type { VolumeId } from '../objects.ts'
import type { FormerConflict, MergedState } from './branch-storage.ts'
import { InodeAliases } from './inode-aliases.ts'
import { isBranchSerial, OfflineBranch } from './offline-branch.ts'
import { isRepeatable, quorumNeededFor } from './offline-rules.ts'
import { QuorumWatch } from './quorum-watch.ts'
import { Reintegration, type ReintegrationDependencies } from './reintegration.ts'

/** A branch stays open while an upload has made progress within this time, because the grid could not finish it. */
const UPLOAD_MS = 10_000
/** How long open files can still fetch their maps from a branch that has been merged. */
const RETIRED_MS = 3_600_000

export interface OfflineDependencies extends ReintegrationDependencies {
  readonly volumes: Volumes
  readonly stores: Stores
}

/** One request, for whichever catalog gets it. */
interface Request<Result> {
  /** What the request is, if a branch cannot answer it. */
  readonly needsQuorum?: string | undefined
  /** Whether a branch may take it although the grid may have it too. */
  readonly isRepeatable: boolean
  readonly isChange?: boolean
  live(volume: Volume, signal: AbortSignalLike | undefined): Promise<Result>
  offline(branch: OfflineBranch): Promise<Result> | Result
  readonly signal?: AbortSignalLike | undefined
}

/**
 * Routes this node's requests for one volume. They go to the grid while it has a quorum, and otherwise to a branch.
 * They stay there until the branch has been merged, so that the node always reads its own writes.
 */
export class OfflineVolume {
  readonly name: string
  branch: OfflineBranch | undefined
  /** The id of the volume to which the aliases and conflicts belong. */
  mergedId: VolumeId | undefined
  formerConflicts: readonly FormerConflict[] = []
  /** Why the last merge failed. */
  problem: RoostError | undefined
  readonly #dependencies: OfflineDependencies
  readonly #onBranched: () => void
  readonly #quorum: QuorumWatch
  readonly #mutex = new KeyedMutex()
  #aliases = new InodeAliases()
  #reintegration: Reintegration | undefined
  /** Set during the last pass of a merge, for which changes wait. */
  #closing: Promise<unknown> | undefined
  #retired: { readonly branch: OfflineBranch; readonly untilMs: number } | undefined

  constructor(name: string, dependencies: OfflineDependencies, onBranched: () => void) {
    this.name = name
    this.#dependencies = dependencies
    this.#onBranched = onBranched
    this.#quorum = new QuorumWatch(dependencies.host, () => this.#live)
  }

  /** Whether `merge` has anything left to do. */
  get isBusy(): boolean {
    return this.branch !== undefined || this.#retired !== undefined
  }

  get hasAliases(): boolean {
    return !this.#aliases.isEmpty
  }

  restoreMerged(id: VolumeId, { aliases, conflicts }: MergedState): void {
    this.mergedId = id
    this.#aliases = new InodeAliases(aliases)
    this.formerConflicts = conflicts
  }

  clientFor(member: Member): CatalogClient {
    const describe = (live: (volume: Volume) => Promise<VolumeInfo>): Promise<VolumeInfo> =>
      this.#route(member, {
        isRepeatable: true,
        live,
        offline: (branch) => branch.read({ type: 'volume' }) as VolumeInfo,
      })
    return {
      info: () => describe((volume) => volume.info()),
      known: () => describe((volume) => volume.known()),
      capability: (right, by) =>
        this.#route<Capability>(member, {
          isRepeatable: true,
          live: (volume) => volume.capability(right, by),
          offline: (branch) => branch.capability(right, by),
        }),
      query: (type, query) => this.#query(member, type, query),
      execute: (type, command, signal) => this.#execute(member, type, command, signal),
    }
  }

  /** Merges the branch and ends it, if the grid has a quorum again. */
  merge(): Promise<void> {
    return this.#mutex.run('merge', async () => {
      const { branch } = this
      const { nowMs } = this.#dependencies.host.runtime
      if (this.#retired && nowMs > this.#retired.untilMs) this.#retired = undefined
      if (!branch || this.#awaitsKey(branch)) return
      try {
        await this.#merge(branch)
        this.problem = undefined
      } catch (thrown) {
        const error = asRoostError(thrown)
        this.problem = error.code === 'GROUP_UNREACHABLE' ? undefined : error
        // A failed task would back off, and so miss the key's arrival.
        if (this.problem && !this.#awaitsKey(branch)) throw thrown
      }
    })
  }

  /** Deletes the conflicts that an earlier release has stored, once the volume lists them. */
  forgetFormerConflicts(): Promise<void> {
    return this.#mutex.run('merge', async () => {
      const state = { aliases: this.#aliases.all, conflicts: [] }
      if (this.mergedId) await this.#dependencies.storage.saveMerged(this.mergedId, state)
      this.formerConflicts = []
    })
  }

  #awaitsKey({ writer, tip }: OfflineBranch): boolean {
    return (
      this.problem?.code === 'KEY_REQUIRED' &&
      writer !== undefined &&
      !this.#live.keys.has(writer) &&
      !!tip.volume?.keyId
    )
  }

  get #live(): Volume {
    return this.#dependencies.volumes.of(this.name)
  }

  async #query<Type extends CatalogReply['type']>(
    member: Member,
    type: Type,
    query: CatalogQuery,
  ): Promise<ReplyOf<Type>> {
    if (query.type === 'block' && isBranchSerial(query.map) && this.#retired?.branch.tip.maps.exists(query.map))
      return this.#retired.branch.read(query) as ReplyOf<Type>
    return this.#route(member, {
      needsQuorum: quorumNeededFor(query),
      isRepeatable: true,
      live: (volume) => this.#translated(query, false, (sent) => volume.query(type, sent)),
      offline: (branch) => this.#translated(query, true, async (sent) => branch.read(sent) as ReplyOf<Type>),
    })
  }

  #execute<Type extends CatalogReply['type']>(
    member: Member,
    type: Type,
    command: CatalogCommand,
    signal: AbortSignalLike | undefined,
  ): Promise<ReplyOf<Type>> {
    return this.#route(member, {
      needsQuorum: quorumNeededFor(command),
      isRepeatable: isRepeatable(command),
      isChange: true,
      signal,
      live: (volume, ending) => this.#translated(command, false, (sent) => volume.execute(type, sent, ending)),
      offline: async (branch) => {
        const local = await this.#withLocalObjects(branch, command)
        if (this.#closing || this.branch !== branch) return this.#execute(member, type, command, signal)
        return this.#translated(local, true, (sent) => branch.execute(sent, member.word) as Promise<ReplyOf<Type>>)
      },
    })
  }

  async #translated<Sent extends CatalogCommand | CatalogQuery, Reply extends CatalogReply>(
    request: Sent,
    isBranch: boolean,
    send: (request: Sent) => Promise<Reply>,
  ): Promise<Reply> {
    const isKnown = 'volume' in request && request.volume === this.mergedId
    const aliases = isKnown ? this.#aliases : new InodeAliases()
    return aliases.toMount(request, await send(aliases.toCatalog(request)), isBranch)
  }

  async #route<Result>(member: Member, request: Request<Result>): Promise<Result> {
    const needsQuorum = request.needsQuorum ?? (member.isConditional ? 'a conditional write' : undefined)
    if (this.branch && member.word && this.branch.writer === member.id) this.branch.word = member.word
    // A failure is in `problem`, and the request is then refused below.
    if (this.branch && needsQuorum) await this.merge().catch(() => {})
    while (request.isChange && this.#closing) await this.#closing
    if (!this.branch) {
      const answer = await this.#askGrid(request)
      if (answer) return answer.result
    }
    if (needsQuorum) throw this.#offlineError(needsQuorum)
    const branch = this.branch ?? (await this.#fork())
    if (!branch) return request.live(this.#live, request.signal)
    member.onOffline?.()
    return request.offline(branch)
  }

  /** Returns undefined if there is no quorum, and a branch may take the request. */
  async #askGrid<Result>(request: Request<Result>): Promise<{ readonly result: Result } | undefined> {
    if (!(await this.#quorum.hasQuorum()) || this.branch) return undefined
    const ending = new LinkedAbort(request.signal ?? new Abort())
    try {
      const answer = await this.#quorum.whileAnswering(request.live(this.#live, ending))
      if (answer || request.isRepeatable) return answer
    } catch (thrown) {
      const { code, certain } = asRoostError(thrown)
      if (code !== 'GROUP_UNREACHABLE' || !(certain || request.isRepeatable)) throw thrown
      return undefined
    } finally {
      ending.abort()
    }
    throw new RoostError('GROUP_UNREACHABLE', `volume ${this.name} lost its quorum during a change`, {
      certain: false,
      hint: 'check whether the change was made, and if not repeat it; this machine now works offline',
    })
  }

  /** Starts a branch, unless the local replica turns out not to allow one. */
  #fork(): Promise<OfflineBranch | undefined> {
    const { host, storage, volumes } = this.#dependencies
    return this.#mutex.run('fork', async () => {
      if (this.branch) return this.branch
      const source = await host.groups.stale?.serviceOf(VOLUMES_KIND, this.name)
      // The service is a replay of the replica's log, or else the replica itself.
      const catalog = source instanceof Catalog ? source : source && volumes.replicaOf(this.name)
      if (!catalog?.volume?.allowsOffline) return undefined
      const committedSerial = volumes.replicaOf(this.name)?.volume?.serial ?? 0
      this.branch = OfflineBranch.fork(host, storage, catalog, { volume: catalog.volume.id, committedSerial })
      host.log.info({ volume: this.name }, 'this volume has no quorum; working offline')
      this.#onBranched()
      return this.branch
    })
  }

  /** Returns a command that relies only on the local store, because other stores would collect its objects. */
  async #withLocalObjects({ header, tip }: OfflineBranch, command: CatalogCommand): Promise<CatalogCommand> {
    const { host, store, stores } = this.#dependencies
    const attested = receiptsIn(command).filter((one) => 'extents' in one)
    const hashes = attested.flatMap(({ extents }) => extents.flatMap(({ hash }) => hash || []))
    const where = tip.volume?.where
    if (hashes.length > 0 && where && (await stores.matching(where).excluded([host.self])).length > 0)
      throw new RoostError('EROFS', `volume ${this.name} is offline, and may store data only where ${where}`, {
        hint: 'write on one of those machines, or start the machines that are down',
      })
    for (const hash of hashes)
      if (!(await store.has({ volume: header.volume, hash })))
        throw new RoostError('STORES_UNREACHABLE', `volume ${this.name} lost its quorum during a write`, {
          hint: 'the file was not changed; write it again',
        })
    this.#live.uploads.release(hashes)
    const local = attested.map((one): [unknown, unknown] => {
      const extents = one.extents.map((extent) => ({ ...extent, stores: extent.hash === '' ? [] : [0] }))
      const here: readonly PeerId[] = [host.self]
      return [one, { ...one, stores: here, extents, signatures: [] }]
    })
    return substitute(command, new Map(local)) as CatalogCommand
  }

  async #merge(branch: OfflineBranch): Promise<void> {
    const { storage, host } = this.#dependencies
    const id = branch.header.volume
    // A removed volume loses its replicas, and only its tombstones tell.
    if (!(await this.#quorum.hasQuorum()) && this.#live.group) return
    const merging = (this.#reintegration ??= new Reintegration(this.#dependencies, branch, () => this.#live))
    await merging.run()
    if (host.runtime.nowMs - branch.stagedMs < UPLOAD_MS) return
    const close = async (): Promise<void> => {
      await branch.settled()
      await merging.run()
      const merged = this.#stateAfter(id, merging, branch)
      if (branch.writer) await storage.saveMerged(id, merged)
      if (branch.isStored) await storage.remove(id)
      this.restoreMerged(id, merged)
      this.branch = this.#reintegration = undefined
      if (branch.writer) this.#retired = { branch, untilMs: host.runtime.nowMs + RETIRED_MS }
    }
    const closing = close()
    this.#closing = Promise.allSettled([closing]).then(() => (this.#closing = undefined))
    await this.#closing
    await closing
    const counts = { changesCount: branch.changesCount, conflictsCount: merging.conflictsCount }
    host.log.info({ volume: this.name, ...counts }, 'this volume has a quorum again; merged the offline changes')
  }

  #stateAfter(id: VolumeId, { moves }: Reintegration, { isMounted, tip }: OfflineBranch): MergedState {
    const isSame = id === this.mergedId
    const aliases = isSame ? this.#aliases : new InodeAliases()
    return {
      aliases: aliases.after(isMounted ? moves : [], tip.volume!.nextInode).all,
      conflicts: isSame ? this.formerConflicts : [],
    }
  }

  #offlineError(subject: string): RoostError {
    const { problem } = this
    const state = problem ? `has offline changes that cannot be merged yet (${problem.message})` : 'is offline'
    return new RoostError('VOLUME_OFFLINE', `volume ${this.name} ${state}, and ${subject} needs its quorum`, {
      certain: true,
      ...(problem && { hint: problem.hint }),
    })
  }
}
