import { hash } from 'node:crypto'
import { createReadStream, existsSync, readdirSync, rmdirSync } from 'node:fs'
import { mkdir, readdir, rm, stat, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { toWebStream } from '../../../lib/common/streams/index.ts'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { isJobId, SECRETS_INPUT, type InputFile, type JobId } from '../../protocol/index.ts'
import { requireCipher, SECRETS_BYTES_MAX, type DiskCipher } from '../../secrets/index.ts'
import { unlessMissing } from './chunk-packs.ts'

/** The limit on encrypted secrets, with room for the cipher's nonce and tag. */
const STORED_SECRETS_BYTES_MAX = SECRETS_BYTES_MAX + 1_024

/**
 * Stores jobs' input files, which must be on disk before a job is acknowledged. Each job has a directory in which files
 * are named by their hash, so user-supplied names never reach the file system. Secrets are encrypted.
 */
export class InputFiles {
  readonly #root: string
  readonly #cipher: DiskCipher | undefined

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
      // An earlier copy may be named in the job's log.
      if (isNew) await rm(directory, { recursive: true, force: true })
      throw diskError(thrown, 'cannot store the input files', 'STORE_FAILED')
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

  /** Reads a job's files, by their hashes. Throws `RECORD_NOT_FOUND` or `OBJECT_CORRUPT` unless all are intact. */
  async readAll(jobId: JobId, inputs: readonly InputFile[]): Promise<Map<string, Uint8Array>> {
    const files = new Map<string, Uint8Array>()
    for (const input of inputs) {
      const bytes = await buffer(await this.read(jobId, input))
      if (hash('sha256', bytes) !== input.sha256)
        throw new RoostError('OBJECT_CORRUPT', `the stored input file ${JSON.stringify(input.name)} is damaged`)
      files.set(input.sha256, bytes)
    }
    return files
  }

  /** Lists the jobs that have files here, with the Unix time in milliseconds at which those last changed. */
  async list(): Promise<Map<JobId, number>> {
    const jobs = new Map<JobId, number>()
    for (const name of (await namesIn(this.#root)).filter(isJobId)) {
      const status = await stat(this.#directory(name)).catch(unlessMissing)
      if (status) jobs.set(name, status.mtimeMs)
    }
    return jobs
  }

  /**
   * Deletes a job's secrets. Its other files stay, for `roost rerun --same`. The job's log may be gone, so the secrets are
   * recognised as the file that, being encrypted, does not have its name as its hash.
   */
  removeSecrets(jobId: JobId): Promise<void> {
    return this.#removeWhere(
      jobId,
      async (path, name) =>
        (await stat(path)).size <= STORED_SECRETS_BYTES_MAX && hash('sha256', await readFile(path)) !== name,
    )
  }

  /** Deletes a job's input files and secrets, and nothing else that its directory holds. */
  async removeFiles(jobId: JobId): Promise<void> {
    await this.#removeWhere(jobId, async () => true)
    const directory = this.#directory(jobId)
    if (existsSync(directory) && readdirSync(directory).length === 0) rmdirSync(directory)
  }

  async #removeWhere(jobId: JobId, isUnwanted: (path: string, name: string) => Promise<boolean>): Promise<void> {
    try {
      for (const name of (await namesIn(this.#directory(jobId))).filter((one) => /^[0-9a-f]{64}$/.test(one))) {
        const path = join(this.#directory(jobId), name)
        if (await isUnwanted(path, name)) await rm(path, { force: true })
      }
    } catch (thrown) {
      throw diskError(thrown, `cannot delete the inputs of job ${jobId}`, 'STORE_FAILED')
    }
  }

  /** Removes a job's files. Checks for them first, because most jobs have none and `rm` is ten times slower. */
  async remove(jobId: JobId): Promise<void> {
    const directory = this.#directory(jobId)
    if (existsSync(directory)) await rm(directory, { recursive: true, force: true })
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
