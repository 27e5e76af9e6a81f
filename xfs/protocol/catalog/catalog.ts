import {
  RoostError,
  type ApplyContext,
  type DefinedValue,
  type PeerId,
  type Policy,
  type ReplicatedService,
  type Runtime,
} from '../../../overlay/index.ts'
import { CAPABILITY_MS, signCapability } from '../capability.ts'
import { isAcknowledged, volumeNameOf, type VolumeId } from '../objects.ts'
import { ACCESS_COUNT_MAX, changedAccess, GROUP, inherited, type MemberRights } from './access.ts'
import { requireAttested } from './attested.ts'
import { ChangedMaps } from './changed-maps.ts'
import { FileMaps } from './file-maps.ts'
import { findBelow } from './finding.ts'
import type { Health } from './health.ts'
import { Lending } from './lending.ts'
import { pageOf } from './listing.ts'
import { LOCK_END } from './lock-ranges.ts'
import { Locks, type LockHolder } from './locks.ts'
import { MemberGroups } from './member-groups.ts'
import {
  catalogCommand,
  catalogQuery,
  HELD_COUNT_MAX,
  LOCKS_COUNT_MAX,
  type Attested,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
  type Entry,
  type Located,
  type Place,
} from './messages.ts'
import { wantsDirectory } from './path.ts'
import { Peers } from './peers.ts'
import { posixError } from './posix.ts'
import { Retention } from './retention.ts'
import { ATTRIBUTES_COUNT_MAX, Rows, type Extent, type Inode, type Volume } from './rows.ts'
import { Snapshots } from './snapshots.ts'
import { makingRequest, policyRequest, policyRequestsOf, type Governed } from './vo-policy.ts'
import { Vouching } from './vouching.ts'
import { ROOT, Tree, type FoundSpot, type Spot } from './tree.ts'

/** The maximum number of extents scanned for one reply. */
const SEEN_COUNT_MAX = 10_000

/** Rows removed by one garbage collection command. This blocks other commands for a few milliseconds. */
const TIDIED_COUNT_MAX = 1_000

/** The time of a command, by the sender's wall clock (`atMs`) and by the group's clock (`groupMs`). */
interface Moment {
  readonly atMs: number
  readonly groupMs: number
}

/**
 * The node that hosts a catalog replica. It helps to answer queries on the leader, but never affects the replicated
 * state.
 */
export interface CatalogKeeper {
  readonly runtime: Pick<Runtime, 'self' | 'wallMs' | 'crypto'>
  /** The fingerprint of the grid's authority. */
  readonly vo: string
  readonly policy: Pick<Policy, 'authorize'>
  /** Returns the nodes that replicate the volume's catalog. */
  members(volume: VolumeId): readonly PeerId[]
  /** Returns the result of this node's latest repair round. */
  health(volume: VolumeId): Health | undefined
  /** Records a store's report that it has lost an object. */
  damaged(volume: VolumeId, copy: { readonly store: PeerId; readonly hash: string }): void
  /** Starts the next repair round early. */
  tend(): void
}

