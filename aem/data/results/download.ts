import { rmSync } from 'node:fs'
import { posix } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { diskError, isSafeName } from '../disk/index.ts'
import { TimeSlice } from '../folders/index.ts'
import {
  staysInside,
  withSuffix,
  type Destination,
  type IncomingFile,
  type Placement,
  type StagedFile,
} from './destination.ts'
import type { FileEntry, LinkEntry } from './entries.ts'
import { whyUnreadable, type FileReader } from './frames.ts'
import {
  FILES_PER_REQUEST_MAX,
  inBatches,
  unitLabel,
  type ListedEntry,
  type ResultSource,
  type ResultUnit,
} from './listing.ts'
import { linkDigest } from './local-file.ts'

export interface DownloadOptions {
  /** Returns the subdirectory for a unit's files. Default: none, which merges all units into one tree. */
  readonly directoryOf?: ((unit: ResultUnit) => string) | undefined
  /** Also creates links that lead outside. They are harmless in a sandbox, whose unit could create them itself. */
  readonly keepsAllLinks?: boolean
  /** Returns the part of a result's path that belongs to another unit, so that it needs this unit's suffix. */
  readonly variantRootOf?: (listed: ListedEntry) => string | undefined
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void
}

/** A result and its name in the destination. */
interface Target<Entry extends FileEntry | LinkEntry = FileEntry | LinkEntry> extends ListedEntry<Entry> {
  readonly name: string
  /** The file or directory that has a suffix because another unit wrote different contents under its plain name. */
  readonly variantOf: string | undefined
}

export interface Download {
  readonly placed: (Target & { readonly placement: Placement })[]
  /** The entries that did not arrive. `error` is set if that left data behind. */
  readonly skipped: (ListedEntry & { readonly reason: string; readonly error?: RoostError })[]
}

/**
 * Writes listed results to a directory. It transfers only the files that are not there yet, and carries on after a
 * failure. No file takes its name before all have arrived, so a full disk changes nothing, and throws `DISK_FULL`.
 * If units wrote different contents under one name, the first unit keeps the name and the others get a suffix.
 */
export async function download(
  source: ResultSource,
  entries: readonly ListedEntry[],
  destination: Destination,
  options: DownloadOptions = {},
): Promise<Download> {
  const downloader = new Downloader(source, destination, options)
  await downloader.run(entries)
  const order = new Map(entries.map(({ entry }, at) => [entry, at]))
  const placed = downloader.placed.sort((one, other) => order.get(one.entry)! - order.get(other.entry)!)
  return { placed, skipped: downloader.skipped }
}

class Downloader implements Download {
  readonly placed: Download['placed'] = []
  readonly skipped: Download['skipped'] = []
  readonly #source: ResultSource
  readonly #destination: Destination
  readonly #options: DownloadOptions
  /** The digests of the contents that have been seen under each name. */
  readonly #versions = new Map<string, Set<string>>()
  readonly #missing: Target<FileEntry>[] = []
  /** What has arrived, and waits for its name. */
  readonly #arrived: { readonly target: Target; readonly file?: StagedFile }[] = []
  #diskFull: RoostError | undefined
  #totalBytes = 0
  #doneBytes = 0

  constructor(source: ResultSource, destination: Destination, options: DownloadOptions) {
    this.#source = source
    this.#destination = destination
    this.#options = options
  }

