import { existsSync, lstatSync, opendirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isWithin } from '../../disk/index.ts'
import { isPrivate, type Selection } from './selection.ts'

/** Tools take the presence of these directories for that of their contents, and create them when needed. */
const TOOL_DIRECTORY =
  /^(\.(git|hg|svn|tox|nox|venv|pixi|eggs|idea|vscode|hypothesis|snakemake|nextflow|ipynb_checkpoints|\w+_cache)|__pycache__|node_modules|CMakeFiles|.*\.(egg|dist)-info)$/
const TOOL_MARKERS = ['pyvenv.cfg', 'conda-meta', 'CACHEDIR.TAG', '.git', '__init__.py']
/** Names such as `checkpoint-500` and `2026-11-02` are from earlier runs. A program might resume from an empty one. */
const NUMBERED = /\d{3}|(^|[-_=])\d+$/
const DEPTH_MAX = 3
const DIRECTORIES_COUNT_MAX = 1_000
/** A directory with more entries than this is not searched for subdirectories. */
const LISTED_COUNT_MAX = 200

/**
 * Adds a folder's ignored directories without their files, because programs expect to write there. They have no time,
 * so that writing to them does not change the snapshot. Paths in `reserved` are left for mounts and downloads.
 */
export function withEmptyDirectories(selection: Selection, folder: string, reserved: readonly string[]): Selection {
  const entries = [...selection.entries]
  const queue = selection.ignored
    .filter((path) => path.endsWith('/'))
    .map((path) => ({ path: path.slice(0, -1), depth: 1 }))
  for (const { path, depth } of queue) {
    if (entries.length === selection.entries.length + DIRECTORIES_COUNT_MAX) break
    const [name, directory] = [basename(path), join(folder, path)]
    if (TOOL_DIRECTORY.test(name) || (name !== path && NUMBERED.test(name)) || /^checkpoint-\d/.test(name)) continue
    if (!existsSync(directory) || isPrivate(directory) || reserved.some((other) => isWithin(path, other))) continue
    if (TOOL_MARKERS.some((marker) => existsSync(join(directory, marker)))) continue
    entries.push({ type: 'directory', path, mode: lstatSync(directory).mode & 0o777, mtimeMs: 0 })
    if (depth < DEPTH_MAX)
      for (const child of subdirectoriesOf(directory)) queue.push({ path: `${path}/${child}`, depth: depth + 1 })
  }
  return { ...selection, entries }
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
    // The directory may be ignored because it is unreadable.
  }
  return []
}
