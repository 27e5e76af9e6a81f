import { mkdir, readdir, readlink, realpath, stat } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isBelow, type SharedMount } from '../isolation/index.ts'
import { findProgram } from '../system/index.ts'

/** The most entries of a directory that is rebuilt. bubblewrap takes 9,000 arguments, and each entry needs three. */
const ENTRIES_COUNT_MAX = 2_500

/**
 * Returns the start of a bwrap(1) command that shows the whole host, plus these mounts. A missing mount point is created
 * if the unit could have created it itself. Otherwise, and always in `/`, its nearest existing parent is rebuilt in
 * the view, entry by entry.
 *
 * A path may lead into a volume that the daemon's user has mounted, so every access here must be asynchronous.
 */
export async function hostViewPrefix(binds: readonly SharedMount[]): Promise<string[]> {
  const places = await Promise.all(binds.map(async (bind) => ({ ...bind, ...(await placeOf(bind.path)) })))
  const parents = [...new Set(places.flatMap(({ parent }) => parent ?? []))].toSorted()
  const words = [findProgram('bwrap') ?? 'bwrap', ...(parents.includes('/') ? [] : ['--dev-bind', '/', '/'])]
  for (const parent of parents)
    words.push(
      ...(await rebuild(
        parent,
        places.flatMap((place) => (place.parent === parent ? [place.path] : [])),
      )),
    )
  return [
    ...words,
    ...places.flatMap(({ source, path, isWritable }) => [isWritable ? '--bind' : '--ro-bind', source, path]),
    // A file that was created in a rebuilt directory would vanish with the unit.
    ...parents.flatMap((parent) => ['--remount-ro', parent]),
  ]
}

/** Returns a mount point's path without links, and the directory that must be rebuilt to hold it, if any. */
async function placeOf(wanted: string): Promise<{ readonly path: string; readonly parent?: string }> {
  let existing = wanted
  while (!(await stat(existing).catch(() => undefined))?.isDirectory()) existing = dirname(existing)
  const parent = await realpath(existing)
  const path = join(parent, relative(existing, wanted))
  if (existing === wanted) return { path }
  if (parent === '/') return { path, parent }
  return mkdir(path, { recursive: true }).then(
    () => ({ path }),
    () => ({ path, parent }),
  )
}

/** Returns the arguments that replace a directory with one that has the same entries, except those in the way. */
async function rebuild(directory: string, mountPoints: readonly string[]): Promise<string[]> {
  // The unit could not list it either.
  const entries = await readdir(directory, { withFileTypes: true }).catch(() => [])
  if (entries.length > ENTRIES_COUNT_MAX)
    throw new RoostError(
      'UNIT_FAILED',
      `cannot mount in ${directory}, which has over ${ENTRIES_COUNT_MAX} entries; create ${mountPoints.join(', ')} on this node`,
    )
  const words = directory === '/' ? [] : ['--tmpfs', directory]
  for (const entry of entries) {
    const path = join(directory, entry.name)
    if (mountPoints.some((point) => isBelow(point, path))) continue
    if (entry.isSymbolicLink()) words.push('--symlink', await readlink(path), path)
    // Another user's FUSE mount, for example, cannot be bound.
    else if (await stat(path).catch(() => undefined)) words.push('--dev-bind-try', path, path)
  }
  return words
}
