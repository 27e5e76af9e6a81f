import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StateFile } from '../../../../lib/common/disk/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { findProcesses, SandboxReplica, traceOf, type UnitDirectory } from '../../../execution/index.ts'
import {
  countText,
  unitIdOf,
  type JobId,
  type SavedChanges,
  type UnitId,
  type UnitOrder,
} from '../../../protocol/index.ts'
import { encodeManifest } from '../../folders/index.ts'
import type { FolderStore } from '../../store/index.ts'
import { captureChanges, OpenFiles, type Capture } from '../worker/index.ts'
import { savedName } from './saved-stores.ts'

/** How many of the files that cannot be saved are named on a unit's stderr. */
const NAMED_COUNT_MAX = 20
/** The snapshot that chunks are written for while its hash is not known yet. */
const UNNAMED = savedName('0'.repeat(64))

/** A unit's latest snapshot, which the next one builds on. It is stored in the unit's directory. */
interface Latest extends Omit<Capture, 'entries'> {
  readonly snapshot: string
}

export interface LocalUnit {
  readonly order: UnitOrder
  readonly directory: UnitDirectory
}

/** Stores what a local unit has written as a snapshot. */
export async function takeSnapshot(store: FolderStore, unit: LocalUnit, bytesMax: number): Promise<SavedChanges> {
  const { order, directory } = unit
  const write = (chunk: Uint8Array): Promise<void> => store.write(UNNAMED, [chunk])
  const { entries, atMs, unsettled, skipped } = await captureChanges(directory, {
    earlier: await readEarlier(store, directory),
    openFiles: hasEnded(directory) ? undefined : new OpenFiles(directory.work, () => findProcesses(traceOf(directory))),
    only: order.tasks && order.index > 0 ? await new SandboxReplica(directory).listUncollected() : undefined,
    bytesMax,
    write,
  })
  const { sha256: snapshot, chunks } = encodeManifest(entries)
  for (const chunk of chunks.values()) await write(chunk)
  if (!(await isStored(store, snapshot)))
    throw new RoostError('DISK_FULL', 'the disk has no room for a copy of the files')
  recordLatest(store, unit, { snapshot, atMs, unsettled })
  const note = noteOf(skipped.length, unsettled.length)
  for (const text of hasEnded(directory) ? skipped.slice(0, NAMED_COUNT_MAX) : [])
    await appendFile(directory.stream('stderr'), `roost: not saved for the next attempt: ${text}\n`)
  const { bytes } = await store.manifest(savedName(snapshot))
  return { snapshot, bytes, ...(note && { note }) }
}

/** Makes a snapshot the one that a unit's next builds on, and pins it for as long. */
export function recordLatest(store: FolderStore, { order, directory }: LocalUnit, latest: Latest): void {
  store.touch(savedName(latest.snapshot), [order.attempt, order.index, latest.snapshot].join('-'))
  latestFile(directory).writeSync(latest)
}

/** Returns whether a pin of `recordLatest` names the latest snapshot of a unit that has not ended. */
export function isLatest(jobId: JobId, pin: string, find: (unitId: UnitId) => LocalUnit | undefined): boolean {
  const [attempt, index, snapshot] = pin.split('-')
  const directory = find(unitIdOf(jobId, Number(attempt), Number(index)))?.directory
  return directory !== undefined && !hasEnded(directory) && latestFile(directory).read()?.snapshot === snapshot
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
    sync: false,
  })
}

function hasEnded(directory: UnitDirectory): boolean {
  return (directory.readExit() ?? directory.readVerdict()) !== undefined
}

/** Counts the files that a snapshot lacks. Their names are private, and any member can read a job's events. */
function noteOf(skippedCount: number, unsettledCount: number): string {
  const parts = [
    skippedCount > 0 && `${countText(skippedCount, 'file')} could not be saved`,
    unsettledCount > 0 && `${countText(unsettledCount, 'file was', 'files were')} still being written`,
  ]
  return parts.filter(Boolean).join(', and ')
}
