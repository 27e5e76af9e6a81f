import { open } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import type { Get } from '../../../lib/http/index.ts'
import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from '../../execution/index.ts'
import { peerFile, rangeAnswer, type WantedPart } from '../peers/index.ts'
import { decodeResponse, encodePieces, PIECES_TYPE, SourceChoice } from '../folders/index.ts'
import { readRange } from '../../data/results/index.ts'

/**
 * Checkpoint archives travel as compressed pieces (see pieces.ts), along a chain of replicas. The worker names each
 * replica's neighbours, and each passes the archive on while it arrives. Every replica still checks the SHA-256 and
 * acknowledges to the worker, so a relay that fails or is slow costs only a direct download. Ranges count plain bytes.
 */

/** Takes the place of Content-Length in a response that consists of pieces. */
const LENGTH_HEADER = 'roost-length'
/** How often a relay looks for more data. */
export const RELAY_POLL_MS = 20
/** A change of source counts as a retry, so the first delays are short. Together they are as long as the default's. */
const CHAIN_RETRIES = { attemptsCountMax: 9, backoff: { firstMs: 50, lastMs: 30_000 } } as const

/** Encodes a file response as pieces, if the request's Accept header asks for them. */
export function encodeArchive(response: Response, accept: string | undefined): Response {
  if (accept !== PIECES_TYPE || !response.body) return response
  const headers = new Headers(response.headers)
  headers.set('content-type', PIECES_TYPE)
  headers.set(LENGTH_HEADER, String(headers.get('content-length')))
  headers.delete('content-length')
  return new Response(encodePieces(response.body), { status: response.status, headers })
}

/** Returns a download source like `peerFile`, which asks for pieces. A damaged piece is fetched again. */
export const peerArchive: typeof peerFile = (file, ask) =>
  peerFile(file, async (init) => {
    const response = await ask({ ...init, headers: { ...init.headers, accept: PIECES_TYPE } })
    if (response.headers.get('content-type') !== PIECES_TYPE) return response
    const headers = new Headers(response.headers)
    headers.set('content-length', String(headers.get(LENGTH_HEADER)))
    const body = (async function* () {
      try {
        yield* decodeResponse(response)
      } catch (thrown) {
        throw retryable(thrown)
      }
    })()
    return new Response(ReadableStream.from(body), { status: response.status, headers })
  })

interface ChainedArchive {
  readonly worker: PeerId
  /** The previous replica in the chain. */
  readonly relay: PeerId | undefined
  readonly bytes: number
  sourceAt(node: PeerId): FileSource
}

/** Downloads an archive from the relay, and from the worker what the relay does not deliver. Fails like `downloadFrom`. */
export async function downloadArchive(archive: ChainedArchive, path: string, signal: AbortSignal): Promise<void> {
  const { worker, relay, bytes, sourceAt } = archive
  const options = { ...DOWNLOAD_OPTIONS, bytesMax: bytes }
  if (relay !== undefined)
    try {
      using chain = readChain(archive, new SourceChoice([relay], worker))
      const source = { ...sourceAt(worker), request: chain.request }
      return await downloadFrom(source, path, signal, { ...options, ...CHAIN_RETRIES })
    } catch (thrown) {
      // Wrong data from a relay shows only in the hash of the whole.
      if (asRoostError(thrown).code !== 'UNIT_FAILED') throw thrown
    }
  await downloadFrom(sourceAt(worker), path, signal, options)
}

/** Sends each request of a download to the chosen source, and interrupts it when the choice changes. */
function readChain({ worker, bytes, sourceAt }: ChainedArchive, choice: SourceChoice): Disposable & { request: Get } {
  let turn = new AbortController()
  let [remainingBytes, storedBytes] = [bytes, 0]
  const timer = setInterval(() => {
    const { source } = choice
    choice.tick({ wasHeard: false, storedBytes, remainingBytes })
    storedBytes = 0
    if (choice.source !== source) turn.abort()
  }, 1_000)
  const request: Get = async (headers, signal) => {
    const node = choice.source ?? worker
    turn.abort()
    turn = new AbortController()
    const fail = (thrown: unknown): never => {
      if (node === worker && !turn.signal.aborted) throw thrown
      if (choice.source === node) choice.fail()
      throw retryable(thrown)
    }
    const response = await sourceAt(node)
      .request(headers, AbortSignal.any([signal, turn.signal]))
      .catch(fail)
    if (response.statusCode === 200) remainingBytes = bytes
    const body = (async function* () {
      try {
        for await (const data of response.body) {
          storedBytes += data.length
          remainingBytes -= data.length
          yield data
        }
        if (remainingBytes > 0) throw new Error('the archive ended early')
      } catch (thrown) {
        fail(thrown)
      }
    })()
    return { ...response, body }
  }
  return { request, [Symbol.dispose]: () => clearInterval(timer) }
}

/** Returns an error that `download` retries, as it does with any but a `RoostError`. */
function retryable(cause: unknown): Error {
  return new Error(asRoostError(cause).message, { cause })
}

/** An archive that this node is receiving or has received, and that the next replica may read. */
export interface RelayedArchive {
  readonly next: PeerId | undefined
  readonly bytes: number
  readonly sha256: string
  /** The partial file, and later the stored one. */
  path?: string
  isArriving: boolean
}

/** Serves an archive while it arrives. The response ends early if the archive does. */
export function relayArchive(archive: RelayedArchive, part: WantedPart): Response {
  return rangeAnswer(archive.bytes, archive.sha256, part, (start) => ReadableStream.from(follow(archive, start)))
}

async function* follow(archive: RelayedArchive, start: number): AsyncGenerator<Uint8Array, void, void> {
  for (let position = start; ; await pause(RELAY_POLL_MS)) {
    const { path, bytes, isArriving } = archive
    // The file is missing before the download starts, and while it is being renamed or replaced.
    await using file = path === undefined ? undefined : await open(path).catch(() => undefined)
    for await (const data of file ? readRange(file.fd, position, bytes) : []) {
      position += data.length
      yield data
    }
    if (position >= bytes || !isArriving) return
  }
}
