import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { runProgram } from '../../../lib/common/index.ts'
import { sizeText } from '../../../lib/terminal/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { Archive } from './settings.ts'

/** What follows the volume's id in a bundle's name. */
const BUNDLE_SUFFIX = /^-\d{8}T\d{9}Z-[0-9a-f]{8}\.tar$/
/** How much of a failed command's last line the member sees. */
const QUOTED_CHARS_MAX = 300
/** The space that a bundle leaves free on the spool's disk, which may also hold the daemon's own data. */
const SPARE_BYTES = 64 * 2 ** 20

interface SiteOptions {
  readonly archive: Archive
  readonly transfer: string
  readonly volumeId: string
  readonly log: Log
  readonly signal: AbortSignal
}

/** Runs an archive's commands for one transfer. They see only names that roost has made up. */
export class ArchiveSite {
  /** The local file that `put` stores and then deletes, and the one that `get` replaces. */
  readonly outgoing: string
  readonly incoming: string
  readonly #options: SiteOptions

  private constructor(options: SiteOptions, directory: string) {
    this.#options = options
    this.outgoing = join(directory, 'out.tar')
    this.incoming = join(directory, 'in.tar')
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
    const { bavail, bsize } = await statfs(spool)
    if (bavail * bsize >= bytes + SPARE_BYTES) return
    throw new RoostError('TRANSFER_FAILED', `${spool} has no room for a copy of ${sizeText(bytes)}`, {
      hint: `the machine's owner can set plugins.xfs.archives.${name}.spool to a directory on a larger disk`,
    })
  }

  async put(bundle: string): Promise<void> {
    await this.#run('put', bundle, this.outgoing)
    await rm(this.outgoing, { force: true })
  }

  async get(bundle: string): Promise<void> {
    await rm(this.incoming, { force: true })
    await this.#run('get', bundle, this.incoming)
    if (!existsSync(this.incoming)) throw this.failure(`its get command did not deliver ${bundle}`)
  }

  /** Returns the error for something that went wrong in the archive. */
  failure(what: string, cause?: unknown): RoostError {
    return new RoostError('TRANSFER_FAILED', `archive ${this.#options.archive.name}: ${what}`, {
      cause,
      hint: "run the command again, or ask the owner of the archive's machine, whose log has the details",
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return rm(spoolOf(this.#options), { recursive: true, force: true })
  }

  async #run(verb: 'put' | 'get', bundle: string, file: string): Promise<void> {
    const { archive, volumeId, log, signal } = this.#options
    // The name of a stored bundle comes from the catalog, which other machines keep.
    if (
      !/^[a-z0-9][\w-]*$/.test(volumeId) ||
      !bundle.startsWith(volumeId) ||
      !BUNDLE_SUFFIX.test(bundle.slice(volumeId.length))
    )
      throw this.failure(`${JSON.stringify(bundle)} is not a bundle of this volume`)
    const [program, ...args] = archive[verb].map((word) =>
      word.replace(/\{file\}|\{name\}/g, (field) => (field === '{file}' ? file : bundle)),
    )
    const { failure, stderr } = await runProgram(program!, args, { timeoutMs: Infinity, truncates: true, signal })
    signal.throwIfAborted()
    if (failure === undefined) return
    log.warn({ archive: archive.name, verb, bundle, failure, stderr }, "an archive's command failed")
    const said = stderr.trim().split('\n').at(-1)!.slice(-QUOTED_CHARS_MAX)
    throw this.failure(`its ${verb} command ${failure} for ${bundle}${said && `: ${said}`}`)
  }
}

function spoolOf({ archive, transfer }: SiteOptions): string {
  return join(archive.spool, `roost-spool-${transfer}`)
}
