import { basename, dirname, join } from 'node:path'
import { HOME_ROOT, isSafeName, isWithin, SCRATCH_ROOTS, TMP_ROOT } from '../../data/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { isCredential } from '../../data/folders/scan/index.ts'
import { EntryList, type ResultEntries, type ResultEntry } from '../../data/results/index.ts'
import { isLauncher, type UnitOrder } from '../../protocol/index.ts'
import { HOME_NAME, type UnitDirectory } from '../unit-directory.ts'
import { withValidName } from './changes.ts'
import { isCache, walk, type Found, type Visit } from './sandbox-walk.ts'
import type { Selector } from './selector.ts'

/**
 * Lists a unit's scratch files (data/disk/scratch-names.ts). They are all in its `tmp`, which has the home directory in
 * `HOME_NAME`. It starts without any, so there is no baseline. Directories are not listed, because many are mount points.
 */

/** Programs rebuild these paths in a home directory, and they can be gigabytes. */
export const HOME_CACHES =
  /^\.(cache|nv|triton|npm|vscode-server|cursor-server|(conda|mamba)\/pkgs)(\/|$)|(^|\/)__pycache__(\/|$)/
/** These paths in a home directory must not be copied to other members' machines. */
export const HOME_CREDENTIALS =
  /^\.(ssh|gnupg|aws|azure|kube|docker|kaggle|netrc|pgpass|pypirc|git-credentials|config\/(gh|gcloud|rclone|roost))(\/|$)/
/** What compilers, package managers and runtimes keep in a temporary directory. */
const TMP_CACHES =
  /^((torchinductor|hsperfdata)_|(pip|pymp|matplotlib|v8-compile-cache|openmpi-sessions|tmux|ssh)-|(ompi|prte)\.|go-build|node-compile-cache$)[^/]*$/
/** The empty profiles that tasks/supervisor.ts creates. */
const PROFILES = /^\/~\/\.(bashrc|(bash_)?profile)$/
/** Starts the names of roost's own files in `tmp`, such as the Kerberos ticket. */
const OWN_PREFIX = `${TMP_ROOT}/.roost-`
/** The code cache and the state of a `roost` command in the job. */
const CLIENT_FILES = /^\/tmp\/roost-(code-\d+|\w+\.\d+\.\d+)$/
/** The files that the launcher of a batch script may write to `$TMPDIR`. */
const HOST_FILES = ['pe_hostfile', 'machines', 'nodes']

type Names = Pick<Selector, 'names'>

/** Lists the files, links and caches, up to `countMax`, that `selector` selects. The caches that it names are expanded. */
export async function listScratch(
  order: UnitOrder,
  directory: UnitDirectory,
  countMax: number,
  selector?: Selector,
): Promise<ResultEntries> {
  const [entries, slice] = [new EntryList(), new TimeSlice()]
  for (const entry of walkScratch(order, directory, { selector })) {
    if (slice.isOver) await slice.next()
    if (entry.type === 'directory' || (selector && !selector.match(entry))) continue
    if (entries.length >= countMax) {
      const reason = `HOME and /tmp have more than ${countMax} files; fetch one directory at a time`
      return entries.pushAll(
        SCRATCH_ROOTS.map((name): ResultEntry => ({ type: 'skipped', name, reason, isError: true })),
      )
    }
    entries.push(entry)
  }
  return entries
}

/** Yields the scratch files, and the directories on the way. It leaves out the names for which `isIgnored` is true. */
export function* walkScratch(
  order: UnitOrder,
  { tmp }: Pick<UnitDirectory, 'tmp'>,
  {
    selector,
    isIgnored,
  }: { readonly selector?: Names | undefined; readonly isIgnored?: (name: string) => boolean } = {},
): Generator<ResultEntry, void, void> {
  const prunes = (path: string): boolean => {
    const name = scratchNameOf(path)
    return isIgnored?.(name) || isOwn(order, name, selector) || (isFetchedByName(order, name) && !selector?.names(name))
  }
  for (const visit of walk(tmp, { start: '', prunes })) {
    const name = scratchNameOf(visit.name)
    const entry = isIgnored?.(name) || isOwn(order, name, selector) ? undefined : entryOf(tmp, visit, name, selector)
    if (entry) yield withValidName(entry)
  }
}