  async run(entries: readonly ListedEntry[]): Promise<void> {
    const slice = new TimeSlice()
    for (const listed of entries) {
      await this.#plan(listed).catch((thrown: unknown) => this.#fail(listed, writeError(thrown)))
      if (slice.isOver) await slice.next()
    }
    const groups = Map.groupBy(this.#missing, ({ replica, unit }) => `${replica} ${unit.node}`)
    await inBatches(groups.values(), FILES_PER_REQUEST_MAX, (batch) => this.#fetch(batch))
    const diskFull = this.#diskFull
    for (const { target, file } of this.#arrived) {
      if (!diskFull) await this.#commit(target, file).catch((thrown: unknown) => this.#fail(target, writeError(thrown)))
      else if (file) rmSync(file.path, { force: true })
      if (slice.isOver) await slice.next()
    }
    this.#arrived.length = 0
    if (!diskFull) return
    this.#destination.removeCreated()
    throw new RoostError(
      'DISK_FULL',
      `nothing was fetched, because ${this.#destination.root} has no room for the results`,
      {
        cause: diskFull,
        hint: 'free some space and repeat `roost get`, or choose another directory with --to',
      },
    )
  }

  /** Handles an entry that needs no transfer, or adds it to the missing files. */
  async #plan(listed: ListedEntry): Promise<void> {
    const { entry, unit } = listed
    if (entry.type === 'skipped') {
      if (entry.isError) throw new RoostError('TRANSFER_FAILED', entry.reason, { hint: SKIPPED_HINT })
      this.skipped.push({ ...listed, reason: entry.reason })
      return
    }
    if (entry.type === 'deleted' || entry.type === 'cache') return
    if (!isSafeName(entry.name)) throw new RoostError('MESSAGE_MALFORMED', 'it is not a valid file name')
    const name = posix.join(this.#options.directoryOf?.(unit) ?? '', entry.name)
    const root = this.#options.variantRootOf?.(listed)
    if (entry.type === 'directory')
      this.#destination.makeDirectory(this.#destination.nameFor(variantName(name, root, unit)), entry.mode)
    else if (entry.type === 'file') await this.#planFile({ ...listed, entry }, name)
    else if (entry.type === 'link' && !this.#options.keepsAllLinks && !staysInside(entry))
      this.skipped.push({ ...listed, reason: `the link points outside the job's directory, to ${entry.target}` })
    else if (entry.type === 'link') {
      const target = this.#targetOf({ ...listed, entry }, name, linkDigest(entry.target))
      if (!target) return
      // A new link takes its name at once, so that no result below that name becomes a directory there.
      if (this.#destination.statsOf(target.name)) this.#arrived.push({ target })
      else await this.#commit(target)
    }
  }

  async #planFile(listed: ListedEntry<FileEntry>, name: string): Promise<void> {
    const { entry, unit, absence } = listed
    if (entry.isOmitted && absence)
      throw new RoostError(
        'RESULTS_UNAVAILABLE',
        `${absence.message}; the file (${entry.bytes} bytes) was too large for the backup`,
        { hint: absence.hint },
      )
    if (entry.isOmitted)
      throw new RoostError(
        'RESULTS_UNAVAILABLE',
        `its node is unavailable or has deleted it, and the file (${entry.bytes} bytes) was too large for the backup`,
      )
    const target = this.#targetOf(listed, name, entry.sha256 ?? unit.unitId)
    if (!target) return
    const placement = await this.#destination.placeIfKnown(target.name, entry)
    if (placement) this.placed.push({ ...target, placement })
    else {
      this.#missing.push(target)
      this.#totalBytes += entry.bytes
    }
  }

  /** Names a result. Returns undefined if another unit wrote the same contents under the same name. */
  #targetOf<Entry extends FileEntry | LinkEntry>(
    listed: ListedEntry<Entry>,
    name: string,
    digest: string,
  ): Target<Entry> | undefined {
    const root = this.#options.variantRootOf?.(listed)
    if (root !== undefined) return { ...listed, variantOf: root, name: variantName(name, root, listed.unit) }
    const versions = this.#versions.get(name) ?? new Set()
    if (versions.has(digest)) return undefined
    this.#versions.set(name, versions.add(digest))
    const variantOf = versions.size > 1 ? name : undefined
    return { ...listed, variantOf, name: variantName(name, variantOf, listed.unit) }
  }

  async #fetch(batch: readonly [Target<FileEntry>, ...Target<FileEntry>[]]): Promise<void> {
    if (this.#diskFull) return
    const [{ replica, unit }] = batch
    const files = batch.map((one) => ({ unitId: one.unit.unitId, name: one.entry.name, bytes: one.entry.bytes }))
    const reader = this.#source.read({ node: unit.node, replica, files })
    let broken: RoostError | undefined
    for (const target of batch) {
      if (this.#diskFull) break
      if (!broken) await this.#receive(reader, target).catch((thrown: unknown) => (broken = asRoostError(thrown)))
      if (broken) this.#fail(target, broken)
    }
    await reader.close()
  }

  /** Receives one file. Throws only if the stream is broken. */
  async #receive(reader: FileReader, target: Target<FileEntry>): Promise<void> {
    const file = this.#destination.receive(target.name, target.entry)
    let hasArrived = false
    try {
      for await (const chunk of reader.file(target.entry.bytes)) {
        file.write(chunk)
        this.#options.onProgress?.((this.#doneBytes += chunk.length), this.#totalBytes)
      }
      hasArrived = this.#finish(target, file)
    } catch (thrown) {
      const reason = whyUnreadable(thrown)
      if (reason === undefined) throw thrown
      this.#fail(target, new RoostError('TRANSFER_FAILED', reason, { hint: RETRY_HINT }))
    } finally {
      if (!hasArrived) file.discard()
    }
  }

  #finish(target: Target, file: IncomingFile): boolean {
    try {
      this.#arrived.push({ target, file: file.finish() })
      return true
    } catch (thrown) {
      this.#fail(target, writeError(thrown))
      return false
    }
  }

  async #commit(target: Target, file?: StagedFile): Promise<void> {
    const { name, entry } = target
    const placement = await (entry.type === 'link'
      ? this.#destination.link(name, entry)
      : this.#destination.commit(name, entry, file!))
    this.placed.push({ ...target, placement })
  }

  #fail(listed: ListedEntry, error: RoostError): void {
    if (error.code === 'DISK_FULL') this.#diskFull ??= error
    this.skipped.push({ ...listed, reason: error.message, error })
  }
}

/** Puts a unit's suffix after the `root` of a path, if there is one. */
function variantName(name: string, root: string | undefined, unit: ResultUnit): string {
  if (root === undefined) return name
  return withSuffix(root, `.roost-${unitLabel(unit).replaceAll(' ', '-')}`) + name.slice(root.length)
}

const SKIPPED_HINT = 'the remaining files are still in the sandbox; have the job pack such output into one archive'
const RETRY_HINT = 'repeat `roost get` to fetch the remaining files'

function writeError(thrown: unknown): RoostError {
  if (thrown instanceof RoostError) return thrown
  const { code, message } = diskError(thrown, 'it could not be written', 'DIRECTORY_UNWRITABLE')
  const hint = "check the destination's permissions and free space, or choose another with --to"
  return new RoostError(code, message, { cause: thrown, hint })
}
