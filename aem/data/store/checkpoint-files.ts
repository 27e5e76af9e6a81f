import { randomBytes } from 'node:crypto'
import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { isJobId, parseElementId, submittedIdOf, type JobId } from '../../protocol/index.ts'

/** Default limit on the total size of a node's checkpoints. `plugins.aem.checkpoints` overrides it. */
export const CHECKPOINTS_BYTES_MAX = 256 * 1024 ** 3

/** Identifies one unit's sandbox in a checkpoint. `place` is the index of the unit that will resume from it. */
export interface SavedUnit {
  readonly jobId: JobId
  readonly checkpoint: number
  readonly place: number
}

export interface KeptFile {
  readonly path: string
  readonly bytes: number
  readonly sha256: string
}

/**
 * Stores sandbox archives next to each job's input files, so that they are removed together. Each archive is written
 * atomically, and its file name holds all its metadata.
 */
export class CheckpointFiles {
  readonly #root: string
  readonly #bytesMax: number
  readonly #lentBytes: () => number
  /** Total size of the archives that are being written. */
  #incomingBytes = 0

  /** `lentBytes` returns the disk space that the machine's owner lends to jobs. */
  constructor(root: string, bytesMax = CHECKPOINTS_BYTES_MAX, lentBytes = (): number => Infinity) {
    this.#lentBytes = lentBytes
    this.#root = root
    this.#bytesMax = bytesMax
  }

  /**
   * Stores the archive that `write` creates at the given path. It is on disk when this resolves. Throws `DISK_FULL` if
   * it would exceed the size limit.
   */
  async keep(
    unit: SavedUnit,
    { bytes, sha256 }: Pick<KeptFile, 'bytes' | 'sha256'>,
    write: (path: string) => Promise<void>,
  ): Promise<void> {
    const directory = this.#directory(unit.jobId)
    const file = join(directory, `${nameOf(unit)}${sha256}`)
    const syncDirectories = (): Promise<unknown> => Promise.all([directory, dirname(directory), this.#root].map(sync))
    if (await stat(file).catch(() => undefined)) {
      // The call that stored it may have failed at this step, or may not have finished it.
      await syncDirectories().catch((thrown: unknown) => Promise.reject(cannotStore(thrown)))
      return
    }
    const keptBytes = (await this.#bytes()) + this.#incomingBytes
    if (keptBytes + bytes > this.#bytesMax)
      throw new RoostError(
        'DISK_FULL',
        `not enough checkpoint space: ${keptBytes} of ${this.#bytesMax} bytes are in use (plugins.aem.checkpoints)`,
      )
    if (keptBytes + bytes > this.#lentBytes())
      throw new RoostError('DISK_FULL', 'the checkpoint does not fit in the disk space that this node lends')
    const unfinished = join(directory, `${UNFINISHED}${randomBytes(8).toString('hex')}`)
    this.#incomingBytes += bytes
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      await write(unfinished)
      await sync(unfinished)
      await rename(unfinished, file)
      await syncDirectories()
    } catch (thrown) {
      await rm(unfinished, { force: true })
      throw cannotStore(thrown)
    } finally {
      this.#incomingBytes -= bytes
    }
  }

  /** Returns a stored archive, or throws `RECORD_NOT_FOUND`. */
  async find(unit: SavedUnit): Promise<KeptFile> {
    const directory = this.#directory(unit.jobId)
    const name = (await namesIn(directory)).find((one) => one.startsWith(nameOf(unit)))
    if (name === undefined)
      throw new RoostError(
        'RECORD_NOT_FOUND',
        `checkpoint ${unit.checkpoint} of job ${unit.jobId} is not stored on this node`,
      )
    const path = join(directory, name)
    return { path, bytes: (await stat(path)).size, sha256: name.slice(nameOf(unit).length) }
  }

  /** Removes the archives of a job or array element that are older than `checkpoint`. */
  async removeBefore(jobId: JobId, checkpoint: number): Promise<void> {
    const directory = this.#directory(jobId)
    const prefix = `${elementOf(jobId)}-`
    for (const name of await namesIn(directory))
      if (name.startsWith(prefix) && Number(name.slice(prefix.length).split('-', 1)[0]) < checkpoint)
        await rm(join(directory, name), { force: true })
  }

  /** Returns the jobs that have archives on this node. */
  async jobs(): Promise<readonly JobId[]> {
    const jobIds = (await namesIn(this.#root)).filter(isJobId)
    const kept = await Promise.all(jobIds.map((jobId) => namesIn(this.#directory(jobId))))
    return jobIds.filter((_, index) => kept[index]!.length > 0)
  }

  /** Removes partial files left by a crash. Must be called before the first `keep`. */
  async sweep(): Promise<void> {
    for (const jobId of await this.jobs()) {
      const directory = this.#directory(jobId)
      for (const name of await namesIn(directory))
        if (name.startsWith(UNFINISHED)) await rm(join(directory, name), { force: true })
    }
  }

  async remove(jobId: JobId): Promise<void> {
    await rm(this.#directory(jobId), { recursive: true, force: true })
  }

  async #bytes(): Promise<number> {
    let bytes = 0
    for (const jobId of await this.jobs()) {
      const directory = this.#directory(jobId)
      for (const name of (await namesIn(directory)).filter((one) => !one.startsWith(UNFINISHED)))
        bytes += await stat(join(directory, name)).then(
          ({ size }) => size,
          () => 0,
        )
    }
    return bytes
  }

  #directory(jobId: JobId): string {
    return join(this.#root, submittedIdOf(jobId), 'checkpoints')
  }
}

/** File name prefix of incomplete archives. */
const UNFINISHED = 'new-'

function cannotStore(thrown: unknown): RoostError {
  return diskError(thrown, 'cannot store the checkpoint', 'STORE_FAILED')
}

function nameOf({ jobId, checkpoint, place }: SavedUnit): string {
  return `${elementOf(jobId)}-${checkpoint}-${place}-`
}

/** Returns the index of an array element, or an empty string for other jobs. */
function elementOf(jobId: JobId): string {
  return String(parseElementId(jobId)?.element ?? '')
}

async function namesIn(directory: string): Promise<string[]> {
  return readdir(directory).catch((): string[] => [])
}

async function sync(path: string): Promise<void> {
  const handle = await open(path, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
