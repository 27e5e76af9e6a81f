import { hash } from 'node:crypto'
import { lstatSync, lutimesSync, symlinkSync } from 'node:fs'
import { unlink } from 'node:fs/promises'
import type { UnitDirectory } from './unit-directory.ts'

/**
 * Gives a unit's temporary directory a short path while it runs. Programs such as Python's multiprocessing put Unix
 * sockets there, whose paths have at most 107 bytes, and the directory's own path takes about 90. The link leads to the
 * directory's parent, so that `du` and `find` follow it.
 */
export function linkShortTmp(directory: UnitDirectory): void {
  try {
    symlinkSync(directory.path, linkOf(directory))
  } catch {
    // The unit gets the long path.
  }
}

/** Keeps the link from cleaners of `/tmp`, which remove entries that have not been used for some days. */
export function touchShortTmp(directory: UnitDirectory): void {
  try {
    lutimesSync(linkOf(directory), new Date(), new Date())
  } catch {
    // The unit has no link.
  }
}

/** Removes the link. That frees a block, which can wait for a disk that is mounted with `discard`. */
export async function unlinkShortTmp(directory: UnitDirectory): Promise<void> {
  try {
    await unlink(linkOf(directory))
  } catch {
    // The unit had no link.
  }
}

/** Returns the `TMPDIR` of a unit that is not isolated. */
export function shortTmpOf(directory: UnitDirectory): string {
  const link = linkOf(directory)
  return lstatSync(link, { throwIfNoEntry: false })?.uid === process.getuid?.() ? `${link}/tmp` : directory.tmp
}

/** Returns a unit's path in a form that stays valid after the unit has ended. */
export function withoutShortTmp(directory: UnitDirectory, path: string): string {
  const link = linkOf(directory)
  return path.startsWith(`${link}/`) ? directory.path + path.slice(link.length) : path
}

/** A unit's directory has a random name, so other users cannot predict this one. */
function linkOf({ path }: UnitDirectory): string {
  return `/tmp/roost-${hash('sha256', path).slice(0, 12)}`
}
