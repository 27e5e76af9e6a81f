import { asRoostError, type AbortSignalLike } from '../../../overlay/index.ts'
import { posixError, type Entry } from '../catalog/index.ts'
import type { VolumeSession } from '../data/index.ts'
import { FileHandle, openOrNone, type HandleDependencies, type HandleOptions } from './file-handle.ts'

/** The read size for moving appended data to a new handle after the file has grown. */
const READ_BYTES = 1_048_576
/** The maximum number of attempts to append to a contended file. The delay between them grows with each attempt. */
const TRIES_COUNT_MAX = 100
const RETRY_MS = 20

export interface OpenOptions extends HandleOptions {
  /** The version that the file must have. */
  readonly ifVersion?: number | undefined
}

export interface PartOptions {
  readonly mode?: number | undefined
  readonly ifVersion?: number | undefined
  readonly signal: AbortSignalLike
}

/** Opens file handles, and offers one-shot partial writes and appends. */
export class FileHandles {
  readonly #dependencies: HandleDependencies

  constructor(dependencies: HandleDependencies) {
    this.#dependencies = dependencies
  }

  async open(volume: VolumeSession, path: string, { ifVersion, ...options }: OpenOptions): Promise<FileHandle> {
    const file = await openOrNone(this.#dependencies.reader, volume, { path }, options.mode)
    if (ifVersion !== undefined && ifVersion !== (file?.entry.version ?? 0)) throw posixError('ESTALE', path)
    // A one-shot write to a path must be atomic, however many parts its body arrives in.
    const isWriteThrough = !options.isOfPath && (await volume.known()).consistency === 'strict'
    return new FileHandle(this.#dependencies, volume, { path, file }, { isWriteThrough, ...options })
  }

  /** Writes a stream at an offset, atomically. */
  async write(
    volume: VolumeSession,
    { path, from }: { readonly path: string; readonly from: number },
    body: AsyncIterable<Uint8Array>,
    options: PartOptions,
  ): Promise<Entry> {
    const handle = await this.open(volume, path, {
      ...options,
      isOfPath: true,
      isStrict: options.ifVersion !== undefined,
    })
    try {
      await writeAll(handle, from, body)
      return await handle.sync()
    } finally {
      await handle.discard()
    }
  }

  /** Appends a stream atomically. Concurrent appends end up before or after it, and are never interleaved with it. */
  async append(
    volume: VolumeSession,
    path: string,
    body: AsyncIterable<Uint8Array>,
    options: PartOptions,
  ): Promise<Entry> {
    const { runtime, sleep } = this.#dependencies.host
    const open = (): Promise<FileHandle> => this.open(volume, path, { ...options, isOfPath: true, isStrict: true })
    let handle = await open()
    try {
      let from = await handle.sizeBytes()
      await writeAll(handle, from, body)
      for (let triesCount = 1; ; triesCount++)
        try {
          return await handle.sync()
        } catch (thrown) {
          const isOther = asRoostError(thrown).code === 'ESTALE' && options.ifVersion === undefined
          if (!isOther || triesCount === TRIES_COUNT_MAX) throw thrown
          await sleep(runtime.rng.below(RETRY_MS * triesCount))
          const before = handle
          handle = await open()
          const end = await handle.sizeBytes()
          await writeAll(handle, end, restOf(before, from))
          await before.discard()
          from = end
        }
    } finally {
      await handle.discard()
    }
  }
}

async function writeAll(handle: FileHandle, from: number, body: AsyncIterable<Uint8Array>): Promise<void> {
  let at = from
  for await (const bytes of body) {
    await handle.write(at, bytes)
    at += bytes.length
  }
}

async function* restOf(handle: FileHandle, from: number): AsyncGenerator<Uint8Array, void, void> {
  for (let at = from; ; at += READ_BYTES) {
    const bytes = await handle.read(at, READ_BYTES)
    if (bytes.length === 0) return
    yield bytes
  }
}
