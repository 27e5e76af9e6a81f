import { hash } from 'node:crypto'
import { renameSync, statSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { diskError, resolveWithin } from '../../data/disk/index.ts'
import { isRegistryImage, type UnitOrder, trustDomainOf } from '../../protocol/index.ts'
import type { Isolator } from '../isolation/index.ts'
import { Remover } from '../system/index.ts'
import { unusable, type Image } from './image.ts'
import { readLayers, readTree, type Layers } from './layers.ts'
import { OfferedImages } from './offered-images.ts'
import { unpack } from './unpack.ts'
import { BlobCache } from './blob-cache.ts'
import { pull, type PullOptions } from './pull.ts'

interface ImagesDependencies {
  /** The private cache directory for unpacked images. Created if missing. */
  readonly root: string
  /** The directory of images that the node offers, if any. */
  readonly offered?: string | undefined
  readonly isolator: Isolator
}

interface ImagesOptions {
  /** The maximum size of one unpacked image. */
  readonly bytesMax: number
  /** The cache size. Beyond it, the least recently used images are evicted unless they are in use. */
  readonly keptBytesMax: number
  /** The size of the cache of compressed layers from registries. */
  readonly blobsBytesMax: number
  readonly unpackMs: number
  /** An image requested within this time is never evicted, because a unit is about to use it. */
  readonly recentMs: number
}

const IMAGES_OPTIONS: ImagesOptions = {
  bytesMax: 32 * 1024 ** 3,
  keptBytesMax: 64 * 1024 ** 3,
  blobsBytesMax: 32 * 1024 ** 3,
  unpackMs: 15 * 60_000,
  recentMs: 60_000,
}

/** Part of each cache key. Trees unpacked by version 1 may lack files, so they are not reused and age out. */
const CACHE_VERSION = 2
const UNFINISHED = '.new-'
const RECORD = 'image.json'

interface ImageSource {
  readonly name: string
  readonly path: string
  /** Set if the image is a directory of layers. */
  readonly layers: Layers | undefined
}

/**
 * Resolves and caches container images. A plain directory is used in place. Other images are unpacked once and cached
 * by content hash, so that one job cannot substitute another job's image.
 */
export class Images {
  readonly #dependencies: ImagesDependencies
  readonly #options: ImagesOptions
  readonly #offered: OfferedImages
  readonly #blobs: BlobCache
  readonly #unpacking = new Map<string, Promise<Image>>()
  #evicting: Promise<void> | undefined

  private constructor(dependencies: ImagesDependencies, options: ImagesOptions) {
    this.#dependencies = dependencies
    this.#options = options
    this.#blobs = new BlobCache(`${dependencies.root}-blobs`, options.blobsBytesMax)
    this.#offered = new OfferedImages(dependencies.offered)
  }

  /** Opens the cache and removes incomplete entries left by an earlier run. */
  static async open(dependencies: ImagesDependencies, options: Partial<ImagesOptions> = {}): Promise<Images> {
    const { root } = dependencies
    await mkdir(root, { recursive: true, mode: 0o700 })
    for (const name of await readdir(root)) {
      const isComplete = !name.startsWith(UNFINISHED) && (await readRecord(join(root, name)).then(Boolean, () => false))
      if (!isComplete) await new Remover().remove(join(root, name))
    }
    return new Images(dependencies, { ...IMAGES_OPTIONS, ...options })
  }

  /** The names of the images that the node offers. */
  get names(): readonly string[] {
    return [...this.#offered.paths.keys()]
  }

  /** Checks whether a unit's image is offered by the node, staged by its job or in a registry. */
  has(order: UnitOrder): boolean {
    return isRegistryImage(order.container) || isOwnFile(order) || this.#offered.paths.has(order.container!)
  }

  /**
   * Returns a unit's image, from its sandbox or from the node. `seen` returns the roots in use, which must not be
   * evicted. Throws `UNIT_FAILED` if the image is unusable.
   */
  async of(
    order: UnitOrder,
    { sandbox, seen }: { readonly sandbox: string; readonly seen: () => ReadonlySet<string> },
  ): Promise<Image> {
    const name = order.container!
    const path = isOwnFile(order) ? await resolveWithin(sandbox, name) : this.#offered.paths.get(name)
    if (path === undefined) throw unusable(name, 'it is not on this node')
    const found = await stat(path)
    const isDirectory = found.isDirectory()
    if (!isDirectory && !found.isFile()) throw unusable(name, 'it is neither a file nor a directory')
    const layers = isDirectory ? await readLayers(path, name) : undefined
    if (isDirectory && layers === undefined) return readTree(path, name)
    return this.#unpacked(await this.#keyOf(layers ?? { files: [path] }), { name, path, layers }, seen)
  }

  /** Returns a unit's image from a registry. Its owner must have every layer, even if the image is already unpacked. */
  pull({ container = '', ...order }: UnitOrder, options: PullOptions, seen: () => ReadonlySet<string>): Promise<Image> {
    return this.#blobs.use(trustDomainOf(order), async (getBlob) => {
      const layers = await pull(container, getBlob, { ...options, bytesMax: this.#options.bytesMax })
      return this.#unpacked(keyOf(layers.hashes, layers), { name: container, path: container, layers }, seen)
    })
  }

  /** Removes all cached layers, and the images that are neither in use nor recently requested. */
  async clear(seen: ReadonlySet<string>): Promise<void> {
    await this.#blobs.evict(0)
    await (this.#evicting ??= this.#evict(seen, 0).finally(() => (this.#evicting = undefined)))
  }

  async #unpacked(key: string, source: ImageSource, seen: () => ReadonlySet<string>): Promise<Image> {
    const image = (await this.#readCached(key)) ?? (await this.#unpackOnce(key, source))
    this.#evicting ??= this.#evict(new Set([...seen(), image.root])).finally(() => (this.#evicting = undefined))
    await this.#evicting
    return image
  }

  /**
   * Computes the cache key from the actual bytes. Hashes in a manifest, or in a job restored from a checkpoint, cannot
   * be trusted.
   */
  async #keyOf({ files, ...settings }: Pick<Layers, 'files'> & Partial<Layers>): Promise<string> {
    const hashes: string[] = []
    for (const file of files) hashes.push(await this.#offered.sha256Of(file))
    return keyOf(hashes, settings)
  }

  /** Looks up a cached image. Touches its record, whose modification time tracks the last use. */
  async #readCached(key: string): Promise<Image | undefined> {
    const directory = join(this.#dependencies.root, key)
    try {
      const { env, workdir } = await readRecord(directory)
      const now = new Date()
      await utimes(join(directory, RECORD), now, now)
      return { root: join(directory, 'root'), env, workdir }
    } catch {
      return undefined
    }
  }

  #unpackOnce(key: string, wanted: ImageSource): Promise<Image> {
    const known = this.#unpacking.get(key)
    if (known) return known
    const unpacking = this.#unpack(key, wanted).finally(() => this.#unpacking.delete(key))
    this.#unpacking.set(key, unpacking)
    return unpacking
  }

  async #unpack(key: string, { name, path, layers }: ImageSource): Promise<Image> {
    const { root: cacheDirectory, isolator } = this.#dependencies
    const { bytesMax, unpackMs } = this.#options
    const workDirectory = await mkdtemp(join(cacheDirectory, UNFINISHED))
    try {
      const unpacking = { workDirectory, isolator, bytesMax, image: name, signal: AbortSignal.timeout(unpackMs) }
      let unpacked = await unpack(layers ?? { files: [path] }, unpacking)
      // An archive may contain a root file system, image layers or a bundle.
      const within = layers ? undefined : await readLayers(unpacked.root, name)
      if (within) unpacked = await unpack(within, { ...unpacking, workDirectory: join(workDirectory, 'layers') })
      const {
        root = unpacked.root,
        env,
        workdir,
      }: Partial<Image> & Pick<Image, 'env'> = layers ?? within ?? (await readTree(unpacked.root, name))
      const done = join(workDirectory, 'done')
      await mkdir(done)
      await rename(root, join(done, 'root'))
      await writeFile(join(done, RECORD), JSON.stringify({ bytes: unpacked.bytes, env, workdir } satisfies ImageRecord))
      await rename(done, join(cacheDirectory, key))
      return { root: join(cacheDirectory, key, 'root'), env, workdir }
    } catch (thrown) {
      throw diskError(thrown, `image ${name} could not be unpacked`, 'UNIT_FAILED')
    } finally {
      await new Remover().remove(workDirectory)
    }
  }

  async #evict(seen: ReadonlySet<string>, bytesMax = this.#options.keptBytesMax): Promise<void> {
    const { root } = this.#dependencies
    const images = []
    for (const name of await readdir(root)) {
      const directory = join(root, name)
      if (name.startsWith(UNFINISHED)) continue
      images.push({ directory, bytes: (await readRecord(directory)).bytes, usedMs: usedMsOf(directory) })
    }
    let bytes = images.reduce((sum, image) => sum + image.bytes, 0)
    for (const { directory, ...image } of images.toSorted((one, other) => one.usedMs - other.usedMs)) {
      if (bytes <= bytesMax) return
      if (seen.has(join(directory, 'root')) || Date.now() - image.usedMs < this.#options.recentMs) continue
      const away = await mkdtemp(join(root, UNFINISHED))
      // Check and rename synchronously, so that no unit is handed an image that is being evicted.
      if (usedMsOf(directory) === image.usedMs) renameSync(directory, join(away, 'image'))
      await rm(away, { recursive: true, force: true })
      bytes -= image.bytes
    }
  }
}

function keyOf(hashes: readonly string[], { env, diffIds, workdir }: Partial<Layers>): string {
  return hash('sha256', JSON.stringify([CACHE_VERSION, hashes, env, diffIds, ...(workdir ? [workdir] : [])]))
}

function isOwnFile({ container, folder, inputs, remoteInputs = [] }: UnitOrder): boolean {
  return folder?.hasImage === true || [...inputs, ...remoteInputs].some(({ name }) => name === container)
}

interface ImageRecord extends Omit<Image, 'root'> {
  readonly bytes: number
}

async function readRecord(directory: string): Promise<ImageRecord> {
  return JSON.parse(await readFile(join(directory, RECORD), 'utf8')) as ImageRecord
}

function usedMsOf(directory: string): number {
  return statSync(join(directory, RECORD)).mtimeMs
}
