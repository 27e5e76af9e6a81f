import { chunksOf, positionsIn, TimeSlice, type Chunk, type Manifest } from '../folders/index.ts'

/** The chunks of a snapshot. The transfer of an edit needs only the added ones, so the rest are listed on demand. */
export class SnapshotChunks {
  readonly #manifest: Manifest
  readonly #head: readonly Chunk[]
  /** The head, and the content that an earlier snapshot lacks. */
  readonly #added: ReadonlyMap<string, number>
  #all: ReadonlyMap<string, number> | Promise<ReadonlyMap<string, number>> | undefined
  #wholeFiles: ReadonlySet<string> | undefined

  private constructor(manifest: Manifest, head: readonly Chunk[], added: ReadonlyMap<string, number>) {
    this.#manifest = manifest
    this.#head = head
    this.#added = added
  }

  /** `head` has the chunks of the root and the manifest. */
  static async of(manifest: Manifest, head: readonly Chunk[], earlier?: Manifest): Promise<SnapshotChunks> {
    const chunks = new SnapshotChunks(manifest, head, await listChunks(manifest, head, earlier))
    if (!earlier) chunks.#all = chunks.#added
    return chunks
  }

  async has(sha256: string): Promise<boolean> {
    return this.#added.has(sha256) || (await this.sizes()).has(sha256)
  }

  /** Returns whether some file consists of just this chunk. */
  isWholeFile(sha256: string): boolean {
    this.#wholeFiles ??= new Set(
      this.#manifest.entries.flatMap((entry) =>
        entry.type === 'file' && entry.chunks.length === 1 ? entry.chunks : [],
      ),
    )
    return this.#wholeFiles.has(sha256)
  }

  /** Returns the size of every chunk, including those of the head. */
  async sizes(): Promise<ReadonlyMap<string, number>> {
    this.#all ??= listChunks(this.#manifest, this.#head)
    return this.#all
  }
}

/** Returns the sizes of `head` and of a snapshot's content, except the chunks that `base` has in the same file. */
export async function listChunks(
  manifest: Manifest,
  head: readonly Chunk[],
  base?: Manifest,
): Promise<Map<string, number>> {
  const sizes = new Map(head.map(({ sha256, bytes }) => [sha256, bytes]))
  await visitChunks(manifest, base, ({ sha256, bytes }) => sizes.set(sha256, bytes))
  return sizes
}

/** Returns how many bytes of a folder consist of these chunks, none of which `base` has. */
export async function spaceOf(chunks: readonly Chunk[], manifest: Manifest, base?: Manifest): Promise<number> {
  if (chunks.length === 0) return 0
  const sizes = new Map(chunks.map(({ sha256, bytes }) => [sha256, bytes]))
  let bytes = 0
  await visitChunks(manifest, base, ({ sha256 }) => (bytes += sizes.get(sha256) ?? 0))
  return bytes
}

async function visitChunks(
  manifest: Manifest,
  base: Manifest | undefined,
  visit: (chunk: Chunk) => void,
): Promise<void> {
  const [{ entries }, sources, slice] = [manifest, base && positionsIn(base, manifest), new TimeSlice()]
  for (let at = 0; at < entries.length; at++) {
    const [entry, before] = [entries[at]!, base?.entries[sources![at]!]]
    if (entry === before || entry.type !== 'file') continue
    const known = before?.type === 'file' ? new Map(chunksOf(before).map((one) => [one.sha256, one.bytes])) : undefined
    for (const chunk of chunksOf(entry)) if (known?.get(chunk.sha256) !== chunk.bytes) visit(chunk)
    if (slice.isOver) await slice.next()
  }
}
