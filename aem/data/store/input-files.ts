import { hash } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { mkdir, readdir, rm, stat, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { toWebStream } from '../../../lib/common/streams/index.ts'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { isJobId, SECRETS_INPUT, type InputFile, type JobId } from '../../protocol/index.ts'
import { requireCipher, SECRETS_BYTES_MAX, type DiskCipher } from '../../secrets/index.ts'

/** The limit on encrypted secrets, with room for the cipher's nonce and tag. */
const STORED_SECRETS_BYTES_MAX = SECRETS_BYTES_MAX + 1_024

/**
 * Stores jobs' input files, which must be on disk before a job is acknowledged. Each job has a directory in which files
 * are named by their hash, so user-supplied names never reach the file system. Secrets are encrypted.
 */
export class InputFiles {
  readonly #root: string
  readonly #cipher: DiskCipher | undefined
  readonly #mayHaveSecrets = new Set<JobId>()
  #hasScanned = false

  constructor(root: string, cipher?: DiskCipher) {
    this.#cipher = cipher
    this.#root = root
  }

  /** Writes and syncs a job's input files. Throws `JOB_MALFORMED`, storing nothing, if they do not match `inputs`. */
  async write(jobId: JobId, inputs: readonly InputFile[], bytesOf: ReadonlyMap<string, Uint8Array>): Promise<void> {
    if (inputs.length === 0) return
    for (const input of inputs) checkBytes(input, bytesOf.get(input.name))
    const directory = this.#directory(jobId)
    const isNew = !existsSync(directory)
    try {
      await mkdir(directory, { recursive: true, mode: 0o700 })
      for (const { name, sha256 } of inputs) {
        const bytes = bytesOf.get(name)!
        const stored = name === SECRETS_INPUT ? requireCipher(this.#cipher).encrypt(bytes) : bytes
        await writeFileAtomic(join(directory, sha256), stored)
      }
    } catch (thrown) {
      // An earlier copy may count towards the majority.
      if (isNew) await rm(directory, { recursive: true, force: true })
      throw diskError(thrown, 'cannot store the input files', 'STORE_FAILED')
    } finally {
      if (inputs.some(({ name }) => name === SECRETS_INPUT)) this.#mayHaveSecrets.add(jobId)
    }
  }

  async read(jobId: JobId, input: InputFile): Promise<ReadableStream<Uint8Array>> {
    const file = join(this.#directory(jobId), input.sha256)
    try {
      await stat(file)
    } catch (cause) {
      throw new RoostError(
        'RECORD_NOT_FOUND',
        `the input file ${JSON.stringify(input.name)} is no longer stored on this node`,
        {
          cause,
        },
      )
    }
    if (input.name === SECRETS_INPUT)
      return new Blob([requireCipher(this.#cipher).decrypt(await readFile(file))]).stream()
    return toWebStream(createReadStream(file))
  }

  /** Returns the jobs whose secrets may be stored here. After a restart, that is at first every job with files. */
  async mayHaveSecrets(): Promise<ReadonlySet<JobId>> {
    if (!this.#hasScanned)
      for (const name of await namesIn(this.#root)) if (isJobId(name)) this.#mayHaveSecrets.add(name)
    this.#hasScanned = true
    return new Set(this.#mayHaveSecrets)
  }

  /** Leaves a job that was submitted without secrets out of `mayHaveSecrets`. */
  noteNoSecrets(jobId: JobId): void {
    this.#mayHaveSecrets.delete(jobId)
  }

  /** Returns when a job's secrets were stored, in Unix milliseconds, or undefined if they are not. */
  async secretsStoredAtMs(jobId: JobId): Promise<number | undefined> {
    return this.#withSecrets(jobId, async ([found]) => {
      if (found) this.#mayHaveSecrets.add(jobId)
      return found?.mtimeMs
    })
  }

  /** Deletes a job's secrets. Its other files stay, for `roost rerun --same`. */
  async removeSecrets(jobId: JobId): Promise<void> {
    await this.#withSecrets(jobId, async (found) => {
      for (const { path } of found) await rm(path, { force: true })
    })
  }

  /**
   * Finds a job's secrets, and takes it out of `mayHaveSecrets` unless that fails or they are written again meanwhile. The
   * job's log may be gone, so they are recognised as the file that, being encrypted, does not have its name as its hash.
   */
  async #withSecrets<Result>(
    jobId: JobId,
    use: (found: readonly { readonly path: string; readonly mtimeMs: number }[]) => Promise<Result>,
  ): Promise<Result> {
    this.#mayHaveSecrets.delete(jobId)
    try {
      const found = []
      for (const name of (await namesIn(this.#directory(jobId))).filter((one) => /^[0-9a-f]{64}$/.test(one))) {
        const path = join(this.#directory(jobId), name)
        const { size, mtimeMs } = await stat(path)
        if (size <= STORED_SECRETS_BYTES_MAX && hash('sha256', await readFile(path)) !== name)
          found.push({ path, mtimeMs })
      }
      return await use(found)
    } catch (thrown) {
      this.#mayHaveSecrets.add(jobId)
      throw diskError(thrown, `cannot delete the secrets of job ${jobId}`, 'STORE_FAILED')
    }
  }

  /** Removes a job's files. Checks for them first, because most jobs have none and `rm` is ten times slower. */
  async remove(jobId: JobId): Promise<void> {
    const directory = this.#directory(jobId)
    if (existsSync(directory)) await rm(directory, { recursive: true, force: true })
    this.#mayHaveSecrets.delete(jobId)
  }

  /** Removes the files of all jobs not in `known`, which a crash can leave behind. */
  async sweep(known: ReadonlySet<JobId>): Promise<void> {
    for (const name of await namesIn(this.#root)) if (isJobId(name) && !known.has(name)) await this.remove(name)
  }

  #directory(jobId: JobId): string {
    return join(this.#root, jobId)
  }
}

async function namesIn(directory: string): Promise<string[]> {
  return existsSync(directory) ? readdir(directory) : []
}

function checkBytes(input: InputFile, bytes: Uint8Array | undefined): void {
  const fault =
    bytes === undefined
      ? 'was not uploaded with the job'
      : bytes.length !== input.bytes
        ? `has ${bytes.length} bytes, but the signed size is ${input.bytes}`
        : hash('sha256', bytes) !== input.sha256
          ? 'does not match its signed checksum'
          : undefined
  if (fault) throw new RoostError('JOB_MALFORMED', `the input file ${JSON.stringify(input.name)} ${fault}`)
}
