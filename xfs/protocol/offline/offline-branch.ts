import {
  asRoostError,
  Batches,
  BoundedMap,
  RoostError,
  type DefinedValue,
  type PeerId,
} from '../../../overlay/index.ts'
import { CAPABILITY_MS, type Capability } from '../capability.ts'
import {
  Catalog,
  catalogCommand,
  catalogQuery,
  changesTree,
  mountKeyOf,
  receiptsIn,
  requireSigned,
  ROOT,
  type Entry,
  type EntryName,
  type MountChange,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type SignedAuthorization,
} from '../catalog/index.ts'
import type { DataHost, ReplyOf } from '../data/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { BranchHeader, BranchRecord, BranchStorage, StoredBranch } from './branch-storage.ts'
import { FileHistory } from './file-history.ts'

/**
 * A branch is one node's own continuation of a catalog, as in Coda's disconnected operation (Kistler and
 * Satyanarayanan, 1992). It starts from a copy of the local replica, the *base*, and applies this node's commands to
 * it, which gives the *tip*. Unlike Coda's log, its journal only rebuilds the tip. The grid gets the difference between
 * the two trees.
 */

/** A branch's inodes, versions and maps have numbers that the grid never reaches, so the two cannot be confused. */
const INODES = { first: 2 ** 39, step: 2 ** 12, stepsCount: 2 ** 26 } as const
const SERIALS = { first: 2 ** 49, step: 2 ** 18, stepsCount: 2 ** 30 } as const
/** The limit on records that share a sync, and on those that change no file and wait for one. */
const RECORDS_COUNT_MAX = 1_000
const CAPABILITIES_COUNT_MAX = 256

export type BranchHost = Pick<DataHost, 'runtime' | 'trust' | 'policy'>

export function isBranchInode(inode: number): boolean {
  return inode >= INODES.first
}

export function isBranchSerial(serial: number): boolean {
  return serial >= SERIALS.first
}

