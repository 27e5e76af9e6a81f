import { chmodSync, mkdirSync, renameSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isScratch } from '../../data/disk/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import {
  isCache,
  listsDeclared,
  scratchPathOf,
  storeResults,
  type Selector,
  type UnitResults,
} from '../results/index.ts'
import { OUTPUT_STREAMS, type OutputStream, type UnitOrder } from '../../protocol/index.ts'
import { UnitDirectory } from '../unit-directory.ts'
import type { ExitRecord } from './journal-file.ts'

/** The logs and results of an element, read from its journal. */
export class JournaledElement implements UnitResults {
  readonly owner: string
  readonly order: UnitOrder
  readonly record: ExitRecord
  readonly logs: Readonly<Record<OutputStream, Uint8Array>>
  readonly #files = new Map<string, Uint8Array>()

  constructor(order: UnitOrder, record: ExitRecord, data: Uint8Array) {
    this.owner = order.owner
    this.order = order
    this.record = record
    let offset = 0
    const take = (bytes: number): Uint8Array => data.subarray(offset, (offset += bytes))
    this.logs = { stdout: take(record.logBytes[0]), stderr: take(record.logBytes[1]) }
    for (const entry of record.changes) if (entry.type === 'file') this.#files.set(entry.name, take(entry.bytes))
  }

  async entries(selector?: Selector): Promise<readonly ResultEntry[]> {
    const declared = this.record.changes.flatMap((entry): ResultEntry[] => {
      if (entry.type !== 'file' || !this.record.declared.includes(entry.name)) return []
      const { base: _base, ...file } = entry
      return [{ ...file, isDeclared: true }]
    })
    const scratch = this.record.changes.filter(({ name }) => isScratch(name))
    return [...this.#changes(selector), ...declared.filter(({ name }) => listsDeclared(this.order, name)), ...scratch]
  }

  async *read(name: string, bytes: number): AsyncGenerator<Uint8Array, void, void> {
    const data = this.#files.get(name)?.subarray(0, bytes)
    if (!data) throw new RoostError('RECORD_NOT_FOUND', 'the file no longer exists')
    if (data.length > 0) yield data
  }

  /** Writes the directory that the element would have as an ordinary unit. It is built in `scratch`. */
  extract(path: string, scratch: string): void {
    const directory = UnitDirectory.create(scratch, this.order)
    try {
      for (const stream of OUTPUT_STREAMS) writeFileSync(directory.stream(stream), this.logs[stream])
      // Links come last, so that nothing is written through one.
      const inOrder = this.record.changes.toSorted(
        (one, other) => Number(one.type === 'link') - Number(other.type === 'link'),
      )
      const pathOf = (name: string): string =>
        isScratch(name) ? join(directory.tmp, scratchPathOf(name) ?? '') : join(directory.work, name)
      for (const { name, type } of inOrder)
        mkdirSync(type === 'directory' ? pathOf(name) : dirname(pathOf(name)), { recursive: true })
      for (const entry of inOrder) this.#write(pathOf(entry.name), entry)
      storeResults(directory, this.#changes())
      directory.markExited(this.record.outcome.code)
      renameSync(directory.path, path)
    } catch (thrown) {
      directory.remove()
      throw thrown
    }
  }

  #write(path: string, entry: ResultEntry): void {
    if (entry.type === 'link') symlinkSync(entry.target, path)
    if (entry.type !== 'file') return
    writeFileSync(path, this.#files.get(entry.name) ?? '')
    chmodSync(path, entry.mode)
    utimesSync(path, new Date(), new Date(entry.mtimeMs))
  }

  /** Returns the changes to the sandbox, with one entry for each cache that `selector` does not name. */
  #changes(selector?: Selector): ResultEntry[] {
    const entries = new Map<string, ResultEntry>()
    for (const entry of this.record.changes) {
      if (isScratch(entry.name)) continue
      const parts = entry.name.split('/')
      const directories = entry.type === 'directory' ? parts : parts.slice(0, -1)
      const cache = parts.slice(0, directories.findIndex(isCache) + 1).join('/')
      if (cache !== '' && !selector?.names(cache)) entries.set(cache, { type: 'cache', name: cache })
      else if (entry.name !== cache) entries.set(entry.name, entry)
    }
    return [...entries.values()]
  }
}
