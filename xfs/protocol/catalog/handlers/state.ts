import {
  GENERATION_STRIDE,
  RoostError,
  type Audit,
  type PeerId,
  type Policy,
  type Runtime,
  type GrantRenewer,
} from '../../../../overlay/index.ts'
import { volumeNameOf, type VolumeId } from '../../objects.ts'
import { ChangedMaps } from '../changed-maps.ts'
import { FileMaps } from '../file-maps.ts'
import type { Health, IsCopyLost } from '../health.ts'
import { AccessRules } from '../access-rules.ts'
import { ChangeLog, Trash } from '../history/index.ts'
import { VolumeGrants } from '../volume-grants.ts'
import { Locks } from '../locks.ts'
import { MemberGroups } from '../member-groups.ts'
import type { CatalogCommand, Place } from '../messages.ts'
import { Peers } from '../peers.ts'
import { posixError } from '../posix.ts'
import { RebuildRecords } from '../rebuild-records.ts'
import { Retention } from '../retention.ts'
import { Rows, type Volume } from '../rows.ts'
import { leadsToSnapshots, Snapshots } from '../snapshots.ts'
import { policyRequest, type PolicyResource } from '../vo-policy.ts'
import { NodeAuthorizations } from '../node-authorizations.ts'
import { ROOT, Tree } from '../tree.ts'
import { currentOwner } from '../heirs.ts'

/**
 * The inode numbers that each recovery skips. Mounts may still hold those of files that were lost with the old log, and
 * would write to any new file that got one.
 */
const SKIPPED_INODES_COUNT = 2 ** 26

/**
 * The node that hosts a catalog replica. It helps to answer queries on the leader, but never affects the replicated
 * state.
 */
export interface CatalogHost {
  readonly runtime: Pick<Runtime, 'self' | 'nowMs' | 'wallMs' | 'crypto'>
  /** The fingerprint of the grid's authority. */
  readonly vo: string
  /** Marks a node's own branch of a catalog, which cannot exclude other nodes from anything. */
  readonly isBranch?: boolean
  readonly audit?: Pick<Audit, 'record'> | undefined
  readonly policy: Pick<Policy, 'authorize'>
  /** Throws unless a key may sign for a member. */
  readonly requireSession?:
    | ((member: PeerId, key: PeerId, stored?: { readonly action: string; readonly atMs: number }) => void)
    | undefined
  readonly verifyRenewal?: GrantRenewer['verify']
  readonly handovers?: (() => ReadonlyMap<PeerId, { readonly heir: PeerId }>) | undefined
  /** Brings the objects of a command to an automatic write quorum if it can; see data/auto-quorum.ts. */
  completeQuorum?(command: CatalogCommand, id: string, authorize: () => void): CatalogCommand | 'busy' | undefined
  /** Returns the nodes that replicate the volume's catalog. */
  members(volume: VolumeId): readonly PeerId[]
  /** Returns those of them that have no vote. */
  standbys?(): readonly PeerId[]
  /** Returns the result of this node's latest repair round. */
  health(volume: VolumeId): Health | undefined
  /** Records a store's report that it has lost an object. */
  damaged(volume: VolumeId, copy: { readonly store: PeerId; readonly hash: string }): void
  /** Returns the test for lost copies, or undefined if the volume has none. */
  losses?(volume: VolumeId): IsCopyLost | undefined
  /** Starts the next repair round early. */
  requestRepair(): void
}

/** The time of a command, by the sender's wall clock (`atMs`) and by the group's clock (`groupMs`). */
export interface Moment {
  readonly atMs: number
  readonly groupMs: number
}

export type CommandOf<Type extends CatalogCommand['type']> = Extract<CatalogCommand, { readonly type: Type }>

/** The tables of one catalog, the views on them, and the checks that commands and queries share. */
export class CatalogState {
  readonly rows: Rows
  readonly tree: Tree
  readonly maps: FileMaps
  readonly snapshots: Snapshots
  readonly retention: Retention
  readonly changedMaps: ChangedMaps
  readonly changes: ChangeLog
  readonly trash: Trash = new Trash(this)
  readonly access: AccessRules = new AccessRules(this)
  readonly locks: Locks
  readonly groups: MemberGroups
  readonly peers: Peers
  readonly authorizations: NodeAuthorizations
  readonly grants: VolumeGrants
  readonly rebuilds: RebuildRecords
  readonly host: CatalogHost
  /** The group time of the command being applied. During a query, the time of the last command. */
  atMs = 0
  /** The number of the member whose command is being applied. */
  by: number | undefined
  /** Set during a stale read, which can neither record an authorisation nor recall a delegation. */
  staleRead: { readonly isAuthorized: boolean } | undefined

