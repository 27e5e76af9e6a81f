import { existsSync, lstatSync, opendirSync, type Stats } from 'node:fs'
import { basename, join } from 'node:path'
import { RoostError, shellWord } from '../../../../overlay/index.ts'
import { isWithin } from '../../disk/index.ts'
import { diskPath, listNames, parentOf } from '../index.ts'
import { isPrivate, type Selection } from './selection.ts'

/**
 * Decides which directories a job gets without their files. A program may expect to write to an ignored directory, but
 * one that reads it would succeed on nothing. So a directory arrives empty only if it has none of the user's own files.
 */

/** Tools take the presence of these directories for that of their contents, and create them when needed. */
const TOOL_DIRECTORY =
  /^(\.(git|hg|svn|tox|nox|venv|pixi|eggs|idea|vscode|hypothesis|snakemake|nextflow|ipynb_checkpoints|\w+_cache)|__pycache__|node_modules|CMakeFiles|.*\.(egg|dist)-info)$/
const TOOL_MARKERS = ['pyvenv.cfg', 'conda-meta', 'CACHEDIR.TAG']
/** Files that only keep a directory in Git or describe it, or that a desktop leaves there. */
const PLACEHOLDER =
  /(^|\/)(\.(git-?keep|keep(me)?|gitignore|roostignore|placeholder|empty|DS_Store)|Thumbs\.db|(README|LICEN[SC]E)(\.(md|rst|txt))?|[^/]+\.dvc)$/i
/** Names such as `checkpoint-500` and `2026-11-02` are from earlier runs. A program might resume from an empty one. */
const NUMBERED = /\d{3}|(^|[-_=])\d+$/
const DEPTH_MAX = 3
const DIRECTORIES_COUNT_MAX = 1_000
/** A directory with more entries than this is not searched for subdirectories. */
const LISTED_COUNT_MAX = 200

interface Project {
  readonly folder: string
  /** The names of the job's other inputs, which are sent whatever they hold. */
  readonly named: ReadonlySet<string>
  /** The paths that are left for mounts and downloads. */
  readonly reserved: readonly string[]
  /** Returns whether an earlier job wrote a file. */
  readonly isResult: (path: string, stats: Stats) => boolean
  /** Returns whether an earlier job created a directory. */
  readonly isCreated: (path: string) => boolean
}

export interface SettledSelection extends Selection {
  /** The directories whose own files the job lacks, with a trailing slash. They are absent, or have only results. */
  readonly dataDirectories: readonly string[]
}

/**
 * Removes the directories that would look empty although they are not, and adds the ignored ones that are. Throws `USAGE`
 * for a directory of the user's that also has results, since a job could need either its data or its checkpoints.
 */
export function settleDirectories(selection: Selection, project: Project): SettledSelection {
  const filled = new Set([''])
  for (const { type, path } of selection.entries)
    if (project.named.has(path) || (type !== 'directory' && !PLACEHOLDER.test(path)))
      for (let above = path; !filled.has(above); above = parentOf(above)) filled.add(above)
  /** Returns the highest directory above a path that the job would find empty. */
  const emptyAbove = (path: string): string | undefined =>
    filled.has(parentOf(path)) ? undefined : (emptyAbove(parentOf(path)) ?? parentOf(path))
  const withResults = new Set(selection.results.map(({ path }) => path))
  const absent = new Set<string>()
  const partial = new Set<string>()
  const empty: string[] = []
  for (const name of selection.ignored) {
    const path = name.replace(/\/$/, '')
    const isDirectory = name !== path
    const top = emptyAbove(path) ?? (isDirectory ? path : undefined)
    if (isDirectory) empty.push(path)
    if (top !== undefined) {
      if (!absent.has(top) && hasOwnData(path, project)) absent.add(top)
    } else if (withResults.has(parentOf(path)) && hasOwnData(path, project)) partial.add(parentOf(path))
  }
  const mixed = [...partial].find((path) => !project.isCreated(path))
  if (mixed !== undefined)
    throw new RoostError(
      'USAGE',
      `the ignored directory ${mixed} has both your own files and results of earlier jobs`,
      {
        hint: `send all of it with \`--in ${shellWord(mixed)}\`, or none with --fresh or a line in .roostignore`,
      },
    )
  const dataDirectories = [...absent, ...partial].map((path) => `${path}/`)
  for (const top of selection.credentials.flatMap((path) => emptyAbove(path) ?? [])) absent.add(top)
  const isPresent = (path: string): boolean => filled.has(path) || (!absent.has(path) && isPresent(parentOf(path)))
  const kept = absent.size === 0 ? selection.entries : selection.entries.filter(({ path }) => isPresent(path))
  return { ...selection, entries: [...kept, ...emptyDirectories(empty.filter(isPresent), project)], dataDirectories }
}

/** Returns whether a path is, or contains, a file of the user's that the job will not get in another way. */
function hasOwnData(path: string, project: Project): boolean {
  if (PLACEHOLDER.test(path) || project.reserved.some((other) => isWithin(path, other))) return false
  const file = join(project.folder, path)
  try {
    const stats = lstatSync(diskPath(file))
    if (!stats.isDirectory()) return !project.isResult(path, stats)
    return !belongsToTool(file) && listNames(file).some((name) => hasOwnData(`${path}/${name}`, project))
  } catch {
    // The directory may be ignored because it is unreadable, and may then hold anything.
    return true
  }
}

function belongsToTool(directory: string): boolean {
  return TOOL_DIRECTORY.test(basename(directory)) || TOOL_MARKERS.some((name) => existsSync(join(directory, name)))
}

/** Lists ignored directories and their subdirectories. They have no time, so that writing there keeps the snapshot. */
function emptyDirectories(paths: readonly string[], { folder, reserved }: Project): Selection['entries'] {
  const entries: Selection['entries'][number][] = []
  const queue = paths.map((path) => ({ path, depth: 1 }))
  for (const { path, depth } of queue) {
    if (entries.length === DIRECTORIES_COUNT_MAX) break
    const [name, directory] = [basename(path), join(folder, path)]
    if (belongsToTool(directory) || (name !== path && NUMBERED.test(name)) || /^checkpoint-\d/.test(name)) continue
    if (!existsSync(directory) || isPrivate(directory) || reserved.some((other) => isWithin(path, other))) continue
    // An empty clone or Python package would hide the real one.
    if (['.git', '__init__.py'].some((marker) => existsSync(join(directory, marker)))) continue
    entries.push({ type: 'directory', path, mode: lstatSync(directory).mode & 0o777, mtimeMs: 0 })
    if (depth < DEPTH_MAX)
      for (const child of subdirectoriesOf(directory)) queue.push({ path: `${path}/${child}`, depth: depth + 1 })
  }
  return entries
}

function subdirectoriesOf(directory: string): string[] {
  const names: string[] = []
  try {
    using listing = opendirSync(directory)
    for (let count = 0; count <= LISTED_COUNT_MAX; count++) {
      const entry = listing.readSync()
      if (entry === null) return names.toSorted()
      if (entry.isDirectory()) names.push(entry.name)
    }
  } catch {
    // The directory has vanished.
  }
  return []
}
