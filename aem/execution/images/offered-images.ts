import { createHash } from 'node:crypto'
import { createReadStream, readdirSync, statSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { isImageName } from '../../protocol/index.ts'

/** How many images a node offers, in alphabetical order. Other nodes store the names in its descriptor. */
const IMAGES_OFFERED_MAX = 32
/** How many hashes of archives and layers are cached. */
const HASHES_COUNT_MAX = 4_096

/**
 * The images in the operator's directory, named without their archive suffix. The directory is read again whenever it
 * changes.
 */
export class OfferedImages {
  readonly #directory: string | undefined
  readonly #hashes = new Map<string, string>()
  #seenMs: number | undefined
  #paths: ReadonlyMap<string, string> = new Map()

  constructor(directory: string | undefined) {
    this.#directory = directory
  }

  /** The path of each image, by name. */
  get paths(): ReadonlyMap<string, string> {
    if (this.#directory === undefined) return this.#paths
    const changedMs = statSync(this.#directory, { throwIfNoEntry: false })?.mtimeMs
    if (changedMs !== this.#seenMs) this.#paths = changedMs === undefined ? new Map() : read(this.#directory)
    this.#seenMs = changedMs
    return this.#paths
  }

  /** Hashes a file, caching the result by inode, size and change time. */
  async sha256Of(file: string): Promise<string> {
    const { ino, size, ctimeNs } = await stat(file, { bigint: true })
    const state = `${ino} ${size} ${ctimeNs}`
    const known = this.#hashes.get(state)
    if (known) return known
    const hash = createHash('sha256')
    await pipeline(createReadStream(file), hash)
    const sha256 = hash.digest('hex')
    if (this.#hashes.size >= HASHES_COUNT_MAX) this.#hashes.clear()
    this.#hashes.set(state, sha256)
    return sha256
  }
}

function read(directory: string): ReadonlyMap<string, string> {
  const named = readdirSync(directory)
    .toSorted()
    .map((entry) => [entry.replace(/\.(tar(\.(gz|zst))?|tgz)$/, ''), join(directory, entry)] as const)
    .filter(([name]) => isImageName(name))
  return new Map([...new Map(named)].slice(0, IMAGES_OFFERED_MAX))
}
