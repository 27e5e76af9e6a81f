import { randomUUID } from 'node:crypto'
import { chmodSync, existsSync, mkdirSync, readdirSync, renameSync, rmdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { ENTRIES_COUNT_MAX } from '../../data/folders/index.ts'
import { moveBaseline, type Sandbox } from '../results/index.ts'
import { Remover } from '../system/index.ts'
import type { WorkingCopy } from './working-copy.ts'

/** Enough for an array that uses every core, and for a few other folders. */
const COPIES_COUNT_MAX = availableParallelism() + 8
const UNUSED_MS_MAX = 86_400_000
/** How long a copy that no unit can reach counts as intact. The machine's owner may delete files to free space. */
const UNSCANNED_MS_MAX = 3_600_000

/** A working copy, and what is known about it as it passes from unit to unit. */
export interface TrackedCopy {
  readonly copy: WorkingCopy
  /** Whether a process may have outlived one of the copy's units, and can still write to it. */
  readonly isExposed: boolean
  /** The number of amendments to the stored baseline, if that has exactly the copy's stamps. */
  readonly amendmentsCount: number | undefined
}

interface Spare extends TrackedCopy {
  /** Says which units may take the copy. */
  readonly key: string
  readonly path: string
  readonly scannedAtMs: number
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

  /** Moves a matching copy and its baseline to `sandbox`, which must be empty. Returns undefined if there is none. */
  take(key: string, sandbox: Sandbox): (TrackedCopy & { readonly isIntact: boolean }) | undefined {
    const spare = [...this.#spares].findLast((one) => one.key === key)
    if (spare === undefined) return undefined
    const { path, copy, isExposed, amendmentsCount, scannedAtMs } = spare
    this.#forget(spare)
    try {
      renameSync(sandboxAt(path).work, sandbox.work)
      chmodSync(sandbox.work, 0o700)
      moveBaseline(sandboxAt(path), sandbox)
      rmdirSync(path)
    } catch (thrown) {
      void this.#remove(path)
      throw thrown
    }
    const isIntact = !isExposed && Math.abs(Date.now() - scannedAtMs) < UNSCANNED_MS_MAX
    return { copy, isExposed, amendmentsCount, isIntact }
  }

  /** Keeps the files that `split` takes out of a sealed unit's sandbox. If that fails, the sandbox keeps them. */
  async put(key: string, sandbox: Sandbox, tracked: TrackedCopy, split: (to: string) => Promise<void>): Promise<void> {
    const path = join(this.#root, randomUUID())
    try {
      mkdirSync(path, { recursive: true, mode: 0o700 })
      await split(sandboxAt(path).work)
      if (tracked.amendmentsCount !== undefined) moveBaseline(sandbox, sandboxAt(path))
    } catch (cause) {
      this.#onError(cause)
      return void this.#remove(path)
    }
    const expiry = setTimeout(() => void this.#evict(spare), UNUSED_MS_MAX).unref()
    const spare: Spare = { ...tracked, key, path, scannedAtMs: Date.now(), expiry }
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

function sandboxAt(path: string): Sandbox {
  return { path, work: join(path, 'work') }
}