export class OfflineBranch {
  readonly header: BranchHeader
  readonly tip: Catalog
  readonly history: FileHistory
  /** The member whose changes the branch holds. A merge acts for one member, so others can only read. */
  writer: PeerId | undefined
  /** The writer's latest authorisation of this node. */
  word: SignedAuthorization | undefined
  changesCount = 0
  /** Whether a mount has used the branch, and so may hold its inode numbers. */
  isMounted = false
  /** When a large upload last made progress. */
  stagedMs = -Infinity
  readonly #host: BranchHost
  readonly #storage: BranchStorage
  readonly #base: readonly DefinedValue[]
  readonly #commits = new Batches<BranchRecord, CatalogReply | RoostError>({
    run: (records) => this.#commit(records),
    concurrency: 1,
    countMax: RECORDS_COUNT_MAX,
  })
  /** The mounts that have sent a batch. */
  readonly #mounts = new Set<string>()
  /** The inodes of changes that were acknowledged because the base has them, although they may never be committed. */
  readonly #unconfirmed = new Set<number>()
  /** The old names of the unconfirmed inodes that have only been renamed. */
  readonly #unconfirmedMoves = new Map<number, EntryName>()
  readonly #unconfirmedPaths = new Set<string>()
  readonly #capabilities = new BoundedMap<string, Capability>(CAPABILITIES_COUNT_MAX)
  readonly #isQuorumAuto: boolean
  #unsaved: BranchRecord[] = []
  #isStored = false
  #last: Promise<unknown> = Promise.resolve()

  private constructor(host: BranchHost, storage: BranchStorage, header: BranchHeader, base: readonly DefinedValue[]) {
    this.#host = host
    this.#storage = storage
    this.header = header
    this.#base = base
    this.tip = restore(host, base)
    this.history = new FileHistory(this.tip)
    const { volume, rows } = this.tip
    if (!volume) throw new RoostError('VOLUME_NOT_FOUND', `the branch of ${header.volume} has no volume`)
    const { fencedAtMs: _fencedAtMs, ...row } = volume
    const { firstInode: nextInode, firstSerial: serial } = header
    this.#isQuorumAuto = volume.isQuorumAuto === true
    // The only copy of a new object is in the local store, which needs no receipt.
    rows.volume.set('', { ...row, nextInode, serial, isAttested: false, isQuorumAuto: true })
    const { delegations, readLeases, allowances, turns } = rows.mounts
    // The objects of unfinished uploads may be on other stores, which do not know that the branch needs them.
    for (const table of [rows.locks, rows.uploads, delegations, readLeases, allowances, turns]) table.clear()
  }

  /** Branches from a replica's state. Nothing is stored until the first change. */
  static fork(
    host: BranchHost,
    storage: BranchStorage,
    source: Catalog,
    { volume, committedSerial }: Required<Pick<BranchHeader, 'volume' | 'committedSerial'>>,
  ): OfflineBranch {
    const { rng, wallMs } = host.runtime
    const header: BranchHeader = {
      volume,
      committedSerial,
      sinceMs: Math.floor(wallMs),
      groupMs: Math.floor(source.atMs),
      firstInode: INODES.first + INODES.step * rng.below(INODES.stepsCount),
      firstSerial: SERIALS.first + SERIALS.step * rng.below(SERIALS.stepsCount),
    }
    return new OfflineBranch(host, storage, header, [...source.snapshot()])
  }

  static reopen(host: BranchHost, storage: BranchStorage, stored: StoredBranch): OfflineBranch {
    const branch = new OfflineBranch(host, storage, stored.header, stored.base)
    branch.#isStored = true
    for (const record of stored.records) branch.#apply(record)
    return branch
  }

  get name(): string {
    return volumeNameOf(this.header.volume)
  }

  get isStored(): boolean {
    return this.#isStored
  }

  /** Returns the base for a merge. It lacks the unconfirmed files, so that they count as new or as renamed. */
  copyBase(): Catalog {
    const base = restore(this.#host, this.#base)
    const names = [...this.#unconfirmed].flatMap((inode) => base.tree.namesOf(inode))
    for (const { directory, name } of names) base.tree.detach(directory, name, 0)
    for (const [inode, { directory, name }] of this.#unconfirmedMoves) {
      const hasRoom = base.tree.has(directory) && base.tree.entry(directory, name) === undefined
      if (hasRoom && base.tree.has(inode) && !base.tree.isWithin(directory, inode))
        base.tree.attach(directory, name, inode, 0)
    }
    return base
  }

  /** Reports whether a live file is what a path had before a command that the base includes, but the grid does not. */
  precedesBase(path: string, base: Entry | undefined, live: Entry): boolean {
    if (live.version > (this.header.committedSerial ?? -1)) return false
    return live.inode === base?.inode || (this.#unconfirmedPaths.has(path) && this.#unconfirmed.has(live.inode))
  }

  /** Copies the tip, or an earlier copy of it. */
  copyTip(tip = this.tip): Catalog {
    return restore(this.#host, tip.snapshot())
  }

  read(query: CatalogQuery): CatalogReply {
    this.isMounted ||= query.type === 'mount-view'
    const reply = this.tip.read(catalogQuery(query, 'query'), this.#host.runtime.self)
    return reply.type === 'volume' ? { ...reply, isQuorumAuto: this.#isQuorumAuto, isOffline: true } : reply
  }

  /** Returns a capability for the local store. Other stores accept it for reading. */
  capability(right: Capability['right'], by: PeerId): Capability {
    const key = `${right} ${by}`
    const known = this.#capabilities.get(key)
    if (known && known.untilMs - this.#host.runtime.wallMs > CAPABILITY_MS / 2) return known
    const { capability } = this.read({ type: 'permit', right, by }) as ReplyOf<'permit'>
    const given = { ...capability, isStale: true }
    this.#capabilities.set(key, given)
    return given
  }

  /** Applies a command. One that changes files is on disk first. Its objects must be in the local store. */
  async execute(sent: CatalogCommand, word: SignedAuthorization | undefined): Promise<CatalogReply> {
    const { runtime, trust } = this.#host
    const command = catalogCommand(sent, 'command')
    this.tip.admit(command, runtime.self)
    if (command.type === 'vouch') {
      requireSigned(command.word, command.by, { name: this.name, peer: runtime.self }, { vo: trust.vo, runtime })
      this.#authorize(command.by)
      return { type: 'done' }
    }
    this.tip.requireAuthorized(runtime.self, command.by)
    const committing = this.#commits.add({ command, ...(word && { word }) })
    this.#last = Promise.allSettled([committing])
    const outcome = await committing
    if (outcome instanceof RoostError) throw outcome
    return outcome
  }

  /** Resolves when the commands so far have been applied or have failed. */
  settled(): Promise<unknown> {
    return this.#last
  }

  async #commit(records: readonly BranchRecord[]): Promise<(CatalogReply | RoostError)[]> {
    const changes = records.filter(({ command }) => changesTree(command))
    const writer = this.writer ?? changes[0]?.command.by
    const isAccepted = ({ command }: BranchRecord): boolean => command.by === writer || !changesTree(command)
    const unsaved = [...this.#unsaved, ...records.filter(isAccepted)]
    const isDue = changes.length > 0 || unsaved.length >= RECORDS_COUNT_MAX
    if (isDue && this.#isStored) await this.#storage.append(this.header.volume, unsaved)
    else if (isDue) await this.#storage.create({ header: this.header, base: this.#base, records: unsaved })
    this.#isStored ||= isDue
    this.#unsaved = isDue ? [] : unsaved
    return records.map((record) => (isAccepted(record) ? this.#apply(record) : this.#otherWriterError()))
  }

  /** A replay must give the same result, so this also runs for a command that fails. */
  #apply({ command, word }: BranchRecord): CatalogReply | RoostError {
    const { self, nowMs } = this.#host.runtime
    this.#authorize(command.by)
    const isLogged = command.type === 'mount-batch' && this.#noteRepeat(command)
    let reply: CatalogReply | RoostError
    try {
      reply = this.tip.apply(command, { index: 0, atMs: this.header.groupMs, peer: self })
    } catch (thrown) {
      reply = asRoostError(thrown)
    }
    if (this.tip.rows.uploads.size === 0) this.stagedMs = -Infinity
    else if (receiptsIn(command).length > 0) this.stagedMs = nowMs
    // A batch keeps the changes before the one that fails.
    if (!changesTree(command) || (reply instanceof RoostError && command.type !== 'batch')) return reply
    this.writer = command.by
    this.word = word ?? this.word
    this.changesCount += 'changes' in command ? command.changes.length : 1
    this.isMounted ||= command.type === 'mount-batch'
    const paths = this.history.record(command, this.changesCount)
    if (isLogged) for (const path of paths) this.#unconfirmedPaths.add(path)
    return reply
  }

  /** A mount repeats the batch that was under way when the quorum was lost. Returns whether the base has it. */
  #noteRepeat({ by, mount, sequence, changes }: CatalogCommand & { readonly type: 'mount-batch' }): boolean {
    const key = mountKeyOf({ by, mount }, this.#host.runtime.self)
    const session = this.tip.rows.mounts.sessions.get(key)
    const isLogged = !this.#mounts.has(key) && session?.sequence === sequence
    if (isLogged) this.#noteUnconfirmed(changes, session.outcomes)
    this.#mounts.add(key)
    return isLogged
  }

  #noteUnconfirmed(changes: readonly MountChange[], outcomes: readonly (number | string)[]): void {
    const inodes = inodesOf(this.tip, changes, outcomes)
    for (const inode of inodes) this.#unconfirmed.add(inode)
    for (const [at, change] of changes.entries()) {
      if (change.type !== 'rename' || typeof outcomes[at] !== 'number') continue
      const { from, to } = change
      const inode = this.tip.tree.entry(to.at ?? ROOT, to.path)
      if (inode !== undefined && inodes.indexOf(inode) === inodes.lastIndexOf(inode))
        this.#unconfirmedMoves.set(inode, { directory: from.at ?? ROOT, name: from.path })
    }
  }

  #authorize(member: PeerId): void {
    const key = `${this.#host.runtime.self}/${member}`
    this.tip.rows.authorizations.set(key, { untilMs: Number.MAX_SAFE_INTEGER, saidMs: 0 })
  }

  #otherWriterError(): RoostError {
    return new RoostError('EROFS', `volume ${this.name} is offline, and has another member's changes on this machine`, {
      hint: 'start the machines that are down (see `roost nodes`), and try again',
    })
  }
}

function restore({ runtime, trust, policy }: BranchHost, chunks: Iterable<DefinedValue>): Catalog {
  const catalog = new Catalog({
    isBranch: true,
    runtime,
    vo: trust.vo,
    requireSession: trust.requireSession,
    policy,
    members: () => [],
    health: () => undefined,
    damaged() {},
    requestRepair() {},
  })
  const load = catalog.restore()
  for (const chunk of chunks) load(chunk)
  return catalog
}

/** Returns the inodes that a mount's batch has written, created, moved or removed. */
function inodesOf(
  { tree }: Catalog,
  changes: readonly MountChange[],
  outcomes: readonly (number | string)[],
): number[] {
  return changes.flatMap((change, at) => {
    const outcome = outcomes[at]
    if (typeof outcome !== 'number') return []
    if (change.type === 'amend') return change.place.at ?? []
    if (change.type === 'rename') return [outcome, tree.entry(change.to.at ?? ROOT, change.to.path) ?? 0]
    return change.type === 'create' || change.type === 'remove' ? outcome : []
  })
}
