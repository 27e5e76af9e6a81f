import { RoostError, type ApplyContext, type PeerId } from '../../../../overlay/index.ts'
import { derivedNameOf, volumeNameOf } from '../../objects.ts'
import { PRIVATE_MODE } from '../access.ts'
import type { CatalogReply } from '../messages.ts'
import type { Volume } from '../rows.ts'
import { ROOT } from '../tree.ts'
import { recallDelegations } from './delegations.ts'
import { expireMounts } from './mount-commands.ts'
import { unlink } from './tree-commands.ts'
import { sweepMultiparts } from './multipart-commands.ts'
import { entryReply } from './replies.ts'
import type { CatalogState, CommandOf, Moment } from './state.ts'
import { filesBeingWritten } from './writers.ts'
import { majorityOf } from '../policy.ts'

/** Commands that apply to a volume as a whole. */

/** Rows removed by one garbage collection command. This blocks other commands for a few milliseconds. */
const COLLECTED_COUNT_MAX = 1_000
/** How long writes that began under a lowered write quorum are still accepted. */
const QUORUM_NOTICE_MS = 10 * 60_000

export function createVolume(
  state: CatalogState,
  { type: _type, by, atMs, word, isPrivate, ...volume }: CommandOf<'found'>,
  context: Pick<ApplyContext, 'peer' | 'atMs'>,
): CatalogReply {
  state.requireUndissolved()
  if (state.volume) throw new RoostError('CONFLICT', 'the volume already exists')
  requireQuorum(volume)
  state.authorizations.take(word, by, { name: volumeNameOf(volume.id), ...context }, state.host)
  const owner = state.peers.numberOf(by)
  state.rows.volume.set('', { ...volume, owner, usedBytes: 0, nextInode: ROOT + 1 })
  const times = { modifiedMs: atMs, changedMs: atMs }
  state.tree.setInode(ROOT, {
    type: 'directory',
    mode: isPrivate ? PRIVATE_MODE : 0o755,
    owner,
    linksCount: 2,
    sizeBytes: 0,
    ...times,
    version: 0,
    parent: ROOT,
  })
  return entryReply(state, ROOT)
}

export function collectGarbage(state: CatalogState, moment: Moment): CatalogReply {
  expireMounts(state)
  const hasEnded = state.retention.sweep(moment.groupMs, COLLECTED_COUNT_MAX, filesBeingWritten(state), (resolved) =>
    unlink(state, resolved, moment, 'expired'),
  )
  const keptMs = state.requireVolume().trashMs ?? 0
  const { trashAgeMs = -1 } = state.trash.evict({ keptMs, countMax: COLLECTED_COUNT_MAX })
  return {
    type: 'tidied',
    isAll:
      hasEnded &&
      trashAgeMs < keptMs &&
      sweepMultiparts(state) &&
      state.maps.sweep(moment.groupMs, COLLECTED_COUNT_MAX),
  }
}

/** Applies a step of a store's attempt to free space; see data/reclaimer.ts. */
export function reclaimSpace(
  state: CatalogState,
  command: CommandOf<'purge' | 'fence' | 'release-trash'>,
  serial: number,
  peer: PeerId,
): CatalogReply {
  const volume = state.requireVolume()
  if (volume.id !== command.id) throw new RoostError('CONFLICT', `volume ${command.id} is not in this catalog`)
  if (command.type === 'fence') {
    state.rows.volume.set('', { ...volume, fence: serial, fencedAtMs: state.atMs })
    return { type: 'fenced', fence: serial }
  }
  const store = state.peers.find(peer) ?? -1
  if (command.type === 'release-trash') {
    for (const id of command.ids) state.trash.release(id, store, command)
    return { type: 'done' }
  }
  state.maps.expireUploads(state.atMs)
  const { keptMs, trashKeptMs } = command
  const trash = state.trash.evict({ keptMs: trashKeptMs, countMax: COLLECTED_COUNT_MAX, store })
  const isAll = state.maps.sweep(state.atMs, COLLECTED_COUNT_MAX, keptMs) && (trash.trashAgeMs ?? -1) < trashKeptMs
  return { type: 'tidied', isAll, ...trash }
}

