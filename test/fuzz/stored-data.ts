import { hash } from 'node:crypto'
import { realpathSync, writeFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { crc32, zstdCompressSync } from 'node:zlib'
import { peerIdFromString } from '@libp2p/peer-id'
import { decodeManifest, decodeRoot, type Entry } from '../../aem/data/folders/manifest.ts'
import { JournalFile as ResultJournal } from '../../aem/data/results/journal-file.ts'
import { ChunkPacks } from '../../aem/data/store/chunk-packs.ts'
import { JournalFile as RunnerJournal } from '../../aem/execution/runners/journal-file.ts'
import { BLOCK_BYTES_MAX, readBlocks } from '../../lib/common/streams/blocks.ts'
import { decodeReply } from '../../node/net/dht/routing-rpc.ts'
import { RoostError } from '../../overlay/index.ts'
import { encodeHeader, END_OF_ARCHIVE, paddingOf, type TarHeader } from '../../xfs/commands/archive/index.ts'
import { frameOf } from '../../xfs/mount/journal/frames.ts'
import { parseJournal } from '../../xfs/mount/journal/records.ts'
import { packParcel, unpackParcel } from '../../xfs/protocol/parcel.ts'
import { describeParts, parseParts } from '../../xfs/s3/operations/parts.ts'
import { S3Error } from '../../xfs/s3/wire/index.ts'
import { readObjects } from '../../xfs/service/archives/bundle-reader.ts'
import type { Chunk } from '../../xfs/service/archives/stored-objects.ts'
import { objectHash } from '../../xfs/store/index.ts'
import { withFiles } from './scratch.ts'
import type { Target } from './targets.ts'

/** Fuzz targets for the formats other than CBOR messages that daemons store and exchange. */

/** Most of these formats limit their parts, and not the whole. worst-cases.ts has larger inputs. */
const BYTES_MAX = 4_096
const peer = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'
const PEER_BYTES = peerIdFromString(peer).toMultihash().bytes
const DATA = Buffer.from('some data')
const SHA256 = hash('sha256', DATA)
const CONTENT = { size: 9, chunks: [SHA256, SHA256], sizes: [4, 5] }
const ENTRIES: readonly Entry[] = [
  { path: 'src', mode: 0o755, mtimeMs: 1, type: 'directory' },
  { path: 'src/é', mode: 0o644, mtimeMs: 1.5, type: 'file', ...CONTENT },
  { path: 'link', mode: 0o777, mtimeMs: 1, type: 'link', target: 'src' },
]
const MOUNT_RECORDS = [
  { version: 1, volume: 'home', mount: 1, member: peer, root: '/' },
  { type: 'sending', sequence: 1, ids: [1, 2] },
  { type: 'answered', ids: [1], inodes: [7] },
]
const RUNNER_RECORDS = [
  { type: 'header', version: 1 },
  { type: 'exit', element: 3 },
]
const RESULT_RECORD = { name: 'out/a.txt', job: 'ay3q9f1rhsqynccjvqhwxt5wbg', atMs: 1, identity: '1 2 3' }

export const STORED_DATA: readonly Target[] = [
  ofJson('manifest-root', JSON.stringify({ version: 2, ...CONTENT }), decodeRoot),
  ofJson('manifest', ENTRIES.map((entry) => `${JSON.stringify(entry)}\n`).join(''), readManifest),
  ofJson('s3-parts', describeParts([{ sizeBytes: 4 }, { sizeBytes: 5 }], false)[0]!, readParts),
  { ...ofJson('result-journal', `\n${JSON.stringify(RESULT_RECORD)}`, readResultJournal), acceptsAll: true },
  ofBinary('blocks', Buffer.concat([uints(9, 2, 4, 5), DATA, compressedBlock(2_000, 2_000)]), (bytes) =>
    countOf(readBlocks([bytes])),
  ),
  ofBinary('parcel', packParcel([DATA, DATA]), unpackParcel),
  ofBinary('dht-reply', Buffer.concat([Uint8Array.of(8, 3), dhtContact(8, 1), dhtContact(9, 2)]), readDhtReply),
  ofBinary('bundle', bundle(), readBundle),
  { ...ofBinary('chunk-pack', chunkPack(), readChunkPack), acceptsAll: true },
  { ...ofBinary('mount-journal', Buffer.concat(MOUNT_RECORDS.map(frameOf)), readMountJournal), acceptsAll: true },
  {
    ...ofBinary('runner-journal', Buffer.concat(RUNNER_RECORDS.map(runnerFrame)), readRunnerJournal),
    acceptsAll: true,
  },
]

/** Returns a block that declares `declaredBytes`, and whose payload decompresses to `bytes` zeros. */
export function compressedBlock(bytes: number, declaredBytes = BLOCK_BYTES_MAX): Buffer {
  const payload = zstdCompressSync(Buffer.alloc(bytes))
  return Buffer.concat([uints(payload.length, 1, declaredBytes), payload])
}

function ofBinary(name: string, seed: Uint8Array, read: Target['read']): Target {
  return { name, bytesMax: BYTES_MAX, read, isMessage: false, isTree: false, seeds: [seed] }
}

function ofJson(name: string, seed: string, read: Target['read']): Target {
  return { ...ofBinary(name, Buffer.from(seed), read), isText: true }
}

/** Reads a manifest in two pages, and then again with the first result as its cache. */
async function readManifest(bytes: Uint8Array): Promise<unknown> {
  const pages = [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]
  const first = await decodeManifest(pages, 2)
  const again = await decodeManifest(pages, 2, first)
  if (JSON.stringify(first.entries) !== JSON.stringify(again.entries)) throw new Error('the cache changes the entries')
  return first.entries
}

function readParts(bytes: Uint8Array): unknown {
  try {
    return parseParts(new TextDecoder().decode(bytes), DATA.length, undefined)
  } catch (thrown) {
    throw thrown instanceof S3Error ? new RoostError('MESSAGE_MALFORMED', thrown.message) : thrown
  }
}

/** A lookup treats any error as a node that has not answered, so only time and memory matter. */
function readDhtReply(bytes: Uint8Array): unknown {
  try {
    return decodeReply(bytes)
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', (cause as Error).message, { cause })
  }
}

function readMountJournal(bytes: Uint8Array): unknown {
  return parseJournal(Buffer.from(bytes))
}

function readRunnerJournal(journal: Uint8Array): Promise<unknown> {
  return withFiles({ journal }, (directory) => {
    const file = new RunnerJournal(directory)
    try {
      return { header: file.readHeader(), records: [...file.replay()], exit: file.readExit(3) }
    } finally {
      file.release()
    }
  })
}

function readResultJournal(bytes: Uint8Array): Promise<unknown> {
  return withFiles({}, (path) => {
    const directory = realpathSync(path)
    mkdirSync(join(directory, 'results'))
    writeFileSync(join(directory, 'results', hash('sha256', directory)), bytes)
    return { records: [...new ResultJournal(directory, directory).records.values()] }
  })
}

function readChunkPack(pack: Uint8Array): Promise<unknown> {
  return withFiles({ pack }, (directory) => new ChunkPacks(directory, writeFileSync).read(SHA256)?.length)
}

function readBundle(bytes: Uint8Array): Promise<unknown> {
  const chunks = Readable.from([{ index: 0, bytes: DATA.length, hash: objectHash(DATA) } as Chunk])
  const file = { offset: 0, sizeBytes: DATA.length, isEncrypted: false, chunks }
  return withFiles({ bundle: bytes }, (directory) => countOf(readObjects(join(directory, 'bundle'), file)))
}

async function countOf(items: AsyncIterable<unknown>): Promise<number> {
  let count = 0
  for await (const _item of items) count++
  return count
}

function bundle(): Buffer {
  const header = { type: 'file', path: 'é', mode: 0o644, modifiedMs: 1, sizeBytes: DATA.length } as TarHeader
  return Buffer.concat([encodeHeader(header), DATA, Buffer.alloc(paddingOf(DATA.length)), END_OF_ARCHIVE])
}

function chunkPack(): Buffer {
  return Buffer.concat([Buffer.from('RPK1'), uints(1), Buffer.from(SHA256, 'hex'), uints(DATA.length), DATA])
}

function runnerFrame(record: object): Buffer {
  const text = Buffer.from(JSON.stringify(record))
  return Buffer.concat([uints(text.length, 0, crc32(text)), text])
}

/** Returns a field of a DHT reply with one node, whose key ends with `serial`. */
export function dhtContact(number: number, serial: number): Uint8Array {
  const field = (tag: number, bytes: readonly number[]): number[] => [8 * tag + 2, bytes.length, ...bytes]
  const id = [...PEER_BYTES.subarray(0, -4), ...uints(serial)]
  return Uint8Array.from(field(number, [...field(1, id), ...field(2, [4, 1]), 24, 1]))
}

function uints(...numbers: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * numbers.length)
  numbers.forEach((number, at) => bytes.writeUInt32BE(number, 4 * at))
  return bytes
}
