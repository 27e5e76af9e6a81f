import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { Batches } from '../../../overlay/index.ts'
import type { TreeEntry } from '../../copy/index.ts'
import { PARCELLED_BYTES_MAX, PARCELLED_COUNT_MAX, OBJECT_BYTES_MAX, type SmallFile } from '../../protocol/index.ts'
import type { Tally } from '../tally.ts'
import type { VolumeTree } from './volume-tree.ts'

/** With this many parcels under way, one can be read while another is stored and a third is committed. */
const PARCELS_COUNT = 3
/** The number of files that keeps all parcels full. */
export const PARCELLED_UPLOADS_COUNT = (PARCELS_COUNT + 1) * PARCELLED_COUNT_MAX
/** Leaves room in an object for encryption and framing. */
const CONTENTS_BYTES_MAX = OBJECT_BYTES_MAX - 64 * PARCELLED_COUNT_MAX

interface Upload {
  readonly source: TreeEntry
  readonly path: string
  readonly mode: number
}

type Outcome = Awaited<ReturnType<VolumeTree['writeParcel']>>[number]

/** Collects the small files of an upload into parcels. */
export class ParcelledUploads {
  readonly #to: VolumeTree
  readonly #tally: Tally
  readonly #batches = new Batches({
    run: (uploads: readonly Upload[]) => this.#send(uploads),
    concurrency: PARCELS_COUNT,
    countMax: PARCELLED_COUNT_MAX,
    weight: { of: ({ source }) => source.sizeBytes, max: CONTENTS_BYTES_MAX },
  })
  #gathering: Promise<unknown> | undefined

  constructor(to: VolumeTree, tally: Tally) {
    this.#to = to
    this.#tally = tally
  }

  /** Writes a file in a parcel, and returns its entry. Returns undefined if it has to be written by itself. */
  async copy(source: TreeEntry, path: string, mode: number): Promise<TreeEntry | undefined> {
    if (source.sizeBytes > PARCELLED_BYTES_MAX) return undefined
    // The walk lists more files meanwhile. The first would otherwise start a parcel of its own.
    await (this.#gathering ??= setImmediate().then(() => (this.#gathering = undefined)))
    const outcome = await this.#batches.add({ source, path, mode })
    if (outcome.mode === undefined) return undefined
    return outcome.mode === (mode & 0o777) ? { ...source, path, mode: outcome.mode } : this.#to.require(path)
  }

  async #send(uploads: readonly Upload[]): Promise<Outcome[]> {
    const files = uploads.map((upload) => (uploads.length > 1 ? readSmall(upload) : undefined))
    const sent = files.filter((file) => file !== undefined)
    await this.#tally.limit?.take(sent.reduce((sum, { bytes }) => sum + bytes.length, 0))
    const outcomes = sent.length > 0 ? await this.#to.writeParcel(sent) : []
    this.#tally.bytes(
      sent.reduce((sum, { bytes }, at) => sum + (outcomes[at]?.mode === undefined ? 0 : bytes.length), 0),
    )
    const remaining = outcomes.values()
    return files.map((file) => (file && remaining.next().value) ?? {})
  }
}

/** Returns undefined if the file has changed its size or cannot be read. Writing it by itself deals with that. */
function readSmall({ source, path, mode }: Upload): SmallFile | undefined {
  try {
    const bytes = readFileSync(source.path)
    return bytes.length === source.sizeBytes ? { path, mode, modifiedMs: source.modifiedMs, bytes } : undefined
  } catch {
    return undefined
  }
}
