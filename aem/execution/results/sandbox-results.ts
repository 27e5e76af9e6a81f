import { closeSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isScratch } from '../../data/disk/index.ts'
import type { UnitOrder } from '../../protocol/index.ts'
import {
  ENTRIES_COUNT_MAX,
  EntryList,
  readRange,
  type ResultEntries,
  type ResultEntry,
} from '../../data/results/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { listOutputs } from '../staging/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { contentsOf, differenceOf } from './changes.ts'
import { damagedResults, mayBeTruncated, requireWhole } from './damage.ts'
import { FileOpener } from './open-within.ts'
import { isCache } from './sandbox-walk.ts'
import { listScratch, scratchPathOf } from './scratch.ts'
import type { Selector } from './selector.ts'

/** The results of one unit, in its sandbox or in a backup. */
export interface UnitResults {
  readonly owner: string
  /**
   * Returns the unit's changes, its declared outputs and then its scratch files. Caches are expanded if `selector` names
   * them, and scratch files may be left out if it cannot select them.
   */
  entries(selector?: Selector): Promise<ResultEntries>
  /** Yields at most the first `bytes` of a file. */
  read(name: string, bytes: number): AsyncIterable<Uint8Array>
}

export class SandboxResults implements UnitResults {
  readonly owner: string
  readonly #order: UnitOrder
  readonly #directory: UnitDirectory
  readonly #opener: FileOpener
  readonly #scratchOpener: FileOpener

  constructor(order: UnitOrder, directory: UnitDirectory) {
    this.owner = order.owner
    this.#order = order
    this.#directory = directory
    this.#opener = new FileOpener(directory.work)
    this.#scratchOpener = new FileOpener(directory.tmp)
  }

  async entries(selector?: Selector): Promise<ResultEntries> {
    // A job with tasks collects the sandboxes of all its units in the first.
    const all = this.#order.tasks && this.#order.index > 0 ? new EntryList() : await this.#inSandbox(selector)
    if (selector && !selector.wantsScratch) return all
    const room = Math.max(0, ENTRIES_COUNT_MAX - all.length)
    return all.pushAll(await listScratch(this.#order, this.#directory, room, selector))
  }

  async *read(name: string, bytes: number): AsyncGenerator<Uint8Array, void, void> {
    const fd = isScratch(name) ? this.#openScratch(name) : this.#opener.open(name)
    try {
      yield* readRange(fd, 0, bytes)
    } finally {
      closeSync(fd)
    }
  }

  #openScratch(name: string): number {
    const path = scratchPathOf(name)
    if (path === undefined) throw new RoostError('RECORD_NOT_FOUND', "it is not one of the unit's files")
    return this.#scratchOpener.open(path)
  }

  async #inSandbox(selector: Selector | undefined): Promise<EntryList> {
    const [all, slice] = [new EntryList(), new TimeSlice()]
    const { entries, removedDirectories } = await differenceOf(this.#directory).catch((thrown: unknown) => {
      throw thrown instanceof SyntaxError ? damagedResults('its list of results is unreadable', thrown) : thrown
    })
    const isSuspect = mayBeTruncated(this.#directory)
    for (const entry of entries) {
      if (isSuspect && (!selector || selector.match(entry))) requireWhole(this.#directory, entry)
      const isNamed = entry.type === 'cache' && selector?.names(entry.name)
      if (isNamed) await all.pushAll(await contentsOf(this.#directory.work, entry.name))
      else all.push(entry)
      if (slice.isOver) await slice.next()
    }
    // The owner removes such a directory only if a job created it and nothing is left in it.
    const removed = this.#order.folder?.here && !this.#order.overlay ? removedDirectories : []
    const room = Math.max(0, ENTRIES_COUNT_MAX - entries.length)
    await all.pushAll(removed.slice(0, room).map((name): ResultEntry => ({ type: 'deleted', name })))
    return all.pushAll(await this.#declared())
  }

  async #declared(): Promise<Iterable<ResultEntry>> {
    const { work } = this.#directory
    const { files, skipped = [], isWhole } = await listOutputs(work, this.#order.outputs, ENTRIES_COUNT_MAX)
    const reason = `\`stage.out\` matches more than ${ENTRIES_COUNT_MAX} files`
    if (!isWhole) skipped.push({ name: '.', reason, isError: true })
    const isListed = ({ name }: { readonly name: string }): boolean => listsDeclared(this.#order, name)
    return (function* (): Generator<ResultEntry, void, void> {
      for (const { name, bytes } of files.filter(isListed)) {
        const { mode = 0, mtimeMs = 0 } = statSync(join(work, name), { throwIfNoEntry: false }) ?? {}
        yield { type: 'file', name, bytes, mode: mode & 0o777, mtimeMs, isDeclared: true }
      }
      for (const entry of skipped.filter(isListed)) yield { ...entry, type: 'skipped', isDeclared: true }
    })()
  }
}

/** Returns whether a declared output is listed after a unit's changes. */
export function listsDeclared({ folder }: UnitOrder, name: string): boolean {
  // The owner of a folder already has its unchanged files, so `stage.out` only adds what the caches would hide.
  return !folder?.here || name.split('/').some(isCache)
}
