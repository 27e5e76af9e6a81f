import { randomBytes } from 'node:crypto'
import { mkdir, open, readdir, rename, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { isJobId, parseElementId, submittedIdOf, type JobId } from '../protocol/index.ts'

/** What all sandboxes together may take that a node keeps for jobs; `plugins.aem.checkpoints` says otherwise. */
export const CHECKPOINTS_BYTES_MAX = 256 * 1024 ** 3

/** The sandbox of one unit in a checkpoint. `place` is the index of the unit that will begin with it. */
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
 * Saved sandboxes of jobs that this node keeps, beside the jobs' input files, and gone with them. Each is a file that is there whole or not at all, and whose name says all that is
 * known of it.
 */
export class CheckpointFiles {
  readonly #root: string
  readonly #bytesMax: number
  /** What those will take that are being written. */
  #comingBytes = 0

  constructor(root: string, bytesMax = CHECKPOINTS_BYTES_MAX) {
    this.#root = root
    this.#bytesMax = bytesMax
  }

  /** Has `write` put it at the path that it is given, and keeps it: on disk when this resolves. `DISK_FULL` beyond what this node may keep. */
  async keep(
    unit: SavedUnit,
    { bytes, sha256 }: Pick<KeptFile, 'bytes' | 'sha256'>,
    write: (path: string) => Promise<void>,
  ): Promise<void> {
    const directory = this.#directory(unit.jobId)
    const file = join(directory, `${nameOf(unit)}${sha256}`)
    if (await stat(file).catch(() => undefined)) return
    const keptBytes = (await this.#bytes()) + this.#comingBytes
    if (keptBytes + bytes > this.#bytesMax)
      throw new RoostError(
        'DISK_FULL',
        `not enough checkpoint space: ${keptBytes} of ${this.#bytesMax} bytes are in use (plugins.aem.checkpoints)`,
      )
    const unfinished = join(directory, `${UNFINISHED}${randomBytes(8).toString('hex')}`)
    this.#comingBytes += bytes
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      await write(unfinished)
      await sync(unfinished)
      await rename(unfinished, file)
      await sync(directory)
    } catch (thrown) {
      await rm(unfinished, { force: true })
      throw diskError(thrown, 'cannot store the checkpoint', 'STORE_FAILED')
    } finally {
      this.#comingBytes -= bytes
    }
  }

  /** `RECORD_NOT_FOUND` where it is not here. */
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

  /** Removes those of a job, or of an element, that are older than this one. */
  async removeBefore(jobId: JobId, checkpoint: number): Promise<void> {
    const directory = this.#directory(jobId)
    const prefix = `${elementOf(jobId)}-`
    for (const name of await namesIn(directory))
      if (name.startsWith(prefix) && Number(name.slice(prefix.length).split('-', 1)[0]) < checkpoint)
        await rm(join(directory, name), { force: true })
  }

  /** Jobs of which something is here. */
  async jobs(): Promise<readonly JobId[]> {
    const jobIds = (await namesIn(this.#root)).filter(isJobId)
    const kept = await Promise.all(jobIds.map((jobId) => namesIn(this.#directory(jobId))))
    return jobIds.filter((_, index) => kept[index]!.length > 0)
  }

  /** Removes what a crash has left half written. Before anything is kept. */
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

/** How names begin of what is not there whole yet. */
const UNFINISHED = 'new-'

function nameOf({ jobId, checkpoint, place }: SavedUnit): string {
  return `${elementOf(jobId)}-${checkpoint}-${place}-`
}

/** The index of an element; of a job that is no array nothing. */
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
