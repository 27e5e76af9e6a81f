import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StateFile } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { findProcesses, SandboxReplica, traceOf, type UnitDirectory } from '../../execution/index.ts'
import {
  countText,
  isFinal,
  unitIdOf,
  type JobId,
  type JobView,
  type SavedChanges,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import type { FolderStore } from '../../data/store/index.ts'
import { captureChanges, OpenFiles, type Capture, type Kill } from '../../execution/resume/index.ts'
import { ChunkWriter } from './chunk-writer.ts'
import { savedName } from './saved-stores.ts'

/** How many of the files that cannot be saved are named on a unit's stderr. */
const NAMED_COUNT_MAX = 20
/** A file that changed this long before a kill may be half written. */
const LAST_WRITES_MS = 5_000
/** The same for a power cut, which also loses what Linux has not written to disk yet. */
const WRITEBACK_MS = 35_000
/** How long a killed unit's snapshot stays on a node that cannot see whether the job still needs it. */
const KILLED_KEEP_MS = 86_400_000

/** A unit's latest snapshot, which the next one builds on. It is stored in the unit's directory. */
interface Latest extends Omit<Capture, 'entries'> {
  readonly snapshot: string
  /** Whether the unit had been killed, and none of its files was in doubt. */
  readonly isSandboxSound?: boolean
}

export interface LocalUnit {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
}

/**
 * Stores what a local unit has written as a snapshot. If some files may be half written, returns the previous snapshot
 * with a note. Throws instead if that would go unnoticed for long, or be combined with newer files of other units.
 */
export async function takeSnapshot(store: FolderStore, unit: LocalUnit, bytesMax: number): Promise<SavedChanges> {
  const { order, directory } = unit
  const writer = new ChunkWriter(store)
  const kill = killOf(directory)
  const earlier = await readEarlier(store, directory)
  const { entries, atMs, unsettled, isStale, skipped } = await captureChanges(directory, {
    earlier,
    openFiles: hasEnded(directory) ? undefined : new OpenFiles(directory.work, () => findProcesses(traceOf(directory))),
    kill,
    only: order.tasks && order.index > 0 ? await new SandboxReplica(directory).listUncollected() : undefined,
    bytesMax,
    write: (chunk, sha256) => writer.add(chunk, sha256),
  })
  const snapshot = await writer.finish(entries)
  recordLatest(store, unit, { snapshot, atMs, unsettled, isSandboxSound: kill !== undefined && unsettled.length === 0 })
  const note = noteOf(skipped.length, unsettled.length, isStale)
  const reverted = kill
    ? unsettled.map((name) => `${name} (it may be half written, so all files are from the previous copy)`)
    : []
  for (const text of hasEnded(directory) ? [...reverted, ...skipped].slice(0, NAMED_COUNT_MAX) : [])
    await appendFile(directory.stream('stderr'), `roost: not saved for the next attempt: ${text}\n`)
  const isStuck = !hasEnded(directory) && (earlier?.unsettled.length ?? 0) > 0
  if (isStale && (isStuck || order.count > 1)) throw new RoostError('UNIT_FAILED', noteOf(0, unsettled.length, false))
  const { bytes } = await store.manifest(savedName(snapshot))
  return { snapshot, bytes, ...(note && { note }) }
}

/** Makes a snapshot the one that a unit's next builds on, and pins it for as long. */
export function recordLatest(store: FolderStore, { order, directory }: LocalUnit, latest: Latest): void {
  store.touch(savedName(latest.snapshot), [order.attempt, order.index, latest.snapshot].join('-'))
  latestFile(directory).writeSync(latest)
}

/**
 * Returns whether a pin of `recordLatest` names a snapshot that a unit's next one needs. A killed unit needs it in place
 * of half-written files. `job` is undefined if this node does not have the job's log.
 */
export function isLatest(
  jobId: JobId,
  pin: string,
  job: JobView | undefined,
  find: (unitId: UnitId) => LocalUnit | undefined,
): boolean {
  const [attempt, index, snapshot] = pin.split('-')
  const directory = find(unitIdOf(jobId, Number(attempt), Number(index)))?.directory
  const latest = directory && latestFile(directory).read()
  if (!directory || !latest || latest.snapshot !== snapshot) return false
  if (!hasEnded(directory)) return true
  if (!killOf(directory) || latest.isSandboxSound) return false
  if (job) return !isFinal(job.state) && (job.unsaved ?? job).attempt <= Number(attempt)
  return Date.now() - (directory.endedAtMs ?? 0) < KILLED_KEEP_MS
}

/** Describes the end of a unit that may have been interrupted while it wrote a file. */
function killOf(directory: UnitDirectory): Kill | undefined {
  const exit = directory.readExit() ?? directory.readVerdict()
  if (!exit || exit.kind === 'exited') return undefined
  if (exit.kind === 'vanished') return { withinMs: WRITEBACK_MS }
  if (exit.kind === 'timeout' || (exit.kind === 'signalled' && exit.signal === 'TERM'))
    return { withinMs: LAST_WRITES_MS, mayHaveSaved: true }
  const wasFrozen = exit.kind === 'unleased' || directory.isFrozen
  return { withinMs: LAST_WRITES_MS, atMs: wasFrozen ? undefined : directory.endedAtMs }
}

async function readEarlier(store: FolderStore, directory: UnitDirectory): Promise<Capture | undefined> {
  const latest = latestFile(directory).read()
  if (!latest || !(await isStored(store, latest.snapshot))) return undefined
  return { ...latest, entries: (await store.manifest(savedName(latest.snapshot))).entries }
}

async function isStored(store: FolderStore, snapshot: string): Promise<boolean> {
  return (await store.missing(savedName(snapshot))).chunks.length === 0
}

function latestFile({ path }: UnitDirectory): StateFile<Latest> {
  return new StateFile({
    path: join(path, 'latest-snapshot'),
    version: 1,
    parse: (value) => value as Latest,
    onDamage: { type: 'discard' },
  })
}

export function hasEnded(directory: UnitDirectory): boolean {
  return (directory.readExit() ?? directory.readVerdict()) !== undefined
}

/** Counts the files that a snapshot lacks. Their names are private, and any member can read a job's events. */
function noteOf(skippedCount: number, unsettledCount: number, isStale: boolean): string {
  const parts = [
    skippedCount > 0 && `${countText(skippedCount, 'file')} could not be saved`,
    unsettledCount > 0 && `${countText(unsettledCount, 'file was', 'files were')} still being written`,
  ]
  return parts.filter(Boolean).join(', and ') + (isStale ? ', so no file is newer than the previous copy' : '')
}
