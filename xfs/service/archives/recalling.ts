import { asRoostError } from '../../../overlay/index.ts'
import { ATTESTED_COUNT_MAX, attestedOf, ENCRYPTION_OVERHEAD_BYTES, type ObjectUpload } from '../../protocol/index.ts'
import { readObjects } from './bundle-reader.ts'
import type { Run } from './run.ts'
import type { FileMap } from './stored-objects.ts'

/** The number of files that are looked up at once. */
const LOOKUPS_COUNT = 16

type FreedFile = FileMap & { readonly bundle: string; readonly offset: number }

/** Brings freed maps back from an archive. It asks for all bundles at once, and goes on if one of them is bad. */
export class Recalling {
  readonly #run: Run
  /** What the next command will register. */
  readonly #uploads: { readonly map: number; readonly index: number; readonly upload: ObjectUpload }[] = []
  readonly #finished: number[] = []

  constructor(run: Run) {
    this.#run = run
  }

  async run(wanted: readonly FileMap[]): Promise<void> {
    const bundles = Map.groupBy(await this.#findFreed(wanted), (file) => file.bundle)
    await Promise.all(Array.from(bundles, ([bundle, files]) => this.#recallBundle(bundle, files)))
  }

  async #recallBundle(bundle: string, files: readonly FreedFile[]): Promise<void> {
    const { site, failures } = this.#run
    const { offset, sizeBytes } = files.at(-1)!
    try {
      await site.fetch(bundle, offset + sizeBytes, async (path) => {
        for (const file of files) await this.#recall(file, path)
        await this.#register()
      })
    } catch (thrown) {
      failures.add(bundle, thrown)
    }
  }

  /** Leaves out the files that have been recalled or deleted since they were asked for. */
  async #findFreed(wanted: readonly FileMap[]): Promise<FreedFile[]> {
    const freed: FreedFile[] = []
    const lookUp = async (file: FileMap): Promise<void> => {
      const { map, key } = file
      try {
        const { copy } = await this.#run.volume.query('archive-block', { type: 'archive-block', map, key, block: 0 })
        if (copy?.isFreed) freed.push({ ...file, bundle: copy.bundle, offset: copy.offset })
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'ESTALE') throw thrown
      }
    }
    for (let at = 0; at < wanted.length; at += LOOKUPS_COUNT)
      await Promise.all(wanted.slice(at, at + LOOKUPS_COUNT).map(lookUp))
    return freed.sort((one, other) => one.offset - other.offset)
  }

  async #recall(file: FreedFile, bundlePath: string): Promise<void> {
    const { site, volume, writer, stores, isEncrypted, done, failures, signal } = this.#run
    const { map, bundle } = file
    const offers = await stores.matching((await volume.known()).where).offers()
    const objects = readObjects(bundlePath, { ...file, isEncrypted, chunks: volume.chunksOf(file) })
    try {
      for await (const { chunk, object } of objects) {
        signal.throwIfAborted()
        if (this.#uploads.length === ATTESTED_COUNT_MAX) await this.#register()
        const upload = await writer.begin(volume, object, { path: `/${map}`, offers, signal })
        // `#register` reports a failure.
        upload.enough.catch(() => {})
        this.#uploads.push({ map, index: chunk.index, upload })
        done.bytes += chunk.bytes
      }
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      // The file was deleted while its bundle was on its way.
      if (code === 'ESTALE') return
      if (code !== 'ARCHIVE_INVALID') throw thrown
      return failures.add(bundle, site.failure(`${bundle} is damaged: ${message}`, thrown))
    }
    this.#finished.push(map)
    if (this.#finished.length === ATTESTED_COUNT_MAX) await this.#register()
  }

  async #register(): Promise<void> {
    const { volume, writer, isEncrypted, done } = this.#run
    const [uploads, finished] = [this.#uploads.splice(0), this.#finished.splice(0)]
    const stored = await writer.settle(uploads.map(({ upload }) => upload))
    // An extent counts the bytes before encryption.
    const overheadBytes = isEncrypted ? ENCRYPTION_OVERHEAD_BYTES : 0
    await volume.execute('done', {
      type: 'unarchive',
      chunks: uploads.map(({ map, index }) => ({ map, index })),
      ...attestedOf(stored.map((object) => ({ ...object, bytes: object.bytes - overheadBytes }))),
      finished,
    })
    done.filesCount += finished.length
  }
}
