import { lstatSync, type Stats } from 'node:fs'
import { diskPath, listNames, parentOf, readTarget } from '../../data/folders/index.ts'
import { openDirectoryWithin } from './open-within.ts'

/** Directories that tools maintain for themselves. They differ between units, and are of no use on another machine. */
const CACHES: ReadonlySet<string> = new Set([
  '__pycache__',
  '.cache',
  '.git',
  '.hypothesis',
  '.ipynb_checkpoints',
  '.mypy_cache',
  '.nv',
  '.pytest_cache',
  '.ruff_cache',
  '.tox',
  '.venv',
  '.vscode-server',
])

/** The part of a tree that a walk visits. */
export interface Scope {
  readonly start: string
  readonly prunes: (name: string) => boolean
}

export const WHOLE: Scope = { start: '', prunes: (name) => isCache(name.slice(name.lastIndexOf('/') + 1)) }

export interface Found {
  readonly name: string
  readonly stats: Stats
  readonly target: string | undefined
  readonly isPruned: boolean
}

export type Visit = Found | { readonly name: string; readonly problem: string }

/** Yields the entries in a scope without following links. */
export function* walk(root: string, { start, prunes }: Scope): Generator<Visit, void, void> {
  const directories = [start]
  for (const directory of directories)
    try {
      using opened = openDirectoryWithin(root, directory)
      for (const part of listNames(opened.path)) {
        const [name, path] = [directory === '' ? part : `${directory}/${part}`, `${opened.path}/${part}`]
        try {
          const stats = lstatSync(diskPath(path))
          const isPruned = prunes(name)
          if (stats.isDirectory() && !isPruned) directories.push(name)
          yield { name, stats, isPruned, target: stats.isSymbolicLink() ? readTarget(path) : undefined }
        } catch (thrown) {
          yield* unreadable(name, thrown)
        }
      }
    } catch (thrown) {
      yield* unreadable(directory || '.', thrown)
    }
}

/** Reports an error, unless the unit has just removed the entry. */
function unreadable(name: string, thrown: unknown): Visit[] {
  const { code } = thrown as NodeJS.ErrnoException
  return code === 'ENOENT' ? [] : [{ name, problem: `it cannot be read (${code})` }]
}

/** Returns whether a path component names a cache. Case is ignored, as it is on some of the receiving file systems. */
export function isCache(part: string): boolean {
  return CACHES.has(part.toLowerCase())
}

/** Returns whether a path is below a cache, and is therefore in no baseline. */
export function isInCache(name: string): boolean {
  return parentOf(name).split('/').some(isCache)
}
