import { posix } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import { FuseError } from '../fuse/index.ts'
import { RecoveredFile, type Writes } from '../journal/index.ts'

/** How much a mount recovers before it accepts no more writes, so that a program that ignores errors cannot fill the disk. */
const KEPT = { filesCountMax: 1_000, bytesMax: 2 ** 30 } as const

export interface RecoveryOptions {
  readonly volume: string
  /** The directory of the volume to mount. */
  readonly path: string
  /** The local directory for writes that cannot be saved. */
  readonly recoveryDirectory: string
  log(message: string): void
}

interface Pending {
  readonly file: RecoveredFile
  writes(): Writes
  onKept?(): void
}

/** Keeps the accepted writes that cannot be saved: in recovered files, or in memory while the local disk fails too. */
export class Recovery {
  /** Why some writes are only in memory, if any are. */
  problem: string | undefined
  readonly #options: RecoveryOptions
  readonly #pending = new Set<Pending>()
  readonly #kept = new Set<RecoveredFile>()
  #flushing: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(options: RecoveryOptions) {
    this.#options = options
  }

  get directory(): string {
    return this.#options.recoveryDirectory
  }

  /** Names a recovered file for a path in the mount. */
  fileFor(path: string, cause: unknown, isAppend: boolean): RecoveredFile {
    const { volume, path: root } = this.#options
    const reason = asRoostError(cause).message
    return new RecoveredFile(this.directory, { volume, path: posix.resolve(root, path), reason, isAppend })
  }

  /** Resolves after the first attempt, and never rejects. */
  keep(pending: Pending): Promise<void> {
    this.#pending.add(pending)
    return this.flush()
  }

  /** Tries to write all that is still in memory. It never rejects. */
  flush(): Promise<void> {
    this.#flushing = this.#flushing.then(() => this.#writePending())
    return this.#flushing
  }

  /** Makes further writes fail, because the process is about to exit. */
  close(): void {
    this.#isClosed = true
  }

  /** Throws if another write might be neither saved nor kept. */
  requireOpen(): void {
    if (this.#isClosed || this.problem) throw new FuseError('EIO', this.problem ?? 'the mount accepts no more writes')
  }

  #noteKept(file: RecoveredFile): void {
    this.#kept.add(file)
    const keptBytes = [...this.#kept].reduce((sum, one) => sum + one.keptBytes, 0)
    if (this.#isClosed || (this.#kept.size < KEPT.filesCountMax && keptBytes < KEPT.bytesMax)) return
    this.#isClosed = true
    this.#options.log(`too much has gone to ${this.directory}, so all writes fail; remove the cause and mount again`)
  }

  async #writePending(): Promise<void> {
    let problem: string | undefined
    for (const pending of this.#pending)
      try {
        await pending.file.add(pending.writes())
        this.#pending.delete(pending)
        pending.onKept?.()
        this.#noteKept(pending.file)
      } catch (thrown) {
        problem = `refused writes are only in memory until ${this.directory} can be written: ${asRoostError(thrown).message}`
      }
    if (problem && !this.problem) this.#options.log(problem)
    this.problem = problem
  }
}
