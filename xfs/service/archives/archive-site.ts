import { randomBytes } from 'node:crypto'
import { mkdir, mkdtemp, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { sizeText } from '../../../lib/terminal/index.ts'
import { RoostError, Semaphore } from '../../../overlay/index.ts'
import { ArchiveCommands, type CommandsOptions } from './archive-commands.ts'
import { requireKeeping } from './keeping.ts'

/** What follows the volume's id in a bundle's name. */
const BUNDLE_SUFFIX = /^-\d{8}T\d{9}Z-[0-9a-f]{8}\.tar$/
/** The space that a bundle leaves free on the spool's disk, which may also hold the daemon's own data. */
const SPARE_BYTES = 64 * 2 ** 20

interface SiteOptions extends CommandsOptions {
  readonly transfer: string
  readonly volumeId: string
}

/** Moves the bundles of one transfer between its spool and an archive, which sees only names that roost has made up. */
export class ArchiveSite {
  /** The local file that `put` stores and then deletes. */
  readonly outgoing: string
  readonly #options: SiteOptions
  readonly #directory: string
  readonly #commands: ArchiveCommands
  readonly #restoring: Semaphore
  readonly #admitting = new Semaphore(1)
  readonly #using = new Semaphore(1)
  /** The fetches that have a place in the spool. */
  readonly #admitted = new Set<Promise<unknown>>()
  readonly #unfinished = new Set<Promise<unknown>>()
  #keeping: Promise<void> | undefined

  private constructor(options: SiteOptions, directory: string) {
    this.#options = options
    this.#directory = directory
    this.#commands = new ArchiveCommands(options, directory)
    this.#restoring = new Semaphore(options.archive.parallelCount)
    this.outgoing = join(directory, 'out.tar')
  }

  static async open(options: SiteOptions): Promise<ArchiveSite> {
    const directory = spoolOf(options)
    await rm(directory, { recursive: true, force: true })
    await mkdir(directory, { recursive: true, mode: 0o700 })
    // A command of a daemon that was killed may still be writing to its own path.
    return new ArchiveSite(options, await mkdtemp(join(directory, 'try-')))
  }

  /** Returns a name that was never used. A volume's bundles sort by age. */
  nameBundle(): string {
    const time = new Date().toISOString().replace(/[-:.]/g, '')
    return `${this.#options.volumeId}-${time}-${randomBytes(4).toString('hex')}.tar`
  }

  async requireRoom(bytes: number): Promise<void> {
    const { name, spool } = this.#options.archive
    if ((await this.#freeBytes()) >= bytes) return
    throw new RoostError('TRANSFER_FAILED', `${spool} has no room for a copy of ${sizeText(bytes)}`, {
      hint: `the machine's owner can set plugins.xfs.archives.${name}.spool to a directory on a larger disk`,
    })
  }

  /** Checks whether this much more may be spooled beside other bundles. Together they take half of the free space. */
  async hasRoomToSpare(bytes: number): Promise<boolean> {
    const freeBytes = await this.#freeBytes()
    return this.#options.state.reservedBytes + bytes <= freeBytes / 2
  }

  async put(bundle: string): Promise<void> {
    this.#requireOwn(bundle)
    await this.#commands.put(bundle, this.outgoing)
    await rm(this.outgoing, { force: true })
  }

  /** Throws unless the archive can be trusted with an only copy. The first call starts the trial. */
  async requireKeeping(): Promise<void> {
    const { state, archive } = this.#options
    if (state.isKeeping) return
    await (this.#keeping ??= track(this.#unfinished, requireKeeping(this.#commands, archive.name, this.#directory)))
    state.isKeeping = true
  }

  /**
   * Fetches a bundle that is known to have at least `bytes`, and lends its local file to `use`. Ask for all bundles at
   * once: their restores then start together, and they are fetched side by side, but used one at a time.
   */
  fetch<Result>(bundle: string, bytes: number, use: (path: string) => Promise<Result>): Promise<Result> {
    const likelyBytes = Math.max(bytes, this.#options.archive.bundleBytes)
    return track(this.#unfinished, this.#fetch(bundle, likelyBytes, use))
  }

  /** Returns the error for something that went wrong in the archive. */
  failure(what: string, cause?: unknown): RoostError {
    return this.#commands.failure(what, cause)
  }

  /** Waits for the fetches, so abort the signal first. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#unfinished)
    await rm(spoolOf(this.#options), { recursive: true, force: true })
  }

  async #fetch<Result>(bundle: string, bytes: number, use: (path: string) => Promise<Result>): Promise<Result> {
    this.#requireOwn(bundle)
    await this.#restoring.run(() => this.#commands.restore(bundle))
    const { getting } = await this.#admitting.run(async () => {
      while (!(await this.#mayAdmit(bytes))) await Promise.any(this.#admitted.size > 0 ? this.#admitted : [undefined])
      return { getting: track(this.#admitted, this.#get(bundle, bytes, use)) }
    })
    return getting
  }

  async #mayAdmit(bytes: number): Promise<boolean> {
    if (this.#admitted.size === 0) return true
    return this.#admitted.size < this.#options.archive.parallelCount && this.hasRoomToSpare(bytes)
  }

  async #get<Result>(bundle: string, bytes: number, use: (path: string) => Promise<Result>): Promise<Result> {
    const { state, signal } = this.#options
    const path = join(this.#directory, `in-${randomBytes(8).toString('hex')}.tar`)
    state.reservedBytes += bytes
    try {
      await this.#commands.get(bundle, path)
      return await this.#using.run(() => {
        signal.throwIfAborted()
        return use(path)
      })
    } finally {
      state.reservedBytes -= bytes
      await rm(path, { force: true })
    }
  }

  async #freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.#directory)
    return bavail * bsize - SPARE_BYTES
  }

  /** The name of a stored bundle comes from the catalog, which other machines keep. */
  #requireOwn(bundle: string): void {
    const { volumeId } = this.#options
    if (
      !/^[a-z0-9][\w-]*$/.test(volumeId) ||
      !bundle.startsWith(volumeId) ||
      !BUNDLE_SUFFIX.test(bundle.slice(volumeId.length))
    )
      throw this.failure(`${JSON.stringify(bundle)} is not a bundle of this volume`)
  }
}

/** Keeps a promise of the task's end, which never rejects, in a set for as long as the task runs. */
function track<Result>(running: Set<Promise<unknown>>, task: Promise<Result>): Promise<Result> {
  const ended: Promise<unknown> = Promise.allSettled([task]).then(() => running.delete(ended))
  running.add(ended)
  return task
}

function spoolOf({ archive, transfer }: SiteOptions): string {
  return join(archive.spool, `roost-spool-${transfer}`)
}
