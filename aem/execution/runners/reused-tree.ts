import { closeSync, constants, lstatSync, openSync, rmdirSync, unlinkSync, type Stats } from 'node:fs'
import { basename } from 'node:path'
import { mainFileOf } from '../../../overlay/index.ts'
import { diskPath, listNames, parentOf, readTarget, TimeSlice } from '../../data/folders/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import {
  changeOf,
  CLOCK_TICK_MS,
  deletionOf,
  openDirectoryWithin,
  rewriteOf,
  stampOf,
  unchangedPartsOf,
  type ContentLookup,
  withValidName,
  type Found,
  type Stamp,
} from '../results/index.ts'
import { readAt } from './journal-file.ts'

/** The most entries in a tree, each of which takes memory, and the most that one element may change. */
const ENTRIES_COUNT_MAX = 50_000
const CHANGES_COUNT_MAX = 256

interface Input {
  readonly stamp: Stamp
  readonly isDirectory: boolean
  /** Undefined if it was too recent for a further change to alter it. */
  ctimeMs: number | undefined
}

/** What an element has done to a tree. */
export interface TreeChanges {
  /** The new and changed entries. Directories precede their contents. */
  readonly found: Found[]
  /** The inputs that are changed or gone. */
  readonly inputs: string[]
}

/**
 * A runner's sandbox or temporary directory, which must look the same to every element. Its methods throw if an element
 * has done more than they can cheaply undo. They follow no link, even if some process is still changing the tree.
 */
export class ReusedTree {
  readonly #root: string
  readonly #inputs = new Map<string, Input>()
  readonly #contentOf: ContentLookup | undefined

  private constructor(root: string, contentOf: ContentLookup | undefined) {
    this.#root = root
    this.#contentOf = contentOf
  }

  static async scan(root: string, contentOf?: ContentLookup): Promise<ReusedTree> {
    const [tree, slice, directories] = [new ReusedTree(root, contentOf), new TimeSlice(), ['']]
    tree.#note(inspect(root, '')!)
    for (const directory of directories) {
      using opened = openDirectoryWithin(root, directory)
      for (const part of listNames(opened.path)) {
        const found = inspect(`${opened.path}/${part}`, below(directory, part))
        if (!found || tree.size >= ENTRIES_COUNT_MAX) throw new Error('the sandbox is too large or is changing')
        tree.#note(found)
        if (found.stats.isDirectory()) directories.push(found.name)
        if (slice.isOver) await slice.next()
      }
    }
    return tree
  }

  get size(): number {
    return this.#inputs.size
  }

