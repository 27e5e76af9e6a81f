import { createHash, randomUUID } from 'node:crypto'
import { createReadStream, existsSync, statSync } from 'node:fs'
import { appendFile, copyFile, open, readdir, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { makePrivateDirectory, mapDiskError } from '../../lib/common/disk/index.ts'
import { KeyedMutex, RoostError } from '../../overlay/index.ts'
import { PACKAGE_BYTES_MAX, PART_BYTES, type OfferedPackage } from './messages.ts'

type Named = Pick<OfferedPackage, 'sha256' | 'format'>

/** The packages of the current offer, each as `SHA256.FORMAT`. A file gets that name only once its hash is checked. */
export class PackageStore {
  readonly #directory: string
  readonly #mutex = new KeyedMutex()

  constructor(directory: string) {
    this.#directory = directory
  }

  pathOf({ sha256, format }: Named): string {
    return join(this.#directory, `${sha256}.${format}`)
  }

  has(wanted: Named): boolean {
    return existsSync(this.pathOf(wanted))
  }

  /** Copies a local file into the store. */
  async add(file: string, format: string): Promise<Pick<OfferedPackage, 'sha256' | 'bytes'>> {
    const found = statSync(file, { throwIfNoEntry: false })
    if (!found?.isFile()) throw new RoostError('FILE_UNREADABLE', `the daemon finds no file ${file}`)
    if (found.size > PACKAGE_BYTES_MAX)
      throw new RoostError('USAGE', `${file} exceeds the limit of ${PACKAGE_BYTES_MAX / 1_048_576} MiB for a package`)
    await makePrivateDirectory(this.#directory)
    const copy = join(this.#directory, randomUUID())
    try {
      await copyFile(file, copy)
      const sha256 = await hashOf(copy)
      await rename(copy, this.pathOf({ sha256, format }))
      return { sha256, bytes: found.size }
    } catch (error) {
      await rm(copy, { force: true })
      throw mapDiskError(error, this.#directory)
    }
  }

  async read(wanted: OfferedPackage, offset: number): Promise<Uint8Array> {
    await using file = await open(this.pathOf(wanted))
    const { buffer, bytesRead } = await file.read(new Uint8Array(PART_BYTES), 0, PART_BYTES, offset)
    return buffer.subarray(0, bytesRead)
  }

  /** Returns whether the store has a package with the right hash. It deletes a damaged one. */
  async verify(wanted: OfferedPackage): Promise<boolean> {
    if (!this.has(wanted)) return false
    if ((await hashOf(this.pathOf(wanted))) === wanted.sha256) return true
    await rm(this.pathOf(wanted), { force: true })
    return false
  }

  /** Downloads a package, or the rest of it. Throws the errors of `readPart`, or `CHECKSUM_MISMATCH`. */
  download(wanted: OfferedPackage, readPart: (offset: number) => Promise<Uint8Array>): Promise<void> {
    return this.#mutex.run(wanted.sha256, async () => {
      if (this.has(wanted)) return
      await makePrivateDirectory(this.#directory)
      const partial = `${this.pathOf(wanted)}.part`
      let offset = statSync(partial, { throwIfNoEntry: false })?.size ?? 0
      while (offset < wanted.bytes) {
        const part = await readPart(offset)
        await appendFile(partial, part).catch((error: unknown) => Promise.reject(mapDiskError(error, partial)))
        offset += part.length
        if (part.length < PART_BYTES) break
      }
      if ((await hashOf(partial)) === wanted.sha256) return rename(partial, this.pathOf(wanted))
      await rm(partial)
      throw new RoostError('CHECKSUM_MISMATCH', 'the package does not have the hash that the admin signed')
    })
  }

  async keepOnly(kept: readonly Named[]): Promise<void> {
    for (const name of existsSync(this.#directory) ? await readdir(this.#directory) : [])
      if (!kept.some(({ sha256 }) => name.startsWith(sha256))) await rm(join(this.#directory, name), { force: true })
  }
}

async function hashOf(path: string): Promise<string> {
  const hash = createHash('sha256')
  for await (const data of createReadStream(path)) hash.update(data)
  return hash.digest('hex')
}