type Bytes = Pick<Inode, 'sizeBytes' | 'version'> & { readonly map: number | undefined }
type Of<Type extends CatalogCommand['type']> = Extract<CatalogCommand, { readonly type: Type }>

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
  readonly rows = new Rows()
  readonly tree = new Tree(this.rows)
  readonly maps = new FileMaps(this.rows)
  readonly snapshots = new Snapshots(this.rows)
  readonly #retention = new Retention(this.rows, this.tree)
  readonly #changedMaps = new ChangedMaps(this.rows, this.maps)
  readonly #locks = new Locks(this.rows.locks)
  readonly #groups = new MemberGroups(this.rows.groups)
  readonly #peers = new Peers(this.rows.peers)
  readonly #vouching = new Vouching(this.rows.vouched)
  readonly #lending = new Lending(this.rows.vouched)
  readonly #keeper: CatalogKeeper
  /** The group time of the command being applied. During a query, the time of the last command. */
  #atMs = 0

  constructor(keeper: CatalogKeeper) {
    this.#keeper = keeper
  }

  admit(command: CatalogCommand): void {
    const requests = command.type === 'found' ? [makingRequest(command)] : policyRequestsOf(command, this.#governed())
    for (const request of requests) this.#keeper.policy.authorize(request)
  }

  apply(command: CatalogCommand, { index, atMs, peer }: ApplyContext): CatalogReply {
    if (command.type === 'found') return this.#found(command, { peer, atMs })
    this.#requireFounded()
    this.#atMs = atMs
    if (command.type === 'tidy') return this.#tidy({ atMs: command.atMs, groupMs: atMs })
    this.maps.sweep(atMs)
    if (command.type === 'add-copy') return this.#addCopy(command)
    if (command.type === 'drop-copy') return this.#dropCopy(command)
    if (command.type === 'trimmed') return this.#tended('hasSurplus')
    if (command.type === 'rebalanced') return this.#tended('isUneven')
    if (command.type === 'vouch') return this.#vouch(command, { peer, atMs })
    if (command.type === 'borrow') return this.#borrow(command, { peer, atMs })
    this.#vouching.require(peer, command.by, atMs)
    const by = this.#peers.numberOf(command.by)
    switch (command.type) {
      case 'set-policy':
        return this.#setPolicy(command, by)
      case 'rebalance':
        this.rows.volume.set('', { ...this.#requireOwned(by), isUneven: true })
        return { type: 'done' }
      case 'revoke': {
        const volume = this.#requireOwned(by)
        this.rows.volume.set('', { ...volume, epoch: (volume.epoch ?? 0) + 1 })
        return { type: 'done' }
      }
      case 'remove-volume':
        return this.#removeVolume(command, by)
      case 'make-snapshot': {
        const { usedBytes } = this.#requireOwned(by)
        this.snapshots.make(command.name, { index, atMs: command.atMs, usedBytes })
        return { type: 'done' }
      }
      case 'remove-snapshot':
        this.#requireOwned(by)
        this.snapshots.remove(command.name)
        return { type: 'done' }
      case 'batch':
        for (const change of command.changes)
          this.apply({ ...change, by: command.by, atMs: command.atMs }, { index, atMs, peer })
        return { type: 'done' }
      case 'make-directory':
        return this.#make(command, by, { type: 'directory', mode: command.mode, linksCount: 2 })
      case 'make-link':
        return this.#make(command, by, { type: 'link', mode: 0o777, target: command.target })
      case 'link':
        return this.#link(command, by)
      case 'rename':
        return this.#rename(command, by, atMs)
      case 'copy':
        return this.#copy(command, by, { index, atMs })
      case 'remove':
        return this.#remove(command, by, atMs)
      case 'set':
        return this.#set(command, by, { index, atMs })
      case 'set-attributes':
        return this.#setAttributes(command, by)
      case 'set-access':
        return this.#setAccess(command, by)
      case 'set-group':
        return this.#setGroup(command, by)
      case 'stage':
        return this.#stage(command, by, { index, atMs })
      case 'write':
        return this.#write(command, by, { index, atMs })
      case 'draft':
        return this.#draft(command, by, { index, atMs })
      case 'amend':
        return this.#amend(command, by, { index, atMs, peer })
      case 'lock':
        return this.#lock(command, by, { atMs, peer })
      case 'unlock':
        this.#locks.unlock(this.#holder(command, by, peer), rangeOf(command))
        return { type: 'done' }
      case 'renew-locks':
        this.#locks.renew(this.#holder(command, by, peer), atMs)
        return { type: 'done' }
      default:
        return this.#toldWithTimes(this.#retention.apply(command, by, atMs))
    }
  }

  read(query: CatalogQuery, peer: PeerId): CatalogReply {
    if (query.type === 'fate') return { type: 'fate', isRemoved: this.rows.removed.get(query.id) !== undefined }
    const volume = this.#requireFounded()
    switch (query.type) {
      case 'volume':
        return { type: 'volume', ...this.#volumeAsTold(volume) }
      case 'signers':
        return {
          type: 'signers',
          id: volume.id,
          signers: this.#keeper.members(volume.id),
          ...(volume.epoch && { epoch: volume.epoch }),
        }
      case 'permit':
        return this.#permit(volume, query, peer)
      case 'writable':
        this.#requireAllowed('fs.write', query.by, peer)
        this.#requireReplaceable(query, this.#peers.find(query.by) ?? -1)
        return { type: 'done' }
      case 'held':
        return this.#held(query.from, peer)
      case 'damaged':
        this.#keeper.damaged(volume.id, { store: peer, hash: query.hash })
        return { type: 'done' }
      case 'snapshots':
        return { type: 'snapshots', ...this.snapshots.list(query.from) }
      case 'groups':
        return { type: 'groups', names: this.#groups.names }
      case 'group':
        return { type: 'group', members: this.#groups.membersOf(query.name).map((member) => this.peerOf(member)) }
      case 'health': {
        const health = this.#keeper.health(volume.id)
        return { type: 'health', ...(health && { health }) }
      }
      case 'tend':
        this.#keeper.tend()
        return { type: 'tended', atMs: Math.floor(this.#keeper.runtime.wallMs) }
      case 'block':
        return this.#block(query)
      default:
        return this.#readFor(query, peer)
    }
  }

  /** The volume's record, or undefined if the volume has not been created or was removed. */
  get volume(): Volume | undefined {
    return this.rows.volume.get('')
  }

  /** The volume's name, if the volume has been removed and not created again. */
  get removedName(): string | undefined {
    const [id] = this.rows.removed.entriesFrom('').next().value ?? []
    return this.volume || id === undefined ? undefined : volumeNameOf(id)
  }

  /** Whether any rows are waiting for garbage collection or will expire later. */
  get hasRemains(): boolean {
    return this.rows.retired.size + this.rows.released.size > 0 || this.#retention.isWaiting
  }

  /** Reports whether the file with this map is pinned, and so must keep all its replicas. */
  isPinned(map: number): boolean {
    return this.#retention.pins.isOnMap(map, this.#atMs)
  }

  /** A secret that proves that the sender of a command hosts a catalog replica. */
  get keepersKey(): Uint8Array {
    return this.#keyTo('keepers')
  }

  peerOf(store: number): PeerId {
    return this.#peers.peerOf(store)
  }

  snapshot(): Iterable<DefinedValue> {
    return this.rows.snapshot()
  }

  restore(): (chunk: DefinedValue) => void {
    this.#peers.forget()
    return this.rows.restore()
  }

  #governed(): Governed {
    const volume = this.#requireFounded()
    return { ...volume, owner: this.peerOf(volume.owner) }
  }

  /** Throws unless the node may act for the member and the grid's policy allows the action. */
  #requireAllowed(action: 'fs.read' | 'fs.write', by: PeerId, peer: PeerId): void {
    this.#vouching.require(peer, by, this.#atMs)
    this.#keeper.policy.authorize(policyRequest(by, action, this.#governed()))
  }

  #found(
    { type: _type, by, atMs, word, ...volume }: Of<'found'>,
    said: Pick<ApplyContext, 'peer' | 'atMs'>,
  ): CatalogReply {
    if (this.volume) throw new RoostError('CONFLICT', 'the volume already exists')
    requireQuorum(volume)
    this.#vouching.take(word, by, { name: volumeNameOf(volume.id), ...said }, this.#keeper)
    const owner = this.#peers.numberOf(by)
    this.rows.volume.set('', { ...volume, owner, usedBytes: 0, nextInode: ROOT + 1 })
    const times = { modifiedMs: atMs, changedMs: atMs }
    this.tree.setInode(ROOT, {
      type: 'directory',
      mode: 0o755,
      owner,
      linksCount: 2,
      sizeBytes: 0,
      ...times,
      version: 0,
      parent: ROOT,
    })
    return this.#told(ROOT)
  }

  #tidy(moment: Moment): CatalogReply {
    const hasEnded = this.#retention.sweep(moment.groupMs, TIDIED_COUNT_MAX, (spot) => this.#unlink(spot, moment))
    return { type: 'tidied', isAll: hasEnded && this.maps.sweep(moment.groupMs, TIDIED_COUNT_MAX) }
  }

  #setPolicy({ type: _type, by: _by, atMs: _atMs, quotaBytes, ...policy }: Of<'set-policy'>, by: number): CatalogReply {
    const { quotaBytes: quotaBefore, ...before } = this.#requireOwned(by)
    const volume = { ...before, ...policy }
    const hasSurplus = volume.copiesCount < before.copiesCount || (volume.spareCount ?? 0) < (before.spareCount ?? 0)
    requireQuorum(volume)
    if (quotaBytes) this.#retention.quota.requireKept(quotaBytes, { atMs: this.#atMs, path: volumeNameOf(volume.id) })
    const quota = quotaBytes ?? quotaBefore
    this.rows.volume.set('', {
      ...volume,
      ...(quota && { quotaBytes: quota }),
      ...(hasSurplus && { hasSurplus }),
    })
    return { type: 'done' }
  }

  #removeVolume({ id, atMs }: Of<'remove-volume'>, by: number): CatalogReply {
    if (this.#requireOwned(by).id !== id)
      throw new RoostError('CONFLICT', `volume ${id} has been replaced by another volume with the same name`)
    this.rows.clear()
    this.#peers.forget()
    this.rows.removed.set(id, atMs)
    return { type: 'done' }
  }

  #requireOwned(by: number): Volume {
    const volume = this.#requireFounded()
    if (by === volume.owner) return volume
    throw posixError('EPERM', volumeNameOf(volume.id), 'only the owner of the volume can do this')
  }

  #make(
    { place, atMs }: Of<'make-directory' | 'make-link'>,
    by: number,
    made: Pick<Inode, 'type' | 'mode' | 'target'> & Partial<Inode>,
  ): CatalogReply {
    const spot = this.tree.find(place, by, { isLink: true })
    const name = this.tree.requireFree(spot, by)
    if (made.target === '') throw posixError('ENOENT', spot.path, 'the target of a symbolic link cannot be empty')
    return this.#told(this.#create(spot.directory, name, { ...made, owner: by }, atMs))
  }

  #link({ from, to, atMs }: Of<'link'>, by: number): CatalogReply {
    const { inode: number, path } = this.tree.findExisting(from, by, { isLink: true })
    const inode = this.tree.inode(number)
    if (inode.type === 'directory') throw posixError('EPERM', path, 'cannot create a hard link to a directory')
    const spot = this.tree.find(to, by, { isLink: true })
    const name = this.tree.requireFree(spot, by)
    this.tree.setInode(number, { ...inode, linksCount: inode.linksCount + 1, changedMs: atMs })
    this.tree.attach(spot.directory, name, number, atMs)
    return this.#told(number)
  }

  /** Renames an entry atomically: a reader always sees exactly one of the two names. */
  #rename({ from, to, atMs }: Of<'rename'>, by: number, groupMs: number): CatalogReply {
    for (const place of [from, to]) this.tree.requireOwnName(place, by)
    const source = this.tree.findExisting(from, by, { isLink: true })
    const target = this.tree.find(to, by, { isLink: true })
    if (source.name === undefined) throw posixError('EINVAL', source.path, 'cannot rename "/", "." or ".."')
    if (target.name === undefined) throw posixError('EINVAL', target.path, 'cannot rename to "/", "." or ".."')
    // As in POSIX, renaming one hard link onto another of the same file does nothing.
    if (source.inode === target.inode) return this.#told(source.inode)
    const isDirectory = this.tree.inode(source.inode).type === 'directory'
    if (isDirectory && this.tree.isWithin(target.directory, source.inode))
      throw posixError('EINVAL', target.path, 'a directory cannot be moved into itself')
    this.tree.requireRemovable(source, by)
    this.tree.require('write', target.directory, by, target.path)
    if (target.inode !== undefined) {
      const replaced = { ...target, inode: target.inode }
      this.#requireRemoved(replaced, by, isDirectory)
      this.#unlink(replaced, { atMs, groupMs })
    }
    this.#retention.setEnd(target, this.#retention.endOf(source))
    this.#retention.setEnd(source, undefined)
    this.tree.detach(source.directory, source.name, atMs)
    this.tree.attach(target.directory, target.name, source.inode, atMs)
    this.tree.setInode(source.inode, { ...this.tree.inode(source.inode), changedMs: atMs })
    return this.#told(source.inode)
  }

  #copy(
    { from, to, atMs }: Of<'copy'>,
    by: number,
    { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
  ): CatalogReply {
    const { tree, place } = this.#seen(from)
    const source = tree.findExisting(place, by)
    const { type, map, sizeBytes, mode } = tree.inode(source.inode)
    if (type === 'directory') throw posixError('EISDIR', source.path)
    tree.require('read', source.inode, by, source.path)
    const target = this.#requireWritable(to, by, sizeBytes)
    if (tree === this.tree && target.inode === source.inode)
      throw posixError('EINVAL', source.path, 'source and destination are the same file')
    if (map !== undefined) this.maps.copy(map, index)
    const bytes = { sizeBytes, map: map && index, version: index }
    return this.#fill(target, bytes, { mode: mode & 0o777, by, atMs, groupMs })
  }

  #remove({ place, isDirectory, atMs }: Of<'remove'>, by: number, groupMs: number): CatalogReply {
    this.tree.requireOwnName(place, by)
    const spot = this.tree.findExisting(place, by, { isLink: true })
    if (spot.name === undefined) throw posixError('EINVAL', spot.path, 'cannot remove "/", "." or ".."')
    this.#requireRemoved(spot, by, isDirectory)
    this.#unlink(spot, { atMs, groupMs })
    return { type: 'done' }
  }

  #set(
    { place, atMs, mode, owner, group, modifiedMs, sizeBytes, attributes }: Of<'set'>,
    by: number,
    { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
  ): CatalogReply {
    const { inode: number, path } = this.tree.findExisting(place, by)
    if ((mode ?? owner ?? group) !== undefined) this.tree.requireOwner(number, by, path)
    if (group && !this.#groups.membersOf(group).includes(by) && by !== this.#requireFounded().owner)
      throw posixError('EPERM', path, `you are not a member of group ${group}`)
    // Only the volume's owner may change ownership. Otherwise members could have their files attributed to others.
    if (owner !== undefined && by !== this.#requireFounded().owner) throw posixError('EPERM', path)
    if (modifiedMs !== undefined || sizeBytes !== undefined || attributes) this.tree.require('write', number, by, path)
    if (sizeBytes !== undefined) this.#truncate(number, sizeBytes, { path, by, atMs, groupMs, index })
    const { group: groupBefore, ...inode } = this.tree.inode(number)
    const groupAfter = group ?? groupBefore
    this.tree.setInode(number, {
      ...inode,
      changedMs: atMs,
      ...(groupAfter && { group: groupAfter }),
      ...(mode !== undefined && { mode }),
      ...(owner !== undefined && { owner: this.#peers.numberOf(owner) }),
      ...(modifiedMs !== undefined && { modifiedMs }),
      ...(attributes && { attributes }),
    })
    return this.#told(number)
  }

  #setAttributes({ place, atMs, given, gone }: Of<'set-attributes'>, by: number): CatalogReply {
    const { inode: number, path } = this.tree.findExisting(place, by)
    this.tree.require('write', number, by, path)
    const { attributes: before = {}, ...inode } = this.tree.inode(number)
    const kept = Object.entries(before).filter(([name]) => !gone.includes(name))
    const attributes = { ...Object.fromEntries(kept), ...given }
    if (Object.keys(attributes).length > ATTRIBUTES_COUNT_MAX)
      throw posixError('EDQUOT', path, `an entry can have at most ${ATTRIBUTES_COUNT_MAX} attributes`)
    this.tree.setInode(number, { ...inode, changedMs: atMs, attributes })
    return this.#told(number)
  }

  #setAccess({ place, changes, atMs }: Of<'set-access'>, by: number): CatalogReply {
    const { inode: number, path } = this.tree.findExisting(place, by)
    this.tree.requireOwner(number, by, path)
    const { members: _members, defaults: _defaults, ...inode } = this.tree.inode(number)
    if (inode.type !== 'directory' && changes.some(({ isDefault }) => isDefault))
      throw posixError('ENOTDIR', path, 'only directories can have a default ACL')
    if (changes.some(({ of, member }) => (of === 'member') !== (member !== undefined)))
      throw posixError('EINVAL', path, 'a member entry needs a member id, and other ACL entries must not have one')
    const numbered = changes.map(({ member, ...change }) => ({
      ...change,
      ...(member !== undefined && { member: this.#peers.numberOf(member) }),
    }))
    const access = changedAccess(this.tree.inode(number), numbered)
    for (const members of [access.members, access.defaults?.members ?? {}])
      if (Object.keys(members).length > ACCESS_COUNT_MAX)
        throw posixError('EDQUOT', path, `an ACL can name at most ${ACCESS_COUNT_MAX} members`)
    this.tree.setInode(number, { ...inode, ...access, changedMs: atMs })
    return this.#told(number)
  }

  #setGroup({ name, given, gone }: Of<'set-group'>, by: number): CatalogReply {
    this.#requireOwned(by)
    this.#groups.change(name, {
      given: given.map((member) => this.#peers.numberOf(member)),
      gone: gone.flatMap((member) => this.#peers.find(member) ?? []),
    })
    return { type: 'done' }
  }

  #truncate(
    number: number,
    sizeBytes: number,
    { path, by, atMs, groupMs, index }: Moment & { readonly path: string; readonly by: number; readonly index: number },
  ): void {
    const { type, map } = this.tree.inode(number)
    if (type === 'directory') throw posixError('EISDIR', path)
    this.#requireChangeable({ inode: number, path }, sizeBytes, by)
    // Truncate a copy of the map, so that open readers can finish reading the old version.
    if (map !== undefined) {
      this.maps.copy(map, index)
      this.maps.cut(index, sizeBytes)
    }
    this.#setBytes(number, { sizeBytes, map: map && index, version: index }, { by, atMs, groupMs })
  }

  #vouch({ by, word }: Of<'vouch'>, said: Pick<ApplyContext, 'peer' | 'atMs'>): CatalogReply {
    this.#vouching.take(word, by, { name: volumeNameOf(this.#requireFounded().id), ...said }, this.#keeper)
    return { type: 'done' }
  }

  #borrow({ by, loan }: Of<'borrow'>, { peer: to, atMs }: Pick<ApplyContext, 'peer' | 'atMs'>): CatalogReply {
    const { vo, runtime } = this.#keeper
    const { crypto } = runtime
    this.#lending.take(loan, { by, to, atMs }, { name: volumeNameOf(this.#requireFounded().id), vo, crypto })
    return { type: 'done' }
  }

  #addCopy({ map, block, at, copy, lost, key }: Of<'add-copy'>): CatalogReply {
    const { id, isAttested } = this.#requireFounded()
    // Without this check, any reader of a file could replace all of its stores with its own node.
    if (isAttested && lost !== undefined && key?.join() !== this.keepersKey.join())
      throw posixError('EPERM', `object ${copy.hash}`, 'only a catalog replica can declare a copy lost')
    if (copy.volume !== id || !isAcknowledged(copy, this.#keeper.runtime.crypto))
      throw new RoostError(
        'SIGNATURE_INVALID',
        `invalid acknowledgement from store ${copy.store} for object ${copy.hash}`,
      )
    const stores = { store: this.#peers.numberOf(copy.store), lost: lost === undefined ? lost : this.#peers.find(lost) }
    if (!this.maps.addCopy({ map, block, at }, { hash: copy.hash, ...stores }))
      throw posixError('ESTALE', `object ${copy.hash}`, 'the file no longer contains this object')
    return { type: 'done' }
  }

  #dropCopy({ map, block, at, store, kept }: Of<'drop-copy'>): CatalogReply {
    const { id, copiesCount } = this.#requireFounded()
    const { crypto } = this.#keeper.runtime
    const hash = kept[0]?.hash ?? ''
    if (kept.some((copy) => copy.volume !== id || copy.hash !== hash || !isAcknowledged(copy, crypto)))
      throw new RoostError(
        'SIGNATURE_INVALID',
        `invalid acknowledgement from one of the remaining stores for object ${hash}`,
      )
    if (this.isPinned(map)) throw posixError('EBUSY', `object ${hash}`, 'its file is pinned')
    const numbers = new Set(kept.flatMap((copy) => this.#peers.find(copy.store) ?? []))
    const dropped = { hash, store: this.#peers.find(store) ?? -1, kept: numbers, keptCount: copiesCount }
    if (!this.maps.dropCopy({ map, block, at }, dropped))
      throw posixError('EINVAL', `object ${hash}`, `fewer than ${copiesCount} copies would be left`)
    return { type: 'done' }
  }

  #tended(need: 'hasSurplus' | 'isUneven'): CatalogReply {
    const { [need]: _need, ...volume } = this.#requireFounded()
    this.rows.volume.set('', volume)
    return { type: 'done' }
  }

  #stage(
    { map, ...attested }: Of<'stage'>,
    by: number,
    { index, atMs }: Pick<ApplyContext, 'index' | 'atMs'>,
  ): CatalogReply {
    if (map !== undefined) this.#requireStaged(map, by)
    const staged = map ?? index
    this.maps.stage(staged, this.#numbered(attested), { by, atMs })
    return { type: 'staged', map: staged }
  }

  #requireStaged(map: number, by: number): void {
    if (!this.maps.isStaged(map, by))
      throw posixError('ESTALE', `upload ${map}`, 'the upload has expired or was aborted')
  }

  #write(
    { place, mode, sizeBytes, map, ifVersion, atMs, ...attested }: Of<'write'>,
    by: number,
    { index, atMs: groupMs }: Pick<ApplyContext, 'index' | 'atMs'>,
  ): CatalogReply {
    if (map !== undefined) this.#requireStaged(map, by)
    const target = this.#requireReplaceable({ place, sizeBytes, ifVersion }, by)
    const written = map ?? index
    if (!this.maps.finish(written, this.#numbered(attested), sizeBytes))
      throw posixError('EINVAL', place.path, `the number of chunks does not match a size of ${sizeBytes} bytes`)
    const bytes = { sizeBytes, map: sizeBytes === 0 ? undefined : written, version: index }
    return this.#fill(target, bytes, { mode, by, atMs, groupMs })
  }

  #draft(
    { map, pieces, ...located }: Of<'draft'>,
    by: number,
    { index, atMs }: Pick<ApplyContext, 'index' | 'atMs'>,
  ): CatalogReply {
    if (map !== undefined) this.#requireStaged(map, by)
    this.#changedMaps.draft(map ?? index, { pieces, extents: this.#placed(pieces, located) }, { by, atMs })
    return { type: 'staged', map: map ?? index }
  }

  #amend(
    { place, mode, keptBytes, sizeBytes, map: draft, pieces, ifVersion, handle, atMs, ...located }: Of<'amend'>,
    by: number,
    { index, atMs: groupMs, peer }: ApplyContext,
  ): CatalogReply {
    const { inode: number, path } = this.tree.find(place, by)
    if (number === undefined && mode === undefined) throw posixError('ENOENT', path)
    const before = number === undefined ? undefined : this.tree.inode(number)
    if (before?.type !== 'directory' && (before?.version ?? 0) !== ifVersion) throw posixError('ESTALE', path)
    const target = this.#requireWritable(place, by, sizeBytes)
    if (handle !== undefined) this.#locks.require(this.#holder({ inode: number ?? 0, handle }, by, peer), groupMs)
    if (draft !== undefined) this.#requireStaged(draft, by)
    const last = { pieces, extents: this.#placed(pieces, located) }
    this.#changedMaps.make(index, { from: before?.map, keptBytes, draft, last, sizeBytes }, groupMs)
    return this.#fill(target, { sizeBytes, map: index, version: index }, { mode: mode ?? 0, by, atMs, groupMs })
  }

  #placed(pieces: readonly number[], attested: Attested): readonly Extent[] {
    const { extents } = attested
    if (pieces.length === extents.length) return this.#numbered(attested)
    throw new RoostError('USAGE', `got ${extents.length} chunks but ${pieces.length} chunk indexes`)
  }

  #lock(
    { place, handle, isExclusive, isMore, ...range }: Of<'lock'>,
    by: number,
    { atMs, peer }: Pick<ApplyContext, 'atMs' | 'peer'>,
  ): CatalogReply {
    const { inode, path } = this.tree.findExisting(place, by)
    if (this.tree.inode(inode).type === 'directory') throw posixError('EISDIR', path)
    this.tree.require(isExclusive ? 'write' : 'read', inode, by, path)
    const wanted = { ...rangeOf(range), isExclusive }
    if (wanted.from >= wanted.until) throw posixError('EINVAL', path, 'a lock must cover at least one byte')
    const holder = this.#holder({ inode, handle }, by, peer)
    if (isMore) this.#locks.require(holder, atMs)
    this.#locks.lock(holder, wanted, { atMs, path })
    return this.#told(inode)
  }

  #holder({ inode, handle }: Pick<LockHolder, 'inode' | 'handle'>, member: number, peer: PeerId): LockHolder {
    return { inode, handle, member, node: this.#peers.numberOf(peer) }
  }

  /**
   * Resolves the target of a whole-file write. Throws unless it is writable and has the version `ifVersion`, if given.
   */
  #requireReplaceable(
    {
      place,
      sizeBytes,
      ifVersion,
    }: { readonly place: Place; readonly sizeBytes: number; readonly ifVersion?: number | undefined },
    by: number,
  ): Spot {
    const target = this.#requireWritable(place, by, sizeBytes)
    const version = target.inode === undefined ? 0 : this.tree.inode(target.inode).version
    if (ifVersion === undefined || ifVersion === version) return target
    throw posixError(ifVersion === 0 ? 'EEXIST' : 'ESTALE', place.path)
  }

  /** Resolves an existing file or a free name. Throws unless the member may write a file of this size there. */
  #requireWritable(place: Place, by: number, sizeBytes: number): Spot {
    const spot = this.tree.find(place, by)
    const inode = spot.inode === undefined ? undefined : this.tree.inode(spot.inode)
    if (inode?.type === 'directory' || wantsDirectory(spot.path)) throw posixError('EISDIR', spot.path)
    if (spot.inode === undefined) this.tree.requireFree(spot, by)
    else this.tree.require('write', spot.inode, by, spot.path)
    this.#requireChangeable(spot, sizeBytes, by)
    return spot
  }

  /** Replaces the contents of a file, creating the file if necessary. */
  #fill(
    { inode, directory, name }: Spot,
    bytes: Bytes,
    { mode, by, atMs, groupMs }: Moment & { readonly mode: number; readonly by: number },
  ): CatalogReply {
    const number = inode ?? this.#create(directory, name!, { type: 'file', mode, owner: by }, atMs)
    this.#setBytes(number, bytes, { by, atMs, groupMs })
    return this.#told(number)
  }

  #create(
    directory: number,
    name: string,
    made: Pick<Inode, 'type' | 'mode' | 'owner'> & Partial<Inode>,
    atMs: number,
  ): number {
    const volume = this.#requireFounded()
    const number = volume.nextInode
    this.rows.volume.set('', { ...volume, nextInode: number + 1 })
    const times = { modifiedMs: atMs, changedMs: atMs }
    const access = inherited(this.tree.inode(directory), made)
    this.tree.setInode(number, { linksCount: 1, sizeBytes: 0, version: 0, ...times, ...made, ...access })
    this.tree.attach(directory, name, number, atMs)
    return number
  }

  #setBytes(number: number, { map, ...bytes }: Bytes, { by, atMs, groupMs }: Moment & { readonly by: number }): void {
    const { map: before, ...inode } = this.tree.inode(number)
    if (before !== undefined) this.maps.retire(before, groupMs)
    this.#retention.quota.use(bytes.sizeBytes - inode.sizeBytes, by)
    const times = { modifiedMs: atMs, changedMs: atMs }
    this.tree.setInode(number, { ...inode, ...bytes, ...times, ...(map !== undefined && { map }) })
  }

  /** Throws unless the member may remove the entry and its type matches `isDirectory`. */
  #requireRemoved(spot: FoundSpot, by: number, isDirectory: boolean): void {
    this.tree.requireRemovable(spot, by)
    const isOne = this.tree.inode(spot.inode).type === 'directory'
    if (isOne !== isDirectory) throw posixError(isOne ? 'EISDIR' : 'ENOTDIR', spot.path)
    if (isDirectory && !this.tree.isEmpty(spot.inode)) throw posixError('ENOTEMPTY', spot.path)
    this.#retention.pins.requireNone(spot.inode, this.#atMs, spot.path)
  }

  /** Removes a directory entry, and also the inode if this was its last link. */
  #unlink(spot: FoundSpot, { atMs, groupMs }: Moment): void {
    const { directory, name, inode: number } = spot
    this.#retention.setEnd(spot, undefined)
    this.tree.detach(directory, name!, atMs)
    const inode = this.tree.inode(number)
    if (inode.type !== 'directory' && inode.linksCount > 1) {
      this.tree.setInode(number, { ...inode, linksCount: inode.linksCount - 1, changedMs: atMs })
      return
    }
    if (inode.map !== undefined) this.maps.retire(inode.map, groupMs)
    this.#retention.quota.use(-inode.sizeBytes)
    this.rows.inodes.delete(String(number))
  }

  /** Throws if a pin, a sealed volume or the quota prevents giving a new or existing file contents of this size. */
  #requireChangeable({ inode, path }: Pick<Spot, 'inode' | 'path'>, sizeBytes: number, by: number): void {
    const { pins, quota } = this.#retention
    if (inode !== undefined) pins.requireNone(inode, this.#atMs, path)
    const hadBytes = inode === undefined ? 0 : this.tree.inode(inode).sizeBytes
    if (hadBytes > 0 && this.#requireFounded().consistency === 'sealed')
      throw new RoostError('EROFS', `${path}: files in a sealed volume cannot be modified`, {
        hint: 'write it under another name, or remove it first',
      })
    quota.require(sizeBytes - hadBytes, { by, atMs: this.#atMs, path })
  }

  #held(from: string, peer: PeerId): CatalogReply {
    const store = this.#peers.find(peer)
    const hashes: string[] = []
    let [last, seenCount] = [from, 0]
    for (const { key, extent } of this.maps.extentsFrom(from)) {
      // Pages end between blocks. One more block always fits, because it is smaller than half a page.
      const isFull = hashes.length > HELD_COUNT_MAX / 2 || seenCount > SEEN_COUNT_MAX
      if (isFull && key !== last) return { type: 'held', hashes, next: `${last}!` }
      if (store !== undefined && extent.stores.includes(store)) hashes.push(extent.hash)
      last = key
      seenCount++
    }
    return { type: 'held', hashes }
  }

  #permit(
    { id, epoch }: Volume,
    { right, by }: Extract<CatalogQuery, { type: 'permit' }>,
    holder: PeerId,
  ): CatalogReply {
    const { runtime, members } = this.#keeper
    // Catalog replicas repair files on their own authority, not on behalf of a member.
    if (by !== holder || !members(id).includes(holder)) this.#requireAllowed(`fs.${right}`, by, holder)
    const untilMs = Math.floor(runtime.wallMs + CAPABILITY_MS)
    return {
      type: 'permit',
      capability: signCapability({ volume: id, right, holder, untilMs, ...(epoch && { epoch }) }, runtime),
    }
  }

  /** Answers a query about a path, which a node sends on behalf of a member. */
  #readFor(
    query: Extract<CatalogQuery, { type: 'look' | 'list' | 'names' | 'find' | 'open' | 'locks' }>,
    peer: PeerId,
  ): CatalogReply {
    this.#requireAllowed('fs.read', query.by, peer)
    // An unknown member gets a number that matches no owner.
    const by = this.#peers.find(query.by) ?? -1
    const { tree, place } = this.#seen(query.place)
    const spot = tree.findExisting(place, by, { isLink: query.type === 'look' && query.isLink })
    if (query.type === 'look') return tree === this.tree ? this.#toldWithTimes(spot) : this.#told(spot.inode, tree)
    tree.require('read', spot.inode, by, spot.path)
    if (query.type === 'find') return this.#find(tree, spot, query, by)
    if (query.type === 'locks') return this.#locksOf(tree, spot)
    if (query.type === 'names') return this.#names(tree, spot, query.after)
    return query.type === 'list' ? this.#list(tree, spot, query.after) : this.#open(tree, spot)
  }

  /** Selects the tree for reading a path: the live tree or that of a snapshot. */
  #seen(place: Place): { readonly tree: Tree; readonly place: Place } {
    return this.snapshots.lead(place) ?? { tree: this.tree, place }
  }

  #list(tree: Tree, spot: FoundSpot, after: string): CatalogReply {
    const { items, isWhole } = pageOf(tree, spot, after, (name, inode) => ({ name, entry: this.#listed(inode, tree) }))
    return { type: 'entries', entries: items, isWhole }
  }

  #names(tree: Tree, spot: FoundSpot, after: string): CatalogReply {
    const { items, isWhole } = pageOf(tree, spot, after, (name) => name)
    return { type: 'names', names: items, isWhole }
  }

  #find(
    tree: Tree,
    { inode: directory, path }: FoundSpot,
    { where, after }: { where: string; after: string },
    by: number,
  ): CatalogReply {
    if (tree.inode(directory).type !== 'directory') throw posixError('ENOTDIR', path)
    const { found, ...rest } = findBelow(
      tree,
      { directory, above: path.replace(/\/+$/, ''), where, after },
      {
        wallMs: this.#keeper.runtime.wallMs,
        ownerOf: (inode) => this.#peers.peerOf(tree.inode(inode).owner),
        isOpen: (inode) => (['read', 'enter'] as const).every((right) => tree.may(right, inode, by)),
      },
    )
    return {
      type: 'found',
      found: found.map((one) => ({ path: one.path, entry: this.#listed(one.inode, tree) })),
      ...rest,
    }
  }

  #open(tree: Tree, { inode, path }: FoundSpot): CatalogReply {
    const { type, map } = tree.inode(inode)
    if (type === 'directory') throw posixError('EISDIR', path)
    const first = this.#located(map === undefined ? [] : this.maps.block(map, 0))
    // The map of a file that was truncated to zero has no blocks, so there are none to fetch later.
    const more = map !== undefined && this.maps.isThere(map) && { map: { map, key: this.#keyTo(map) } }
    return { type: 'file', entry: this.#entry(inode, tree), ...more, ...first }
  }

  #block({ map, key, block }: Extract<CatalogQuery, { type: 'block' }>): CatalogReply {
    if (key.join() !== this.#keyTo(map).join())
      throw posixError('EACCES', `map ${map}`, 'invalid key for this file map')
    if (!this.maps.isThere(map))
      throw posixError('ESTALE', `map ${map}`, 'this version of the file has expired; open the file again')
    return { type: 'block', ...this.#located(this.maps.block(map, block)) }
  }

  /** Lists the locks on a file. Files in snapshots are immutable and have none. */
  #locksOf(tree: Tree, { inode }: FoundSpot): CatalogReply {
    const held = tree === this.tree ? [...this.#locks.held(inode, this.#atMs)] : []
    const locks = held.slice(0, LOCKS_COUNT_MAX)
    return {
      type: 'locks',
      locks: locks.map(({ holder, range: { until, ...range } }) => ({
        node: this.#peers.peerOf(holder.node),
        member: this.#peers.peerOf(holder.member),
        ...range,
        ...(until !== LOCK_END && { until }),
      })),
    }
  }

  /** Derives the key that allows reading a map's blocks. It is only handed out when the file is opened. */
  #keyTo(map: number | 'keepers'): Uint8Array {
    return this.#keeper.runtime.crypto.hash([this.#requireFounded().secret, map])
  }

  #told(number: number, tree = this.tree): CatalogReply {
    return { type: 'entry', entry: this.#entry(number, tree) }
  }

  #toldWithTimes(spot: FoundSpot): CatalogReply {
    const endMs = this.#retention.endOf(spot)
    const pins = this.#retention.pins.of(spot.inode, this.#atMs).map((pin) => this.#left(pin))
    const times = { ...(endMs !== undefined && { lifetimeMs: this.#leftMs(endMs) }), ...(pins.length > 0 && { pins }) }
    return { type: 'entry', entry: { ...this.#entry(spot.inode, this.tree), ...times } }
  }

  /**
   * Describes a pin or reservation by its owner and remaining time, since group time has no meaning outside the group.
   */
  #left({ member, untilMs }: { readonly member: number; readonly untilMs: number }) {
    return { member: this.#peers.peerOf(member), leftMs: this.#leftMs(untilMs) }
  }

  #leftMs(untilMs: number): number {
    return Math.max(0, Math.floor(untilMs - this.#atMs))
  }

  /** Describes an inode for a listing, without the fields that can be large. */
  #listed(number: number, tree: Tree): Entry {
    const {
      attributes: _attributes,
      target: _target,
      members: _members,
      defaults: _defaults,
      ...entry
    } = this.#entry(number, tree)
    return entry
  }

  #entry(number: number, tree: Tree): Entry {
    const { map: _map, parent: _parent, owner, members, defaults, ...inode } = tree.inode(number)
    return {
      ...inode,
      inode: number,
      owner: this.#peers.peerOf(owner),
      ...(members && { members: this.#named(members) }),
      ...(defaults && { defaults: { ...defaults, members: this.#named(defaults.members) } }),
    }
  }

  #named(members: MemberRights): MemberRights {
    return Object.fromEntries(
      Object.entries(members).map(([member, rights]) => [
        member === GROUP ? member : this.#peers.peerOf(Number(member)),
        rights,
      ]),
    )
  }

  #volumeAsTold({
    nextInode: _next,
    secret: _secret,
    hasSurplus: _hasSurplus,
    isUneven: _isUneven,
    isAttested: _isAttested,
    owner,
    ...volume
  }: Volume) {
    const reservations = this.#retention.quota
      .reservations(this.#atMs)
      .map((one) => ({ ...this.#left(one), bytes: one.bytes }))
    return {
      ...volume,
      owner: this.#peers.peerOf(owner),
      inodesCount: this.rows.inodes.size,
      ...(reservations.length > 0 && { reservations }),
    }
  }

  /** Verifies a writer's extents and converts their store references to the catalog's peer numbers. */
  #numbered(attested: Attested): readonly Extent[] {
    requireAttested(attested, this.#requireFounded(), this.#keeper.runtime.crypto)
    const { stores, extents } = attested
    const numbers = stores.map((store) => this.#peers.numberOf(store))
    return extents.map((extent) => ({ ...extent, stores: extent.stores.map((at) => numbers[at]!) }))
  }

  #located(extents: readonly Extent[]): Located {
    const places = new Map<number, number>()
    const placeOf = (store: number): number => {
      if (!places.has(store)) places.set(store, places.size)
      return places.get(store)!
    }
    const placed = extents.map((extent) => ({ ...extent, stores: extent.stores.map(placeOf) }))
    const stores: PeerId[] = [...places.keys()].map((store) => this.#peers.peerOf(store))
    return { stores, extents: placed }
  }

  #requireFounded(): Volume {
    if (this.volume) return this.volume
    if (this.rows.removed.size > 0) throw new RoostError('VOLUME_NOT_FOUND', 'this volume was removed')
    throw new RoostError('CONFLICT', 'this volume is still being created', { hint: 'try again in a moment' })
  }
}

function rangeOf({ from, until = LOCK_END }: { readonly from: number; readonly until?: number | undefined }) {
  return { from, until }
}

function requireQuorum({ copiesCount, quorumCount }: Pick<Volume, 'copiesCount' | 'quorumCount'>): void {
  if (quorumCount > copiesCount)
    throw new RoostError('USAGE', `write quorum ${quorumCount} exceeds the number of copies (${copiesCount})`)
}
