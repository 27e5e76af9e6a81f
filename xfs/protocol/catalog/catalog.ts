import { RoostError, VOLUME_GRANT_ACTION, type CommandHold } from '../../../overlay/index.ts'
import type { ApplyContext, DefinedValue, GrantUse, PeerId, ReplicatedService } from '../../../overlay/index.ts'
import { volumeNameOf } from '../objects.ts'
import { auditedFormOf, CommandAudit, recordRefusal } from './audit.ts'
import { expiredReceipts, requireCurrentReceipts } from './fence.ts'
import { ObjectUses } from './object-uses.ts'
import { ReadLeases } from './read-leases.ts'
import type { RebuildRecords } from './rebuild-records.ts'
import { RecentAuthors } from './recent-authors.ts'
import { ReferenceScans } from './reference-scans.ts'
import type { FileMaps } from './file-maps.ts'
import {
  catalogCommand,
  catalogQuery,
  staleQuery,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type Entry,
} from './messages.ts'
import type { Rows, Volume } from './rows.ts'
import type { Snapshots } from './snapshots.ts'
import { creationRequest, policyRequestsOf } from './vo-policy.ts'
import type { Tree } from './tree.ts'
import {
  CatalogState,
  abortMultipart,
  acquireLock,
  addConflict,
  admitResolution,
  addCopy,
  addToDraft,
  amendFile,
  answerHistoryQuery,
  answerKeyQuery,
  answerPathQuery,
  archiveFiles,
  authorizeNode,
  listForArchive,
  readArchiveBlock,
  requireArchiveNode,
  unarchiveChunks,
  beginMerge,
  clearMaintenanceFlag,
  collectGarbage,
  copyFile,
  createEntry,
  createVolume,
  deleteKey,
  describeInode,
  describeVolume,
  dissolveCatalog,
  dropCopy,
  entryReplyWithDeadlines,
  issueCapability,
  linkEntry,
  listConflicts,
  listStoredObjects,
  locateInode,
  lockHolderOf,
  makeScheduledSnapshot,
  mergeEntries,
  openConflictsOf,
  type OpenConflict,
  openSmallFiles,
  putKey,
  putPart,
  rangeOf,
  readBlock,
  removeEntry,
  removeVolume,
  renameEntry,
  requireNoWriter,
  requireReplaceable,
  requireVersion,
  resolveConflict,
  restoreQuorum,
  setAccess,
  setAttributes,
  setGoal,
  growVolume,
  reclaimSpace,
  setGroup,
  setMetadata,
  setPolicy,
  stageExtents,
  startMultipart,
  makeDirectory,
  purgeTrash,
  undelete,
  admitForTrashed,
  applyToTrashed,
  isForTrashed,
  listTrashedVolumes,
  trashedShareOf,
  trashedState,
  trashVolume,
  writeFile,
  writeFiles,
  type CatalogHost,
  admitDeleteKey,
  admitHeir,
  pendingHeirs,
  setHeir,
  type HeirChange,
  admitMountBatch,
  answerMountQuery,
  applyMountBatch,
  expireMountLeases,
  recallDelegations,
  requireMountedVolume,
  requireUndelegated,
} from './handlers/index.ts'
import { acceptGrant, confine, confineChange, endGrant } from './grants/index.ts'
import { growthOf, writeGrowthOf, type Growth } from './growth.ts'
import { AUTHORIZATION_MS, requireSigned, type SignedAuthorization } from './node-authorizations.ts'
import { staleIsReadOnly } from './posix.ts'
import { withAdvice } from './refusals.ts'

/** The queries that a stale read may make. Garbage collection, above all, must never act on an old state. */
const STALE_QUERIES: ReadonlySet<CatalogQuery['type']> = new Set([
  'volume',
  'signers',
  'permit',
  'groups',
  'group',
  'look',
  'readers',
  'list',
  'subtree',
  'names',
  'find',
  'open',
  'open-files',
  'block',
  'mount-view',
])

/** Enforces the storage quota of a volume's owner on the catalog's leader. */
export interface CatalogAllowances {
  of(
    catalog: Catalog,
    id?: string,
  ): { hold(command: CatalogCommand, id: string): CommandHold; requirePossible(growth: Growth): void } | undefined
  /** Reports whether the ledger has stopped counting the catalog's removed volumes. */
  isSettled(catalog: Catalog): boolean
}

