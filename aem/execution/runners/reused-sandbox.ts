import { closeSync, fstatSync, ftruncateSync, lstatSync, openSync } from 'node:fs'
import { listNames } from '../../data/folders/index.ts'
import type { InputRestorer, UnitFolders } from '../folders/index.ts'
import {
  amendBaseline,
  loadInherited,
  recordBaseline,
  scratchAmong,
  scratchPathOf,
  type Amendment,
} from '../results/index.ts'
import { listOutputs } from '../staging/index.ts'
import { isNotable } from '../stray-files.ts'
import type { Unit } from '../unit.ts'
import { readAt, type ExitRecord } from './journal-file.ts'
import { ReusedTree, settledCtimeOf } from './reused-tree.ts'

/** The most output and results of one element that are copied into a journal. A larger one keeps its sandbox. */
const ELEMENT_BYTES_MAX = 1024 ** 2

/** All that an element has left behind. */
export interface Collected extends Pick<ExitRecord, 'logBytes' | 'changes' | 'declared'> {
  readonly data: readonly Uint8Array[]
  /** Makes the sandbox as it was before the element. */
  reset(): Promise<void>
}

/** Collects the output and results of each element of a runner, and then removes its traces. */
export class ReusedSandbox {
  readonly work: ReusedTree
  readonly #tmp: ReusedTree
  readonly #unit: Unit
  readonly #folders: UnitFolders
  readonly #logs: readonly [stdout: number, stderr: number]
  /** The directories above the sandbox, with the change times at which they held nothing else. */
  readonly #parents: Map<string, number | undefined>
  #restorer: InputRestorer | undefined

  private constructor(unit: Unit, folders: UnitFolders, work: ReusedTree, tmp: ReusedTree) {
    this.#unit = unit
    this.#folders = folders
    this.work = work
    this.#tmp = tmp
    this.#parents = new Map(unit.directory!.sandboxParents.map((path) => [path, undefined]))
    this.#logs = [openSync(unit.directory!.stream('stdout'), 'r+'), openSync(unit.directory!.stream('stderr'), 'r+')]
  }

  /** Records the state to return to. Call it once the isolator has made its mount points. */
  static async scan(unit: Unit, folders: UnitFolders): Promise<ReusedSandbox> {
    const { path, work, tmp } = unit.directory!
    const [inherited, inFolder] = [await loadInherited(path), folders.contentsOf(unit)]
    const contentOf = (name: string): string | undefined => inherited.get(name) ?? inFolder(name)
    return new ReusedSandbox(unit, folders, await ReusedTree.scan(work, contentOf), await ReusedTree.scan(tmp))
  }

  /**
   * Reads what the last element has left. Throws if it has to keep the sandbox. A journal has no warnings, so an element
   * with scratch files also keeps it if `claimWarning` returns true.
   */
  async collect(touched: readonly string[] | undefined, claimWarning: () => boolean): Promise<Collected> {
    const [work, tmp] = [this.work.findChanges(touched), this.#tmp.findChanges()]
    if (tmp.inputs.length > 0) throw new Error('the temporary directory has lost an entry')
    const scratch = scratchAmong(this.#unit.order, this.#unit.directory!.tmp, tmp.found)
    if (scratch.some(isNotable) && claimWarning()) throw new Error('the job must be warned of its scratch files')
    this.#requireBareParents()
    const logBytes = [fstatSync(this.#logs[0]).size, fstatSync(this.#logs[1]).size] as const
    const rewritten = await this.#folders.findRewritten(this.#unit, work.found)
    const scratchFiles = scratch.filter((entry) => entry.type === 'file')
    const takenBytes = scratchFiles.reduce((sum, { bytes }) => sum + bytes, logBytes[0] + logBytes[1])
    const { entries, contents } = this.work.read(work, ELEMENT_BYTES_MAX - takenBytes, rewritten)
    const written = this.#logs.map((fd, at) => ({ fd, bytes: logBytes[at]! })).filter(({ bytes }) => bytes > 0)
    const data = [
      ...written.map(({ fd, bytes }) => readAt(fd, bytes, 0)),
      ...contents,
      ...scratchFiles.map(({ name, bytes }) => this.#tmp.readFile(scratchPathOf(name)!, bytes)),
    ]
    const reset = async (): Promise<void> => {
      for (const { fd } of written) ftruncateSync(fd)
      this.#tmp.remove(tmp)
      this.work.remove(work)
      await this.#restore(work.inputs)
    }
    const declared = await this.#listDeclared(entries)
    return { logBytes, changes: [...entries, ...scratch], declared, data, reset }
  }

  /** Replaces the last element's own inputs with those of the next. */
  async replaceOwnInputs(next: Unit): Promise<void> {
    this.#restorer?.[Symbol.dispose]()
    this.#restorer = undefined
    await this.#folders.replaceOwnInputs(this.#unit, next, this.work)
    await recordBaseline(this.#unit.directory!, this.#folders.contentsOf(this.#unit))
  }

  close(): void {
    for (const fd of this.#logs) closeSync(fd)
    this.#restorer?.[Symbol.dispose]()
  }

  /** Throws if an element has left anything beside the sandbox. It is warned of that when it has taken over the runner. */
  #requireBareParents(): void {
    for (const [path, ctimeMs] of this.#parents) {
      const stats = lstatSync(path)
      if (stats.ctimeMs === ctimeMs) continue
      if (!stats.isDirectory() || listNames(path).length > 1) throw new Error('there are files beside the sandbox')
      this.#parents.set(path, settledCtimeOf(stats))
    }
  }

  async #listDeclared(changes: ExitRecord['changes']): Promise<string[]> {
    const { order, directory } = this.#unit
    const { files, skipped, isWhole } = await listOutputs(directory!.work, order.outputs)
    const names = files.map(({ name }) => name)
    const isWritten = (name: string): boolean => changes.some((entry) => entry.type === 'file' && entry.name === name)
    if (skipped || !isWhole || !names.every(isWritten)) throw new Error('`stage.out` matches more than new files')
    return names
  }

  async #restore(names: readonly string[]): Promise<void> {
    if (names.length === 0) return
    const restorer = (this.#restorer ??= await this.#folders.openRestorer(this.#unit))
    const restored: Amendment[] = []
    for (const name of names)
      restored.push([name, await this.work.restore(name, (path) => restorer.restore(name, path))])
    await amendBaseline(this.#unit.directory!, restored)
  }
}
