import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { OUTPUT_STREAMS, parseUnitId, submittedIdOf, type JobId, type UnitId } from '../../protocol/index.ts'
import type { Remover } from '../system/index.ts'
import { UnitDirectory } from '../unit-directory.ts'
import { walk, WHOLE } from './sandbox-walk.ts'

const MERGED = 'elements'
/** The directory that stands for all merged elements that wrote nothing. */
const BLANK = 'blank'
/** The files that only a running unit needs. */
const SPENT = ['grid', 'shim', 'claim', 'group', 'lease', 'usage', 'socket-path']

/**
 * Keeps the directories of a large array's elements as `elements/UNIT` inside the directory of one of them, where they
 * can be found without an index in memory. An element that wrote nothing becomes a link.
 */
export class MergedElements {
  /** The unit directories that hold each array's merged elements. */
  readonly #holders = new Map<JobId, Set<string>>()

  /** Registers a unit's directory if it holds merged elements. */
  recover(unitId: UnitId, path: string): void {
    if (holdsMergedElements(unitId, path)) this.#register(unitId, path)
  }

  /** Unregisters a unit's directory that is being deleted. */
  forget(unitId: UnitId, path: string): void {
    const holders = this.#holders.get(submittedIdOf(unitId))
    if (holders?.delete(path) && holders.size === 0) this.#holders.delete(submittedIdOf(unitId))
  }

  isHolder(unitId: UnitId, path: string): boolean {
    return this.#holders.get(submittedIdOf(unitId))?.has(path) === true
  }

  pathOf(unitId: UnitId): string | undefined {
    const holders = this.#holders.get(submittedIdOf(unitId))
    if (!holders || !parseUnitId(unitId)) return undefined
    return [...holders].map((holder) => join(holder, MERGED, unitId)).find((path) => existsSync(path))
  }

  /** Moves an element's directory into `holder`. If this throws, the directory is where it was. */
  add(unitId: UnitId, directory: UnitDirectory, holder: string, remover: Remover): void {
    const [path, blank] = [join(holder, MERGED, unitId), join(holder, MERGED, BLANK)]
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    this.#register(unitId, holder)
    let garbage = SPENT.map((name) => join(path, name))
    if (isBlank(directory)) {
      symlinkSync(BLANK, path)
      garbage = existsSync(blank) ? [`${path}.spent`] : []
      renameSync(directory.path, garbage[0] ?? blank)
    } else renameSync(directory.path, path)
    // Whatever is left goes with the holder.
    for (const one of garbage) remover.remove(one).catch(() => {})
  }

  #register(unitId: UnitId, path: string): void {
    const arrayId = submittedIdOf(unitId)
    this.#holders.set(arrayId, (this.#holders.get(arrayId) ?? new Set<string>()).add(path))
  }
}

/** Returns whether a unit's directory also holds the files of other elements. */
export function holdsMergedElements(unitId: UnitId, path: string): boolean {
  return unitId.includes('_') && existsSync(join(path, MERGED))
}

/** Lists the other elements whose files a unit's directory holds. */
export function listMergedElements(unitId: UnitId, path: string): UnitId[] {
  return holdsMergedElements(unitId, path)
    ? readdirSync(join(path, MERGED)).filter((name) => parseUnitId(name) && !name.endsWith('.spent'))
    : []
}

/** Lists the directories of the elements that were merged into a unit's directory. */
export function mergedDirectoriesIn({ path }: UnitDirectory): UnitDirectory[] {
  const parent = join(path, MERGED)
  const entries = existsSync(parent) ? readdirSync(parent, { withFileTypes: true }) : []
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => new UnitDirectory(join(parent, name)))
}

/** Translates an absolute path that a unit wrote down. It may have seen `work` at another path, or before a merge. */
export function currentPath(path: string, work: string): string {
  if (!path.startsWith('/')) return path
  const { path: directory, visibleWork } = UnitDirectory.ofSandbox(work)
  if (`${path}/`.startsWith(`${visibleWork}/`)) return work + path.slice(visibleWork.length)
  if (basename(dirname(directory)) !== MERGED) return path
  const [original, name] = /^\/(?:.*?\/)?([^/]+_\d+\.\d+\.\d+|runner)\.[0-9a-f]{8}(?=\/)/.exec(path) ?? []
  return original && (name === 'runner' || name === basename(directory))
    ? directory + path.slice(original.length)
    : path
}

function isBlank(directory: UnitDirectory): boolean {
  const hasFiles = existsSync(join(directory.path, 'results')) || readdirSync(directory.work).length > 0
  return !hasFiles && !hasScratchFiles(directory) && OUTPUT_STREAMS.every((stream) => directory.isEmpty(stream))
}

function hasScratchFiles({ tmp }: UnitDirectory): boolean {
  for (const visit of walk(tmp, WHOLE)) if ('problem' in visit || visit.stats.isFile()) return true
  return false
}