/**
 * The metadata of a volume: its directory tree, its inodes, and the objects that make up each file. The catalog is a
 * replicated state machine, so every command is atomic and is on the disks of a majority once it is acknowledged.
 *
 * Commands and errors follow POSIX. File contents never pass through the catalog. A writer first uploads objects to
 * stores and then commits them with `write`; until then the file is unchanged.
 */
export class Catalog implements ReplicatedService<CatalogCommand, CatalogReply, CatalogQuery> {
  readonly command = catalogCommand
  readonly query = catalogQuery
  readonly rows: Rows
  readonly tree: Tree
  readonly maps: FileMaps
  readonly snapshots: Snapshots
  readonly rebuilds: RebuildRecords
  readonly #state: CatalogState
  readonly #readLeases: ReadLeases
  readonly #uses: ObjectUses
  readonly #authors: RecentAuthors
  readonly #scans = new ReferenceScans()
  readonly #allowances: CatalogAllowances | undefined

  constructor(
    host: CatalogHost & { readonly allowances?: CatalogAllowances | undefined },
    state: CatalogState = new CatalogState(host),
  ) {
    this.#allowances = host.allowances
    this.#state = state
    this.#readLeases = new ReadLeases(this.#state)
    this.#uses = new ObjectUses(this.#state)
    this.#authors = new RecentAuthors(this.#state.rows)
    this.rows = this.#state.rows
    this.tree = this.#state.tree
    this.maps = this.#state.maps
    this.snapshots = this.#state.snapshots
    this.rebuilds = this.#state.rebuilds
  }

