import { randomUUID } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { ENTRIES_COUNT_MAX } from '../../data/folders/index.ts'
import { Remover } from '../system/index.ts'
import type { WorkingCopy } from './working-copy.ts'

/** Enough for an array that uses every core, and for a few other folders. */
const COPIES_COUNT_MAX = availableParallelism() + 8
const UNUSED_MS_MAX = 86_400_000

interface Spare {
  /** Says which units may take the copy. */
  readonly key: string
  readonly path: string
  readonly copy: WorkingCopy
  readonly expiry: NodeJS.Timeout
}

/** Keeps the untouched files of finished units, so that the next unit from the same folder need not copy them. */
export class SpareCopies {
  readonly #root: string
  readonly #bytesMax: number
  readonly #onError: (cause: unknown) => void
  readonly #remover = new Remover()
  /** Oldest first. */
  readonly #spares = new Set<Spare>()

  /** `root` must be on the sandboxes' file system. Copies from before a restart cannot be verified and are removed. */
  constructor(root: string, bytesMax: number, onError: (cause: unknown) => void) {
    this.#root = root
    this.#bytesMax = bytesMax
    this.#onError = onError
    if (existsSync(root)) for (const name of readdirSync(root)) void this.#remove(join(root, name))
  }

  /** Moves a matching copy to `sandbox`, which must be empty. Returns undefined if there is none. */
  take(key: string, sandbox: string): WorkingCopy | undefined {
    const spare = [...this.#spares].findLast((one) => one.key === key)
    if (spare === undefined) return undefined
    this.#forget(spare)
    renameSync(spare.path, sandbox)
    chmodSync(sandbox, 0o700)
    return spare.copy
  }

  /** Takes the untouched files out of a finished unit's sandbox. If that fails, the sandbox keeps them. */
  async put(key: string, sandbox: string, copy: WorkingCopy, isWanted?: (path: string) => boolean): Promise<void> {
    const path = join(this.#root, randomUUID())
    try {
      mkdirSync(this.#root, { recursive: true, mode: 0o700 })
      await copy.split(sandbox, path, isWanted)
    } catch (cause) {
      this.#onError(cause)
      return void this.#remove(path)
    }
    const spare: Spare = { key, path, copy, expiry: setTimeout(() => void this.#evict(spare), UNUSED_MS_MAX).unref() }
    this.#spares.add(spare)
    for (const oldest of this.#spares) if (this.#isOverLimit()) void this.#evict(oldest)
  }

  /** Removes all copies, to free disk space. */
  async clear(): Promise<void> {
    await Promise.all([...this.#spares].map((spare) => this.#evict(spare)))
  }

  #isOverLimit(): boolean {
    const manifests = [...this.#spares].map(({ copy }) => copy.manifest)
    return (
      manifests.length > COPIES_COUNT_MAX ||
      manifests.reduce((sum, { bytes }) => sum + bytes, 0) > this.#bytesMax ||
      manifests.reduce((sum, { entries }) => sum + entries.length, 0) > ENTRIES_COUNT_MAX
    )
  }

  #evict(spare: Spare): Promise<void> {
    this.#forget(spare)
    return this.#remove(spare.path)
  }

  #forget(spare: Spare): void {
    clearTimeout(spare.expiry)
    this.#spares.delete(spare)
  }

  #remove(path: string): Promise<void> {
    return this.#remover.remove(path).catch(this.#onError)
  }
}
