import { rmSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { decode, encode } from 'cborg'
import { StateFile } from '../../../lib/common/disk/index.ts'
import { RoostError, type KeyedVolumeGrant } from '../../../overlay/index.ts'
import { OUTPUT_STREAMS, type OutputStream, type UnitOrder } from '../../protocol/index.ts'
import { isBelow, type SharedMount } from '../isolation/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { findProgram, signalPrefix } from '../system/index.ts'

/** A unit's mounts. It is stored in the unit's directory before the first is made, so a later daemon can release them. */
export interface MountRecord {
  /** The private directory that holds the mount points, which are named after their indexes in `binds`. */
  readonly root: string
  /** Where each mount's files are, the unit's path for them, and their `VOLUME:/PATH`. */
  readonly binds: readonly (SharedMount & { readonly name: string })[]
  /** For a unit that is not isolated: the command prefix that adds the mounts to its view of the host. */
  readonly hostView: readonly string[]
  /** The grants with which the volumes were mounted. */
  readonly grants: readonly KeyedVolumeGrant[]
  /** Set once all are unmounted: a description of each mount that may have lost a write. */
  readonly losses?: readonly string[]
}

export function readMountRecord(directory: UnitDirectory): MountRecord | undefined {
  return recordFile(directory).read()
}

export function writeMountRecord(directory: UnitDirectory, record: MountRecord): void {
  recordFile(directory).writeSync(record)
}

/** Removes the grants of encrypted volumes from the record of a unit that has ended, and its copies of logs. */
export function removeMountKeys(directory: UnitDirectory): void {
  const record = readMountRecord(directory)
  for (const stream of OUTPUT_STREAMS) rmSync(logCopyOf(directory, stream), { force: true })
  if (record) writeMountRecord(directory, { ...record, grants: record.grants.filter(({ key }) => key === undefined) })
}

/** Returns where an ended unit keeps a log that it wrote to one of its mounts. */
export function logCopyOf({ path }: UnitDirectory, stream: OutputStream): string {
  return join(path, `mounted-${stream}`)
}

function recordFile({ path }: UnitDirectory): StateFile<MountRecord> {
  return new StateFile({
    path: join(path, 'mounts'),
    parse: (value) => value as MountRecord,
    // A power failure can leave the file empty, but it also ends the mounts.
    onDamage: { type: 'discard' },
    encode,
    decode: (bytes) => decode(new Uint8Array(bytes)),
    sync: false,
  })
}

/**
 * Returns the prefix that runs a command of a unit that is not isolated with its mounts, in a directory of that view.
 * `watch` is a prefix that runs inside the view, with signals still ignored.
 */
export function hostViewOf(directory: UnitDirectory, cwd: string, watch: readonly string[] = []): string[] {
  const record = readMountRecord(directory)
  if (!record) throw new RoostError('UNIT_FAILED', "the record of the unit's mounts is missing")
  const env = findProgram('env') ?? 'env'
  // bubblewrap stays as the command's parent, and must survive a terminal's signals.
  return [
    ...signalPrefix(env, 'ignore-terminal'),
    ...record.hostView,
    '--chdir',
    cwd,
    '--',
    ...watch,
    ...signalPrefix(env, 'restore-all'),
  ]
}

/** Returns where a unit's absolute path is in a volume, if it is in one of the unit's mounts. */
export function volumeFileOf(
  { mounts = [] }: UnitOrder,
  { work }: UnitDirectory,
  file: string,
): { readonly volume: string; readonly path: string } | undefined {
  const mount = mounts.find(({ directory }) => isBelow(file, resolve(work, directory)))
  return mount && { volume: mount.volume, path: join(mount.path, relative(resolve(work, mount.directory), file)) }
}
