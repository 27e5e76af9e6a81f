import { createCipheriv, randomBytes, randomUUID } from 'node:crypto'
import { open, rm, statfs, type FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { makePrivateDirectory } from '../../../lib/common/disk/index.ts'
import { AMPLE_BYTES, OBJECT_BYTES_MAX } from '../../protocol/index.ts'

/** After how many chunks the disk's free space is checked again. */
const CHECKED_COUNT = 64

/**
 * Local copies of the chunks that have left memory ahead of a save. The stores do not give those back to a revoked
 * member or in an outage. The file has no name and is never synced, so it rarely reaches the disk.
 */
export class Spool {
  readonly #directory: string
  readonly #key: Buffer | undefined
  #file: Promise<FileHandle> | undefined
  #slotsCount = 0
  #hasRoom: Promise<boolean> | undefined

  constructor(directory: string, isEncrypted: boolean) {
    this.#directory = directory
    this.#key = isEncrypted ? randomBytes(32) : undefined
  }

  /** Copies a whole chunk and returns its slot, or undefined if the disk cannot spare the room. */
  async add(bytes: Uint8Array): Promise<number | undefined> {
    const slot = this.#slotsCount++
    try {
      this.#file ??= this.#create()
      const file = await this.#file
      if (slot % CHECKED_COUNT === 0)
        this.#hasRoom = statfs(this.#directory).then(({ bavail, bsize }) => bavail * bsize > AMPLE_BYTES)
      if (!(await this.#hasRoom)) return undefined
      const { bytesWritten } = await file.write(this.#crypt(slot, bytes), 0, bytes.length, slot * OBJECT_BYTES_MAX)
      return bytesWritten === bytes.length ? slot : undefined
    } catch {
      // Saving must work without a local disk. The stores still have the chunk.
      return undefined
    }
  }

  async read(slot: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(OBJECT_BYTES_MAX)
    await (await this.#file)?.read(bytes, 0, bytes.length, slot * OBJECT_BYTES_MAX)
    return this.#crypt(slot, bytes)
  }

  close(): void {
    // Nothing in it is needed any more.
    this.#file?.then((file) => file.close()).catch(() => {})
  }

  async #create(): Promise<FileHandle> {
    const path = join(this.#directory, `.${randomUUID()}.tmp`)
    await makePrivateDirectory(this.#directory)
    return open(path, 'wx+', 0o600).finally(() => rm(path, { force: true }))
  }

  /** Encrypts or decrypts. Each slot is written once, so its number can be the nonce. */
  #crypt(slot: number, bytes: Uint8Array): Uint8Array {
    if (!this.#key) return bytes
    const counter = Buffer.alloc(16)
    counter.writeUInt32BE(slot)
    return createCipheriv('aes-256-ctr', this.#key, counter).update(bytes)
  }
}
