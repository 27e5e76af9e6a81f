import { posix } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { FileEntry, ResultEntries, ResultEntry } from '../../data/results/index.ts'
import { openFile, type Selector, type UnitResults } from '../../execution/index.ts'
import { parseUnitId, sandboxFileOf, type JobDescription, type UnitId } from '../../protocol/index.ts'

/** As in Linux. */
const LINKS_COUNT_MAX = 40

/** Returns the paths in a unit's sandbox that a later job names in `stage.from`. */
export function pathsNamedIn({ stage }: JobDescription, unitId: UnitId): string[] {
  const { jobId, index } = parseUnitId(unitId) ?? {}
  const files = (stage.from ?? []).flatMap(({ url }) => sandboxFileOf(url) ?? [])
  return files.filter(({ job, unit }) => job === jobId && unit === index).map(({ path }) => path)
}

interface Source {
  readonly results: UnitResults
  /** The unit's sandbox, if this node has it. Unlike a backup, it also has inputs and caches. */
  readonly sandbox?: string | undefined
}

/** A unit's results as a job sees them that names some of its files. A named link stands for the file that it leads to. */
export class NamedFiles implements UnitResults {
  readonly owner: string
  readonly #source: Source
  readonly #paths: readonly string[]
  readonly #requireAll: () => void

  /** `requireAll` throws unless the job may read the other results too. */
  constructor(source: Source, paths: readonly string[], requireAll: () => void) {
    this.owner = source.results.owner
    this.#source = source
    this.#paths = paths
    this.#requireAll = requireAll
  }

  async entries(selector?: Selector): Promise<ResultEntries> {
    const asked = this.#paths.filter((path) => selector?.names(path))
    if (asked.length === 0) {
      this.#requireAll()
      return this.#source.results.entries(selector)
    }
    const entries: ResultEntry[] = []
    for (const name of asked) {
      const file = await this.#find(name)
      if (file) entries.push({ ...file, name })
    }
    return entries
  }

  async *read(name: string, bytes: number): AsyncGenerator<Uint8Array, void, void> {
    const { results, sandbox } = this.#source
    if (!this.#paths.includes(name)) {
      this.#requireAll()
      return yield* results.read(name, bytes)
    }
    if (sandbox === undefined) return yield* results.read((await this.#find(name))?.name ?? name, bytes)
    await using handle = await openFile(sandbox, name)
    if (!handle) throw new RoostError('RECORD_NOT_FOUND', 'the file no longer exists')
    if (bytes > 0) yield* handle.createReadStream({ end: bytes - 1, autoClose: false, highWaterMark: 1024 ** 2 })
  }

  async #find(name: string): Promise<FileEntry | undefined> {
    const { results, sandbox } = this.#source
    if (sandbox === undefined) return resolveIn(await results.entries(), name)
    await using handle = await openFile(sandbox, name)
    const stats = await handle?.stat()
    return stats && { type: 'file', name, bytes: stats.size, mode: stats.mode & 0o777, mtimeMs: stats.mtimeMs }
  }
}

/** Finds the file that a path leads to in a list of results, through relative links. */
function resolveIn(entries: ResultEntries, name: string): FileEntry | undefined {
  let path = name
  for (let count = 0; count < LINKS_COUNT_MAX; count++) {
    let next: string | undefined
    for (const entry of entries) {
      if (entry.type === 'file' && entry.name === path) return entry
      if (entry.type !== 'link' || posix.isAbsolute(entry.target) || !`${path}/`.startsWith(`${entry.name}/`)) continue
      next = posix.join(posix.dirname(entry.name), entry.target, path.slice(entry.name.length + 1))
    }
    if (next === undefined) break
    path = next
  }
  return undefined
}