  rewrite(command: CatalogCommand, peer: PeerId, id: string): CatalogCommand | 'busy' | undefined {
    if (command.type === 'add-conflict') {
      const { author: _claimed, ...conflict } = command
      const author = this.#authors.of(command.place.path, peer)
      return { ...conflict, ...(author && { author }) }
    }
    const completed = this.#completeReceipts(command, peer, id)
    return completed === 'busy' ? completed : (this.#readLeases.rewrite(completed ?? command) ?? completed)
  }

  #completeReceipts(command: CatalogCommand, peer: PeerId, id: string): CatalogCommand | 'busy' | undefined {
    const { volume, host, atMs } = this.#state
    if (!volume?.isQuorumAuto || expiredReceipts(volume, command, atMs).length > 0) return undefined
    return host.completeQuorum?.(command, id, () => {
      if (command.type === 'unarchive') requireArchiveNode(this.#state, command, peer)
      else this.#state.authorizations.under(command, () => this.#state.requireAllowed('fs.write', command.by, peer))
    })
  }

  admit(command: CatalogCommand, peer?: PeerId): void {
    this.#state.authorizations.under(command, () => this.#admit(command, peer))
  }

  #admit(command: CatalogCommand, peer?: PeerId): void {
    if (command.type === 'dissolve') return this.#admitDissolution(command.removedCount, peer)
    if (isForTrashed(command)) return admitForTrashed(this.#state, command, peer)
    if (command.type === 'vouch' && this.#hasOnlyTrashed) return this.#requireSession(command, command.word.login)
    if (command.type === 'mount-batch') admitMountBatch(this.#state, command)
    if (command.type !== 'found') this.#state.requireVolume()
    if ((command.type === 'restore-quorum' || command.type === 'grow') && peer !== this.#state.host.runtime.self)
      throw new RoostError('DENIED', "only the catalog's leader may raise the copies or the write quorum")
    if ('isAutomatic' in command && peer !== this.#state.host.runtime.self)
      throw new RoostError('DENIED', "only the catalog's leader may make an automatic snapshot")
    if (command.type === 'delete-key') admitDeleteKey(this.#state, command, peer)
    if (command.type === 'resolve-conflict') admitResolution(this.#state, command)
    if (command.type === 'set-heir') return admitHeir(this.#state, command)
    if ('word' in command) this.#requireSession(command, command.word.login)
    if (command.type === 'borrow' || command.type === 'end-grant') {
      const { login, atMs } = command.type === 'borrow' ? command.loan : command.end
      this.#requireSession(command, login, { action: VOLUME_GRANT_ACTION, atMs })
    }
    if (command.type === 'borrow' && command.renewal)
      this.#admitRenewal(command.renewal, { member: command.by, grantId: command.loan.scope?.id }, peer)
    const requests =
      command.type === 'found' ? [creationRequest(command)] : policyRequestsOf(command, this.#state.policyResource())
    for (const request of requests) this.#state.host.policy.authorize(request)
  }

  get #hasOnlyTrashed(): boolean {
    return !this.volume && this.rows.trashed.size > 0
  }

  #admitRenewal(renewal: Uint8Array, grant: Pick<GrantUse, 'member' | 'grantId'>, node: PeerId | undefined): void {
    const volume = volumeNameOf(this.#state.requireVolume().id)
    if (node === undefined || !this.#state.host.verifyRenewal?.(renewal, { ...grant, volume, node }))
      throw new RoostError('DENIED', `the catalog of volume ${volume} cannot verify the renewal of an expired grant`, {
        hint: "enable the job plugin on the catalog's replicas, or submit the service again",
      })
  }

  #admitDissolution(removedCount: number, peer: PeerId | undefined): void {
    const [{ host }, [id]] = [this.#state, this.volumeIds]
    if (this.volume || id === undefined || this.rows.trashed.size > 0 || this.rows.removed.size !== removedCount)
      throw new RoostError('CONFLICT', 'the catalog is in use')
    if (peer === undefined || !host.members(id).includes(peer))
      throw new RoostError('DENIED', "only a catalog's replicas may dissolve it")
    if (this.#allowances?.isSettled(this) === false)
      throw new RoostError('QUOTA_UNAVAILABLE', 'the quota ledger may still count the removed volume')
  }

  hold(command: CatalogCommand, id: string, peer: PeerId): CommandHold {
    const restored = command.type === 'restore-volume' ? command.id : undefined
    return this.#readLeases.hold(command, peer, () => this.#allowances?.of(this, restored)?.hold(command, id))
  }

  growthOf(command: CatalogCommand): Growth | undefined {
    return growthOf(this.#state, command)
  }

  refused(command: CatalogCommand, peer: PeerId, error: unknown): void {
    this.#state.authorizations.under(command, () => recordRefusal(this.#state, command, peer, error))
  }

  apply(command: CatalogCommand, context: ApplyContext): CatalogReply {
    const { lastId } = this.#state.changes
    const audit = new CommandAudit(this.#state, context)
    try {
      const reply = this.#state.authorizations.under(command, () =>
        withAdvice(this.#state, command.by, () => this.#applyAudited(command, context, audit)),
      )
      this.#authors.note(lastId, command, context.peer)
      return reply
    } finally {
      audit.flush()
    }
  }

  #applyAudited(command: CatalogCommand, context: ApplyContext, audit: CommandAudit, isInBatch = false): CatalogReply {
    return audit.apply(command, () =>
      confine(this.#state, command, context, () => this.#apply(command, context, audit, isInBatch)),
    )
  }

  #apply(command: CatalogCommand, context: ApplyContext, audit: CommandAudit, isInBatch: boolean): CatalogReply {
    const { atMs, peer } = context
    if (command.type === 'found') return createVolume(this.#state, command, { peer, atMs })
    if (command.type === 'dissolve') return dissolveCatalog(this.#state, command)
    if (isForTrashed(command)) return applyToTrashed(this.#state, command, context)
    if (command.type === 'vouch' && this.#hasOnlyTrashed) return authorizeNode(this.#state, command, { peer, atMs })
    requireCurrentReceipts(this.#state.requireVolume(), command, atMs)
    const index = this.#state.nextSerial(context.index)
    this.#state.atMs = atMs
    this.#state.by = undefined
    expireMountLeases(this.#state)
    if (command.type === 'tidy') return collectGarbage(this.#state, { atMs: command.atMs, groupMs: atMs })
    this.maps.sweep(atMs)
    if (command.type === 'set-heir') return setHeir(this.#state, command)
    if (command.type === 'purge' || command.type === 'fence' || command.type === 'release-trash')
      return reclaimSpace(this.#state, command, index, peer)
    if (command.type === 'make-snapshot' && command.isAutomatic)
      return makeScheduledSnapshot(this.#state, command, index)
    if (command.type === 'grow') return growVolume(this.#state, command)
    if (command.type === 'add-copy') return addCopy(this.#state, command)
    if (command.type === 'drop-copy') return dropCopy(this.#state, command)
    if (command.type === 'unarchive') return unarchiveChunks(this.#state, command, peer)
    if (command.type === 'trimmed') return clearMaintenanceFlag(this.#state, 'hasSurplus')
    if (command.type === 'rebalanced') return clearMaintenanceFlag(this.#state, 'isUneven')
    if (command.type === 'restore-quorum') return restoreQuorum(this.#state)
    if (command.type === 'vouch') return authorizeNode(this.#state, command, { peer, atMs })
    if (command.type === 'borrow') return acceptGrant(this.#state, command, peer)
    if (command.type === 'end-grant') return endGrant(this.#state, command)
    if (command.type === 'begin-merge') return beginMerge(this.#state, command, { peer, atMs })
    this.#state.authorizations.require(peer, command.by, atMs)
    const by = this.#state.peers.numberOf(command.by)
    this.#state.by = by
    // A batch is checked as a whole, because its sender retries it as a whole.
    if (!isInBatch) requireUndelegated(this.#state, command)
    switch (command.type) {
      case 'recall':
        return recallDelegations(this.#state)
      case 'mount-batch':
        requireMountedVolume(this.#state, command.volume)
        return applyMountBatch(this.#state, command, context, (change, apply) => {
          const form = auditedFormOf(change, command, this.#state)
          const confined = (): number => confineChange(this.#state, change, { ...context, batch: command }, apply)
          return form ? audit.apply(form, confined) : confined()
        })
      case 'set-policy':
        return setPolicy(this.#state, command, by)
      case 'set-goal':
        return setGoal(this.#state, command, by)
      case 'abandon':
        if (this.maps.isStaged(command.map, by)) this.maps.abandon(command.map, atMs)
        return { type: 'done' }
      case 'rebalance':
        this.rows.volume.set('', { ...this.#state.requireVolumeOwner(by), isUneven: true })
        return { type: 'done' }
      case 'revoke': {
        const volume = this.#state.requireVolumeOwner(by)
        this.rows.volume.set('', { ...volume, epoch: (volume.epoch ?? 0) + 1 })
        return { type: 'done' }
      }
      case 'trash-volume':
        return trashVolume(this.#state, command, by)
      case 'remove-volume':
        return removeVolume(this.#state, command, by)
      case 'make-snapshot': {
        const { usedBytes } = this.#state.requireVolumeOwner(by)
        this.snapshots.make(command.name, { index, atMs: command.atMs, usedBytes })
        return { type: 'done' }
      }
      case 'remove-snapshot':
        this.#state.requireVolumeOwner(by)
        this.snapshots.remove(command.name)
        return { type: 'done' }
      case 'batch':
        for (const change of command.changes)
          this.#applyAudited(
            { ...change, by: command.by, atMs: command.atMs, grantId: command.grantId },
            context,
            audit,
            true,
          )
        return { type: 'done' }
      case 'make-directory':
        return makeDirectory(this.#state, command, by)
      case 'make-link':
        return createEntry(this.#state, command, by, { type: 'link', mode: 0o777, target: command.target })
      case 'link':
        return linkEntry(this.#state, command, by)
      case 'rename':
        return renameEntry(this.#state, command, by, atMs)
      case 'copy':
        return copyFile(this.#state, command, by, { index, atMs })
      case 'remove':
        return removeEntry(this.#state, command, by, atMs)
      case 'merge':
        return mergeEntries(this.#state, command, by, index)
      case 'add-conflict':
        return addConflict(this.#state, command, by)
      case 'resolve-conflict':
        return resolveConflict(this.#state, command, by)
      case 'end-merge':
        this.#state.requireVolumeOwner(by)
        this.rebuilds.addMerged(command.source, peer, command)
        return { type: 'done' }
      case 'archive':
        return archiveFiles(this.#state, command, by, peer)
      case 'undelete':
        return undelete(this.#state, command, by)
      case 'purge-trash':
        return purgeTrash(this.#state, command, by)
      case 'remove-version':
        requireVersion(this.tree, command.place, command.ifVersion, by)
        if (command.ifClosed) requireNoWriter(this.#state, command.place, by)
        return removeEntry(this.#state, { ...command, type: 'remove' }, by, atMs)
      case 'put-key':
        return putKey(this.#state, command, by, { index, atMs })
      case 'delete-key':
        return deleteKey(this.#state, command, by)
      case 'start-multipart':
        return startMultipart(this.#state, command, by, index)
      case 'put-part':
        return putPart(this.#state, command, by, index)
      case 'abort-multipart':
        return abortMultipart(this.#state, command, by)
      case 'set':
        return setMetadata(this.#state, command, by, { index, atMs })
      case 'set-attributes':
        return setAttributes(this.#state, command, by)
      case 'set-access':
        return setAccess(this.#state, command, by)
      case 'set-group':
        return setGroup(this.#state, command, by)
      case 'stage':
        return stageExtents(this.#state, command, by, { index, atMs })
      case 'write':
        return writeFile(this.#state, command, by, { index, atMs })
      case 'write-files':
        return writeFiles(this.#state, command, (one) =>
          this.#applyAudited({ ...one, grantId: command.grantId }, context, audit, true),
        )
      case 'draft':
        return addToDraft(this.#state, command, by, { index, atMs })
      case 'amend':
        return amendFile(this.#state, command, by, { index, atMs, peer })
      case 'lock':
        return acquireLock(this.#state, command, by, { atMs, peer })
      case 'unlock':
        this.#state.locks.unlock(lockHolderOf(this.#state, command, by, peer), rangeOf(command))
        return { type: 'done' }
      case 'renew-locks':
        this.#state.locks.renew(lockHolderOf(this.#state, command, by, peer), atMs)
        return { type: 'done' }
      default:
        return entryReplyWithDeadlines(this.#state, this.#state.retention.apply(command, by, atMs))
    }
  }

  read(query: CatalogQuery, peer: PeerId): CatalogReply {
    const { authorizations, atMs } = this.#state
    const read = (): CatalogReply => confine(this.#state, query, { peer, atMs }, () => this.#read(query, peer))
    return authorizations.under(query, () => withAdvice(this.#state, 'by' in query ? query.by : undefined, read))
  }

  #read(query: CatalogQuery, peer: PeerId): CatalogReply {
    if (query.type === 'trashed-volumes') return listTrashedVolumes(this.#state)
    if (query.type === 'fate') {
      if (this.rows.trashed.has(query.id))
        return { type: 'fate', isRemoved: false, trashed: trashedShareOf(this.#state, query.id, peer) }
      const isRemoved = this.rows.removed.get(query.id) !== undefined
      if (isRemoved || query.id === this.volume?.id) return { type: 'fate', isRemoved }
      // A store could take "not removed" to mean that this catalog lists that volume's objects.
      throw new RoostError('VOLUME_NOT_FOUND', `this catalog has never held volume ${query.id}`)
    }
    if (query.type === 'mount-view') return answerMountQuery(this.#state, query, peer)
    requireUndelegated(this.#state, query)
    const volume = this.#state.requireVolume()
    switch (query.type) {
      case 'volume':
        return { type: 'volume', ...describeVolume(this.#state, volume) }
      case 'signers':
        return {
          type: 'signers',
          id: volume.id,
          signers: this.#state.host.members(volume.id),
          ...(this.#state.host.standbys && { standbys: this.#state.host.standbys() }),
          ...(volume.epoch && { epoch: volume.epoch }),
        }
      case 'permit':
        return issueCapability(this.#state, volume, query, peer)
      case 'writable':
        this.#state.requireAllowed('fs.write', query.by, peer)
        requireReplaceable(this.#state, query, this.#state.peers.find(query.by) ?? -1)
        this.#allowances?.of(this)?.requirePossible(writeGrowthOf(this.#state, query))
        return { type: 'done' }
      case 'held':
        return listStoredObjects(this.#state, query.from, peer)
      case 'uploading':
        this.#scans.noteUploads(peer, query.prefixes, this.#state.host.runtime.wallMs)
        return { type: 'done' }
      case 'open-references':
        this.#scans.open(peer, query.fence, this.#state.host.runtime.wallMs)
        return { type: 'done' }
      case 'references':
        // The store would delete the objects of a volume that was trashed during its scan.
        if ((query.id ?? volume.id) !== volume.id)
          throw new RoostError('VOLUME_NOT_FOUND', `volume ${query.id} was removed`)
        return this.#scans.page(
          { peer, store: this.#state.peers.find(peer) ?? -1, blocks: this.rows.blocks, maps: this.maps },
          query,
        )
      case 'uses':
        return this.#uses.page(this.#state.peers.find(peer) ?? -1, query.from)
      case 'damaged':
        for (const hash of [query.hash, ...(query.more ?? [])])
          this.#state.host.damaged(volume.id, { store: peer, hash })
        return { type: 'done' }
      case 'snapshots':
        return { type: 'snapshots', ...this.snapshots.list(query.from) }
      case 'conflicts':
        return listConflicts(this.#state, query, peer)
      case 'conflict-count':
        return { type: 'conflict-count', count: this.conflictsOf(query.member).length }
      case 'locate':
        return locateInode(this.#state, query, peer)
      case 'merged':
        return { type: 'merged', ends: this.rebuilds.mergedOf(query.source) }
      case 'groups':
        return { type: 'groups', names: this.#state.groups.names }
      case 'group':
        return {
          type: 'group',
          members: this.#state.groups.membersOf(query.name).map((member) => this.#state.peers.peerOf(member)),
        }
      case 'health': {
        const health = this.#state.host.health(volume.id)
        return { type: 'health', ...(health && { health }) }
      }
      case 'tend':
        this.#state.host.requestRepair()
        return { type: 'tended', atMs: Math.floor(this.#state.host.runtime.wallMs) }
      case 'keys':
      case 'open-key':
      case 'key-writable':
      case 'multiparts':
      case 'parts':
        return answerKeyQuery(this.#state, query, peer)
      case 'trash':
      case 'changes':
        return answerHistoryQuery(this.#state, query, peer)
      case 'open-files':
        return openSmallFiles(this.#state, query, peer)
      case 'archive-list':
        return listForArchive(this.#state, query, peer)
      case 'archive-block':
        return readArchiveBlock(this.#state, query)
      case 'block':
        return readBlock(this.#state, query)
      default:
        return answerPathQuery(this.#state, query, peer)
    }
  }

  readStale(request: unknown, peer: PeerId): CatalogReply {
    const { query, word } = staleQuery(request, 'request')
    if (!STALE_QUERIES.has(query.type) || (query.type === 'permit' && query.right !== 'read')) throw staleIsReadOnly()
    this.#state.staleRead = { isAuthorized: 'by' in query && this.#isAuthorized(peer, query.by, word) }
    try {
      const reply = this.read(query, peer)
      if (reply.type === 'permit') return { ...reply, capability: { ...reply.capability, isStale: true } }
      return reply
    } finally {
      this.#state.staleRead = undefined
    }
  }

  /** Makes the checks of `vouch` without recording anything. The authorisation expires by the wall clock. */
  #isAuthorized(peer: PeerId, by: PeerId, word: SignedAuthorization | undefined): boolean {
    const { host, authorizations, atMs } = this.#state
    if (authorizations.has(peer, by, atMs)) return true
    if (!word || Math.abs(host.runtime.wallMs - word.atMs) > AUTHORIZATION_MS) return false
    this.#requireSession({ by }, word.login)
    requireSigned(word, by, { name: volumeNameOf(this.#state.requireVolume().id), peer }, host)
    return true
  }

  remains(): string[] | undefined {
    return this.rows.dissolved.size > 0 ? this.volumeIds : undefined
  }

  protected get state(): CatalogState {
    return this.#state
  }

  /** The volume's record, or undefined if the volume has not been created or was removed. */
  get volume(): Volume | undefined {
    return this.#state.volume
  }

  /** Throws `SIGNATURE_REQUIRED` unless a member has authorised a node. */
  requireAuthorized(node: PeerId, member: PeerId): void {
    this.#state.authorizations.require(node, member, this.#state.atMs)
  }

  /** The group time of the last command, or 0 if none has been applied since the state was loaded. */
  get atMs(): number {
    return this.#state.atMs
  }

  /** The member who owns the volume, which must exist. */
  get owner(): PeerId {
    return this.#state.policyResource().owner
  }

  get chargedBytes(): number {
    return this.#state.chargedBytes
  }

  /** Returns the owner and the replicas' key of the current volume or a trashed one. */
  accountOf(id: string): { readonly owner: PeerId; replicasKey(): Uint8Array } | undefined {
    if (id !== this.volume?.id && !this.rows.trashed.has(id)) return undefined
    const state = id === this.volume?.id ? this.#state : trashedState(this.#state, id)
    return { owner: state.policyResource().owner, replicasKey: () => state.deriveKey('keepers') }
  }

  /** The ids of the current volume and of the removed ones that had its name. */
  get volumeIds(): string[] {
    const removed = [...Array.from(this.rows.removed.entriesFrom(''), ([id]) => id), ...this.rows.trashed.keys()]
    return this.volume ? [...removed, this.volume.id] : removed
  }

  /** The volume's name, if the volume has been removed and not created again. */
  get removedName(): string | undefined {
    const [purged] = this.rows.removed.entriesFrom('').next().value ?? []
    const [id = purged] = this.rows.trashed.keys()
    return this.volume || id === undefined ? undefined : volumeNameOf(id)
  }

  /** The Unix time of the latest removal of a volume, or 0. */
  get removedAtMs(): number {
    const trashedMs = [...this.rows.trashed.values()].map(({ volume }) => volume.get('')!.removal!.atMs)
    return [...this.rows.removed.entriesFrom('')].reduce(
      (latestMs, [, atMs]) => Math.max(latestMs, atMs),
      Math.max(0, ...trashedMs),
    )
  }

  /** Reports whether a trashed volume's time has passed by the wall clock. The group's clock decides. */
  isPurgeDue(wallMs: number): boolean {
    return [...this.rows.trashed.values()].some(({ volume }) => {
      const { removal, trashMs = 0 } = volume.get('')!
      return wallMs >= removal!.atMs + trashMs
    })
  }

  /** Whether any rows are waiting for garbage collection or will expire later. */
  get hasGarbage(): boolean {
    return (
      this.rows.retired.size + this.rows.released.size + this.rows.multiparts.size > 0 ||
      this.rows.mounts.orphans.size + this.rows.mounts.delegations.size + this.rows.mounts.allowances.size > 0 ||
      this.rows.history.trash.size > 0 ||
      this.#state.retention.isWaiting
    )
  }

  /** Reports whether the volume's schedule asks for a snapshot at this Unix time. */
  isSnapshotDue(atMs: number): boolean {
    return this.snapshots.isDue(atMs, this.#state.changes.lastId)
  }

  /** Reports whether the file with this map is pinned, and so must keep all its replicas. */
  isPinned(map: number): boolean {
    return this.#state.retention.pins.isOnMap(map, this.#state.atMs)
  }

  /** A secret that proves that the sender of a command hosts a catalog replica. */
  get replicasKey(): Uint8Array {
    return this.#state.deriveKey('keepers')
  }

  pendingHeirs(): HeirChange[] {
    return pendingHeirs(this.#state)
  }

  /** Lists the conflicts that a member may see. */
  conflictsOf(member: PeerId): OpenConflict[] {
    return [...openConflictsOf(this.#state, member)]
  }

  /** Describes an inode as `look` would, whatever its permissions. */
  describe(inode: number): Entry {
    return describeInode(this.#state, inode, this.tree)
  }

  numberOf(peer: PeerId): number | undefined {
    return this.#state.peers.find(peer)
  }

  peerOf(store: number): PeerId {
    return this.#state.peers.peerOf(store)
  }

  snapshot(): Iterable<DefinedValue> {
    return this.rows.snapshot()
  }

  restore(): (chunk: DefinedValue) => void {
    this.#state.peers.forget()
    const load = this.rows.restore()
    return (chunk) => {
      this.#state.forget()
      load(chunk)
    }
  }

  #requireSession(
    { by: member }: { readonly by: PeerId },
    key: PeerId = member,
    stored?: { readonly action: string; readonly atMs: number },
  ): void {
    const { requireSession } = this.#state.host
    if (requireSession) requireSession(member, key, stored)
    else if (key !== member) throw new RoostError('DENIED', 'this node cannot verify logins')
  }
}