/** Makes the schedule's snapshot if it is due, and deletes the automatic ones that are no longer kept. */
export function makeScheduledSnapshot(
  state: CatalogState,
  { name, atMs }: CommandOf<'make-snapshot'>,
  index: number,
): CatalogReply {
  const { snapshots, changes } = state
  const { schedule, usedBytes } = state.requireVolume()
  if (!schedule || !snapshots.isDue(atMs, changes.lastId)) return { type: 'done' }
  // Mounts must first save what they have acknowledged. The snapshot stays due, so the leader tries again.
  if (state.rows.mounts.delegations.size > 0) return recallDelegations(state)
  snapshots.make(name, { index, atMs, usedBytes, changeId: changes.lastId })
  for (const old of snapshots.automatic.slice(schedule.keptCount)) snapshots.remove(old.name)
  return { type: 'done' }
}

export function setGoal(
  state: CatalogState,
  { goal, isQuorumAuto, trashMs }: CommandOf<'set-goal'>,
  by: number,
): CatalogReply {
  const volume = state.requireVolumeOwner(by)
  requireQuorum(goal)
  if (volume.goal) throw new RoostError('CONFLICT', 'the replication of this volume has already been chosen')
  state.rows.volume.set('', {
    ...volume,
    goal,
    ...(isQuorumAuto && { isQuorumAuto }),
    ...(trashMs !== undefined && { trashMs }),
  })
  return { type: 'done' }
}

/**
 * Raises the number of copies. A fixed quorum follows only with the last copy, because two stores with a quorum of 2
 * would stop taking writes when either is off. It rises through `restoreQuorum`, which spares writes in progress.
 */
export function growVolume(state: CatalogState, { copiesCount }: CommandOf<'grow'>): CatalogReply {
  const volume = state.requireVolume()
  const { goal, quorumCount, lowered } = volume
  if (!goal || copiesCount > goal.copiesCount || copiesCount <= volume.copiesCount) return { type: 'done' }
  const raisesQuorum = !volume.isQuorumAuto && copiesCount === goal.copiesCount && quorumCount < goal.quorumCount
  state.rows.volume.set('', {
    ...volume,
    copiesCount,
    ...(volume.isQuorumAuto && { quorumCount: majorityOf(copiesCount) }),
    ...(raisesQuorum && { lowered: { fromCount: goal.quorumCount, toCount: lowered?.toCount ?? quorumCount } }),
  })
  return { type: 'done' }
}

export function setPolicy(
  state: CatalogState,
  { type: _type, by: _by, atMs: _atMs, quotaBytes, isQuorumAuto: wantsAuto, ...policy }: CommandOf<'set-policy'>,
  by: number,
): CatalogReply {
  const { quotaBytes: quotaBefore, lowered, isQuorumAuto: wasAuto, ...before } = state.requireVolumeOwner(by)
  const isQuorumAuto = policy.quorumCount === undefined && (wantsAuto ?? wasAuto)
  const majority = majorityOf(policy.copiesCount ?? before.copiesCount)
  const { where, schedule, allowsOffline, ...volume } = {
    ...before,
    ...policy,
    ...(isQuorumAuto && { isQuorumAuto, quorumCount: majority }),
  }
  // Repair moves only the copies that the volume needs. Extra ones would stay on machines that no longer match.
  const isMoving = Boolean(where) && where !== before.where
  const hasSurplus =
    isMoving || volume.copiesCount < before.copiesCount || (volume.spareCount ?? 0) < (before.spareCount ?? 0)
  requireQuorum(volume)
  if (quotaBytes) state.retention.quota.requireKept(quotaBytes, { atMs: state.atMs, path: volumeNameOf(volume.id) })
  const quota = quotaBytes ?? quotaBefore
  // The owner's choice replaces the default.
  const goal =
    policy.copiesCount !== undefined
      ? { copiesCount: volume.copiesCount, quorumCount: volume.quorumCount }
      : before.goal && { ...before.goal, quorumCount: policy.quorumCount ?? before.goal.quorumCount }
  state.rows.volume.set('', {
    ...volume,
    ...(where && { where }),
    ...(quota && { quotaBytes: quota }),
    ...(goal && { goal }),
    ...(schedule?.everyMs && { schedule }),
    ...(allowsOffline && { allowsOffline }),
    ...(hasSurplus && { hasSurplus }),
    ...(lowered && !isQuorumAuto && policy.quorumCount === undefined && { lowered }),
  })
  return { type: 'done' }
}

