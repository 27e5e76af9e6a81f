import { encode } from 'cborg'
import { free, RoostError, shape } from '../../../overlay/index.ts'
import { CHUNK_BYTES } from './chunking.ts'
import { sizeOfChunks, type Chunk } from './manifest.ts'

/** The signed action that lets a snapshot be stored before its job exists. Its body is `{ controller, sha256, job? }`. */
export const SEND_FOLDER_ACTION = 'job.send-folder'

/** Limits on the chunks in one request. */
export const BATCH_BYTES_MAX = CHUNK_BYTES
export const BATCH_COUNT_MAX = 500
/** The most chunks that a receiver asks for at once. */
export const MISSING_COUNT_MAX = 50_000
/** How much is sent without asking whether the receiver has it. It takes 20 ms at 100 Mbit/s, and saves round trips. */
export const UNASKED_CHUNKS_BYTES_MAX = 256 * 1024
/** Two batches in flight keep the sender and the receiver busy. */
const IN_FLIGHT_COUNT = 2

/** The chunks that a receiver needs next. It needs none once it has stored the whole snapshot. */
export interface Missing {
  readonly chunks: readonly Chunk[]
  /** The size of all missing file content. It is 0 until the receiver has the manifest. */
  readonly bytes: number
  /** The space that the missing content takes in the folder, where a chunk can occur many times. */
  readonly folderBytes?: number
}

export interface ChunkSink {
  missing(): Promise<Missing>
  write(chunks: readonly Uint8Array[]): Promise<void>
}

export type ChunkSource = (chunks: readonly Chunk[]) => Promise<readonly Uint8Array[]>

export interface TransferProgress {
  readonly sentBytes: number
  readonly totalBytes: number
}

export const NO_PROGRESS: TransferProgress = { sentBytes: 0, totalBytes: 0 }

type OnProgress = (progress: TransferProgress, missing: Missing) => void | Promise<void>

/**
 * Copies the chunks of a snapshot that `sink` lacks, and returns how many bytes of file content that took. Calling it
 * again resumes an interrupted transfer. `onProgress` is first awaited before any file content is sent.
 */
export function transfer(source: ChunkSource, sink: ChunkSink, onProgress?: OnProgress): Promise<number> {
  return completeSnapshot(
    () => sink.missing(),
    (chunks, onSent) =>
      sendBatches(chunks, async (batch) => {
        await sink.write(await source(batch))
        await onSent(sizeOfChunks(batch))
      }),
    onProgress,
  )
}

/** Calls `send` with each list of missing chunks until there are none. Returns the size of the file content among them. */
export async function completeSnapshot(
  findMissing: () => Promise<Missing>,
  send: (chunks: readonly Chunk[], onSent: (bytes: number) => Promise<void>) => Promise<void>,
  onProgress?: OnProgress,
): Promise<number> {
  let sentBytes = 0
  const rounds = new Set<string>()
  for (;;) {
    const missing = await findMissing()
    const { chunks, bytes } = missing
    const [first] = chunks
    if (first === undefined) return sentBytes
    if (rounds.has(first.sha256))
      throw new RoostError('TRANSFER_FAILED', `chunk ${first.sha256} was sent but does not match the folder's manifest`)
    rounds.add(first.sha256)
    const totalBytes = sentBytes + bytes
    if (bytes > 0) await onProgress?.({ sentBytes, totalBytes }, missing)
    await send(chunks, async (addedBytes) => {
      if (bytes === 0) return
      sentBytes += addedBytes
      await onProgress?.({ sentBytes, totalBytes }, missing)
    })
  }
}

/** Calls `send` with batches that each fit in a request. */
export async function sendBatches(
  chunks: readonly Chunk[],
  send: (batch: readonly Chunk[]) => Promise<void>,
): Promise<void> {
  // The senders share one generator, so a failure in one also stops the other.
  const batches = batchesOf(chunks)
  const sendAll = async (): Promise<void> => {
    for (const batch of batches) await send(batch)
  }
  for (const result of await Promise.allSettled(Array.from({ length: IN_FLIGHT_COUNT }, sendAll)))
    if (result.status === 'rejected') throw result.reason
}

function* batchesOf(chunks: readonly Chunk[]): Generator<readonly Chunk[], void, void> {
  let [start, bytes] = [0, 0]
  for (const [at, chunk] of chunks.entries()) {
    if (bytes + chunk.bytes > BATCH_BYTES_MAX || at - start === BATCH_COUNT_MAX) {
      yield chunks.slice(start, at)
      ;[start, bytes] = [at, 0]
    }
    bytes += chunk.bytes
  }
  yield chunks.slice(start)
}

const missingShape = shape.record({
  chunks: shape.list(shape.record({ sha256: shape.text(64), bytes: shape.integer(0, CHUNK_BYTES) }), MISSING_COUNT_MAX),
  bytes: shape.integer(),
  folderBytes: shape.optional(shape.integer()),
})

/**
 * Returns a daemon's folder routes as a sink. `statement` is an encoded signed request that names the snapshot. If
 * `head`, the chunks of its root and manifest, is small, it travels with the first request.
 */
export function remoteSink(
  statement: Uint8Array,
  requestJson: (path: string, init: RequestInit) => Promise<unknown>,
  head: readonly Uint8Array[] = [],
): ChunkSink & { replicate(): Promise<TransferProgress & { readonly isComplete: boolean }> } {
  const unasked = head.reduce((sum, { length }) => sum + length, 0) <= UNASKED_CHUNKS_BYTES_MAX ? [...head] : []
  const post = async (route: string, chunks: readonly Uint8Array[] = []): Promise<unknown> => {
    const body = encode({ statement, chunks }) as Uint8Array<ArrayBuffer>
    const headers = { 'content-type': 'application/cbor' }
    const answer = await requestJson(`/folders/${route}`, { method: 'POST', headers, body })
    free(body)
    return answer
  }
  return {
    missing: async () => missingShape(await post('missing', unasked.splice(0)), 'missing'),
    write: async (chunks) => void (await post('chunks', chunks)),
    replicate: async () => (await post('replicate')) as TransferProgress & { isComplete: boolean },
  }
}
