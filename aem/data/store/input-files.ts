import { createHash } from 'node:crypto'
import { createReadStream, existsSync } from 'node:fs'
import { mkdir, readdir, rm, stat, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { toWebStream } from '../../../lib/common/streams/index.ts'
import { writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import { isJobId, SECRETS_INPUT, type InputFile, type JobId } from '../../protocol/index.ts'
import { requireCipher, type DiskCipher } from '../../secrets/index.ts'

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
      // An earlier copy may count towards the majority.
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

  /** Removes a job's files. Checks for them first, because most jobs have none and `rm` is ten times slower. */
  async remove(jobId: JobId): Promise<void> {
    const directory = this.#directory(jobId)
    if (existsSync(directory)) await rm(directory, { recursive: true, force: true })
  }

  /** Removes the files of all jobs not in `known`, which a crash can leave behind. */
  async sweep(known: ReadonlySet<JobId>): Promise<void> {
    const names = await readdir(this.#root).catch((): string[] => [])
    for (const name of names) if (isJobId(name) && !known.has(name)) await this.remove(name)
  }

  #directory(jobId: JobId): string {
    return join(this.#root, jobId)
  }
}

function checkBytes(input: InputFile, bytes: Uint8Array | undefined): void {
  const fault =
    bytes === undefined
      ? 'was not uploaded with the job'
      : bytes.length !== input.bytes
        ? `has ${bytes.length} bytes, but the signed size is ${input.bytes}`
        : createHash('sha256').update(bytes).digest('hex') !== input.sha256
          ? 'does not match its signed checksum'
          : undefined
  if (fault) throw new RoostError('JOB_MALFORMED', `the input file ${JSON.stringify(input.name)} ${fault}`)
}