/** Undoes a recovery's lowering of the write quorum. The first command tells writers, and a later one enforces it. */
export function restoreQuorum(state: CatalogState): CatalogReply {
  const { lowered, ...volume } = state.requireVolume()
  if (!lowered) return { type: 'done' }
  const { fromCount, raisedAtMs = state.atMs } = lowered
  state.rows.volume.set('', {
    ...volume,
    quorumCount: Math.min(fromCount, volume.copiesCount),
    ...(state.atMs - raisedAtMs < QUORUM_NOTICE_MS && { lowered: { ...lowered, raisedAtMs } }),
  })
  return { type: 'done' }
}

export function requireRemovableVolume(
  state: CatalogState,
  { id, ifEmpty }: CommandOf<'remove-volume' | 'trash-volume'>,
  by: number,
): Volume {
  const volume = state.requireVolumeOwner(by)
  if (volume.id !== id)
    throw new RoostError('CONFLICT', `volume ${id} has been replaced by another volume with the same name`)
  if (ifEmpty && (!state.tree.isEmpty(ROOT) || state.rows.snapshots.size > 0))
    throw new RoostError('ENOTEMPTY', `volume ${volumeNameOf(id)} still has files, directories or snapshots`)
  return volume
}

export function removeVolume(state: CatalogState, command: CommandOf<'remove-volume'>, by: number): CatalogReply {
  requireRemovableVolume(state, command, by)
  state.rows.clear()
  state.forget()
  state.rows.removed.set(command.id, command.atMs)
  return { type: 'done' }
}

export function dissolveCatalog(state: CatalogState, { atMs, removedCount }: CommandOf<'dissolve'>): CatalogReply {
  if (state.volume || state.rows.trashed.size > 0 || state.rows.removed.size !== removedCount)
    throw new RoostError('CONFLICT', 'the catalog is in use')
  state.rows.dissolved.set('', atMs)
  return { type: 'done' }
}

export function setGroup(state: CatalogState, { name, given, gone }: CommandOf<'set-group'>, by: number): CatalogReply {
  state.requireVolumeOwner(by)
  state.groups.change(name, {
    given: given.map((member) => state.peers.numberOf(member)),
    gone: gone.flatMap((member) => state.peers.find(member) ?? []),
  })
  return { type: 'done' }
}

export function authorizeNode(
  state: CatalogState,
  { by, word, isDerived }: CommandOf<'vouch'>,
  context: Pick<ApplyContext, 'peer' | 'atMs'>,
): CatalogReply {
  const ids = [...(state.volume ? [state.volume.id] : []), ...state.rows.trashed.keys()]
  const names = ids.map(isDerived ? derivedNameOf : volumeNameOf)
  const name = names.includes(word.volume) ? word.volume : names[0]!
  state.authorizations.take(word, by, { name, ...context }, state.host)
  return { type: 'done' }
}

function requireQuorum({ copiesCount, quorumCount }: Pick<Volume, 'copiesCount' | 'quorumCount'>): void {
  if (quorumCount > copiesCount)
    throw new RoostError('USAGE', `write quorum ${quorumCount} exceeds the number of copies (${copiesCount})`)
}