/** Returns the scratch files and links among entries of `tmp` whose directories precede them. Caches are left out. */
export function scratchAmong(order: UnitOrder, tmp: string, found: readonly Found[]): ResultEntry[] {
  const pruned: string[] = []
  return found.flatMap((one) => {
    const name = scratchNameOf(one.name)
    if (pruned.some((directory) => isWithin(name, directory))) return []
    if (isOwn(order, name) || isFetchedByName(order, name)) {
      pruned.push(name)
      return []
    }
    const entry = entryOf(tmp, one, name)
    return entry?.type === 'file' || entry?.type === 'link' ? withValidName(entry) : []
  })
}

/** Returns the path in `tmp` of a scratch file, or undefined if the name is invalid or is that of one of roost's files. */
export function scratchPathOf(name: string): string | undefined {
  if (!isSafeName(name.slice(1)) || name.startsWith(OWN_PREFIX)) return undefined
  if (isWithin(name, HOME_ROOT)) return HOME_NAME + name.slice(HOME_ROOT.length)
  return name.startsWith(`${TMP_ROOT}/`) ? name.slice(TMP_ROOT.length + 1) : undefined
}

function scratchNameOf(path: string): string {
  if (path === '.') return TMP_ROOT
  return isWithin(path, HOME_NAME) ? HOME_ROOT + path.slice(HOME_NAME.length) : `${TMP_ROOT}/${path}`
}

function entryOf(tmp: string, visit: Visit, name: string, selector?: Names): ResultEntry | undefined {
  if ('problem' in visit) return { type: 'skipped', name, reason: visit.problem, isError: true }
  const { stats, target, isPruned } = visit
  const mode = stats.mode & 0o777
  // `~/.cache` is a link to the member's cache.
  if (target !== undefined) return isPruned ? undefined : { type: 'link', name, target }
  if (stats.isDirectory()) return isPruned ? { type: 'cache', name } : { type: 'directory', name, mode }
  if (!stats.isFile() || (stats.size === 0 && PROFILES.test(name))) return undefined
  if (isPruned || (!selector?.names(name) && mayBeCredential(join(tmp, visit.name)))) return { type: 'cache', name }
  return { type: 'file', name, bytes: stats.size, mode, mtimeMs: stats.mtimeMs }
}

function mayBeCredential(file: string): boolean {
  try {
    return isCredential(file)
  } catch {
    // A fetch reports that the file cannot be read.
    return false
  }
}

/** Returns whether roost wrote an entry. A job could have used the names that are not hidden, so these can be named. */
function isOwn({ run }: UnitOrder, name: string, selector?: Names): boolean {
  if (name.startsWith(OWN_PREFIX)) return true
  const file = name.slice(TMP_ROOT.length + 1)
  if (!name.startsWith(`${TMP_ROOT}/`) || selector?.names(name)) return false
  if (CLIENT_FILES.test(name)) return true
  if (!isLauncher(run)) return false
  return file === run[3] || (HOST_FILES.includes(file) && run[2]!.includes(`"$TMPDIR/${file}"`))
}

/** Returns whether an entry is the top of a cache, of a directory of credentials, or of the copy of an HTCondor job's inputs. */
function isFetchedByName({ run }: UnitOrder, name: string): boolean {
  if (isCache(basename(name))) return true
  if (isWithin(name, HOME_ROOT)) {
    const inside = name.slice(HOME_ROOT.length + 1)
    return [HOME_CACHES, HOME_CREDENTIALS].some((paths) => paths.test(inside) && !paths.test(dirname(inside)))
  }
  const inside = name.slice(TMP_ROOT.length + 1)
  if (inside !== 'scratch' && inside !== 'sent') return TMP_CACHES.test(inside)
  return [run].flat().some((word) => word.includes('_CONDOR_SCRATCH_DIR="$TMPDIR/scratch"'))
}