  /** Finds the changes. `touched` names all inputs that may have changed and all new entries beside them, if known. */
  findChanges(touched: readonly string[] = this.#listTouched()): TreeChanges {
    const changes: TreeChanges = { found: [], inputs: [] }
    const names = new Set(touched)
    for (const name of names) {
      const [input, found] = [this.#inputs.get(name), this.#inspect(name)]
      if (input?.isDirectory) {
        requireSameDirectory(input, found?.stats)
        continue
      }
      if (input && found && isUntouched(input, found.stats)) continue
      if (input) changes.inputs.push(name)
      if (found) changes.found.push(found)
      if (changes.found.length + changes.inputs.length > CHANGES_COUNT_MAX) throw new Error('too many changes')
      if (found?.stats.isDirectory()) for (const child of this.#list(name)) names.add(child)
    }
    return changes
  }

  /**
   * Returns changes as results, and the contents of their files, which may take up to `bytesMax`. `rewritten` names the
   * inputs that were written although their attributes are as they were.
   */
  read(
    { found, inputs }: TreeChanges,
    bytesMax: number,
    rewritten?: ReadonlySet<string>,
  ): { entries: ResultEntry[]; contents: Uint8Array[] } {
    const stampAt = (name: string): Stamp | undefined => this.#stampAt(name)
    const entries = found.flatMap((one) =>
      rewritten?.has(one.name)
        ? rewriteOf(one, stampAt(one.name)!)
        : (changeOf(this.#root, one, stampAt(one.name)) ?? []),
    )
    if (entries.some((entry) => withValidName(entry) !== entry)) throw new Error('a result has an invalid name')
    for (const name of inputs)
      if (!found.some((one) => one.name === name)) entries.push(deletionOf(name, stampAt(name)!))
    const databases = new Set(entries.map(({ name }) => mainFileOf(name)))
    entries.push(...unchangedPartsOf(databases, entries, this.#root, stampAt))
    const files = entries.filter((entry) => entry.type === 'file')
    if (files.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax) throw new Error('the results are too large')
    return { entries, contents: files.map(({ name, bytes }) => this.readFile(name, bytes)) }
  }

  readFile(name: string, bytes: number): Uint8Array {
    return this.#at(name, (path) => readFile(path, bytes))
  }

  /** Removes the new and changed entries. */
  remove({ found }: TreeChanges): void {
    for (const { name, stats } of found.toReversed())
      this.#at(name, (path) => (stats.isDirectory() ? rmdirSync : unlinkSync)(diskPath(path)))
  }

  /** Removes an input for good. A directory must be empty. */
  removeInput(name: string): void {
    this.#at(name, (path) => (this.#inputs.get(name)?.isDirectory ? rmdirSync : unlinkSync)(diskPath(path)))
    this.#inputs.delete(name)
  }

  /** Has `write` put a removed input back at the path that it is given. Returns the input's new stamp. */
  async restore(name: string, write: (path: string) => Promise<void>): Promise<Stamp> {
    using parent = openDirectoryWithin(this.#root, parentOf(name))
    const path = `${parent.path}/${basename(name)}`
    await write(path)
    this.#note(inspect(path, name)!)
    return this.#stampAt(name)!
  }

  /** Returns an input's stamp, with its contents if they are known. */
  #stampAt(name: string): Stamp | undefined {
    const [stamp, content] = [this.#inputs.get(name)?.stamp, this.#contentOf?.(name)]
    return stamp?.length === 4 && content !== undefined ? [stamp[0], stamp[1], stamp[2], stamp[3], content] : stamp
  }

  #listTouched(): string[] {
    const names: string[] = []
    for (const [name, input] of this.#inputs) {
      const stats = lstatSync(diskPath(`${this.#root}/${name}`), { throwIfNoEntry: false })
      if (input.isDirectory) {
        requireSameDirectory(input, stats)
        if (input.ctimeMs === stats.ctimeMs) continue
        input.ctimeMs = settledCtimeOf(stats)
        for (const child of this.#list(name)) if (!this.#inputs.has(child)) names.push(child)
      } else if (!stats || !isUntouched(input, stats)) names.push(name)
    }
    return names
  }

  #note(found: Found): void {
    const [stamp, isDirectory] = [stampOf(found), found.stats.isDirectory()]
    this.#inputs.set(found.name, { stamp, isDirectory, ctimeMs: isDirectory ? undefined : found.stats.ctimeMs })
  }

  #inspect(name: string): Found | undefined {
    if (name === '') return inspect(this.#root, name)
    if (/(^|\/)\.{0,2}(\/|$)/.test(name)) throw new Error('the name leads out of the sandbox')
    return this.#at(name, (path) => inspect(path, name))
  }

  #list(name: string): string[] {
    using opened = openDirectoryWithin(this.#root, name)
    return listNames(opened.path).map((part) => below(name, part))
  }

  #at<Result>(name: string, use: (path: string) => Result): Result {
    using parent = openDirectoryWithin(this.#root, parentOf(name))
    return use(`${parent.path}/${basename(name)}`)
  }
}

function below(directory: string, part: string): string {
  return directory === '' ? part : `${directory}/${part}`
}

function inspect(path: string, name: string): Found | undefined {
  const stats = lstatSync(diskPath(path), { throwIfNoEntry: false })
  return stats && { name, stats, isPruned: false, target: stats.isSymbolicLink() ? readTarget(path) : undefined }
}

function isUntouched({ stamp: [bytes, mtimeMs, mode, inode], ctimeMs }: Input, stats: Stats): boolean {
  const isSameFile = stats.ino === inode && stats.mode === mode && stats.size === bytes
  return isSameFile && stats.mtimeMs === mtimeMs && stats.ctimeMs === ctimeMs
}

function requireSameDirectory({ stamp: [, , mode, inode] }: Input, stats: Stats | undefined): asserts stats {
  if (stats?.ino !== inode || stats.mode !== mode) throw new Error('an input directory has changed')
}

/** Returns a change time that any further change will alter. Some file systems count in steps of up to 2 s. */
export function settledCtimeOf({ ctimeMs }: Stats): number | undefined {
  return Date.now() - ctimeMs > 2 * CLOCK_TICK_MS + (ctimeMs % 1_000 === 0 ? 2_000 : 0) ? ctimeMs : undefined
}

function readFile(path: string, bytes: number): Uint8Array {
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  try {
    const data = readAt(fd, bytes, 0)
    if (data.length < bytes) throw new Error('a result is changing')
    return data
  } finally {
    closeSync(fd)
  }
}