  constructor(host: CatalogHost, rows: Rows = new Rows(), tree: Tree = new Tree(rows)) {
    this.host = host
    this.rows = rows
    this.tree = tree
    this.maps = new FileMaps(rows)
    this.snapshots = new Snapshots(rows)
    this.retention = new Retention(rows, tree, this.maps)
    this.changedMaps = new ChangedMaps(rows, this.maps)
    this.changes = new ChangeLog(rows, tree)
    this.locks = new Locks(rows.locks)
    this.groups = new MemberGroups(rows.groups)
    this.peers = new Peers(rows.peers)
    this.authorizations = new NodeAuthorizations(rows.authorizations)
    this.grants = new VolumeGrants(rows)
    this.rebuilds = new RebuildRecords(rows.authorizations)
  }

  /** Discards what was derived from the rows, because they have been replaced. */
  forget(): void {
    for (const view of [this.peers, this.maps, this.tree, this.trash]) view.forget()
  }

  get volume(): Volume | undefined {
    return this.rows.volume.get('')
  }

  requireUndissolved(): void {
    if (this.rows.dissolved.size > 0) throw new RoostError('GROUP_DISSOLVED', 'this catalog has been dissolved')
  }

  requireVolume(): Volume {
    if (this.volume) return this.volume
    this.requireUndissolved()
    const [id] = this.rows.trashed.keys()
    if (id !== undefined)
      throw new RoostError('VOLUME_NOT_FOUND', 'this volume was removed', {
        hint: `its owner can bring it back with \`roost fs restore-volume ${volumeNameOf(id)}\``,
      })
    if (this.rows.removed.size > 0) throw new RoostError('VOLUME_NOT_FOUND', 'this volume was removed')
    throw new RoostError('CONFLICT', 'this volume is still being created', { hint: 'try again in a moment' })
  }

  /** Returns a number for a new map, version or snapshot. A command can take several, so they run ahead of the log. */
  nextSerial(index: number): number {
    const volume = this.requireVolume()
    const serial = Math.max(index, (volume.serial ?? 0) + 1)
    const generationsCount =
      Math.floor(serial / GENERATION_STRIDE) - Math.floor((volume.serial ?? 0) / GENERATION_STRIDE)
    const nextInode = volume.nextInode + generationsCount * SKIPPED_INODES_COUNT
    this.rows.volume.set('', { ...volume, serial, nextInode })
    return serial
  }

  /** The size that counts against the owner's quota: files, versions that only snapshots keep, and allowances. */
  get chargedBytes(): number {
    return (this.volume?.usedBytes ?? 0) + this.maps.keptBytes + this.rows.mounts.allowancesBytes
  }

  requireVolumeOwner(by: number): Volume {
    const volume = this.requireVolume()
    if (this.tree.ownsVolume(by)) return volume
    throw posixError('EPERM', volumeNameOf(volume.id), 'only the owner of the volume can do this')
  }

  /** Throws unless the node may act for the member and the grid's policy allows the action. */
  requireAllowed(action: 'fs.read' | 'fs.write', by: PeerId, peer: PeerId): void {
    if (!this.staleRead?.isAuthorized) this.authorizations.require(peer, by, this.atMs)
    this.host.policy.authorize(policyRequest(by, action, this.policyResource()))
  }

  /** Returns the id of a recorded owner or, after a handover, of their heir. */
  ownerId(owner: number): PeerId {
    return this.peers.peerOf(currentOwner(this.requireVolume(), owner))
  }

  policyResource(): PolicyResource {
    const volume = this.requireVolume()
    return { ...volume, owner: this.ownerId(volume.owner) }
  }

  /** Selects the tree for a member's query. `/.snap` is in the live root, so the member must be allowed to enter that. */
  enterTree(place: Place, by: number): { readonly tree: Tree; readonly place: Place } {
    if (leadsToSnapshots(place)) this.tree.require('enter', ROOT, by, place.path)
    return this.selectTree(place)
  }

  /** Selects the live tree or that of a snapshot. */
  selectTree(place: Place): { readonly tree: Tree; readonly place: Place } {
    return this.snapshots.resolve(place, this.tree) ?? { tree: this.tree, place }
  }

  /** Derives the key that allows reading a map's blocks. It is only handed out when the file is opened. */
  deriveKey(map: number | 'keepers'): Uint8Array {
    return this.host.runtime.crypto.hash([this.requireVolume().secret, map])
  }
}
