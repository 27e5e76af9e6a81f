import { createReadStream } from 'node:fs'
import {
  CHUNK_BYTES,
  decodeManifest,
  decodePath,
  encodeManifest,
  ENTRIES_COUNT_MAX,
} from '../../aem/data/folders/index.ts'
import { sha256Of, type Content, type Entry } from '../../aem/data/folders/index.ts'
import { encodeEscaped } from '../../lib/common/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { readTar, type TarHeader } from '../../xfs/commands/archive/index.ts'

/** The largest sandbox that was archived. Only a sparse entry can claim more. */
const SANDBOX_BYTES_MAX = 64 * 1024 ** 3
const EMPTY = { type: 'file', size: 0, chunks: [] } as const

type Write = (chunk: Uint8Array, sha256: string) => void

/**
 * Writes the chunks of an untrusted tar archive of a sandbox, and returns its snapshot's hash. No name in it is used as a
 * path. Throws `ARCHIVE_INVALID` or `MESSAGE_MALFORMED` unless it is a tree.
 */
export async function snapshotOf(archive: string, write: Write): Promise<string> {
  const entries: (Entry & Record<string, unknown>)[] = []
  let bytes = 0
  for await (const found of readTar(chunksIn(archive), archive)) {
    if (found.type === 'global') continue
    const path = nameOf(found.path)
    if (path === '.') continue
    bytes += found.type === 'file' ? found.sizeBytes : 0
    if (bytes > SANDBOX_BYTES_MAX || entries.length === ENTRIES_COUNT_MAX)
      throw new RoostError('ARCHIVE_INVALID', 'the archive is too large')
    if (found.type === 'special') {
      entries.push({ ...EMPTY, path, mode: 0o600, mtimeMs: 0, isPipe: true })
      continue
    }
    const specialBits = found.mode & 0o7000
    const common = { path, mode: found.mode & 0o777, ...timesOf(found), ...(specialBits > 0 && { specialBits }) }
    const target = found.target ?? ''
    if (found.type === 'directory') entries.push({ ...common, type: 'directory' })
    else if (found.type === 'link') entries.push({ ...common, type: 'link', target })
    else if (found.type === 'hard-link') entries.push({ ...common, ...EMPTY, sameAs: nameOf(target) })
    else entries.push({ ...common, type: 'file', ...(await store(found.body, found.sizeBytes, write)) })
  }
  const { sha256, chunks } = encodeManifest(entries)
  await decodeManifest([...chunks.values()].slice(0, -1))
  for (const [hash, chunk] of chunks) write(chunk, hash)
  return sha256
}

/** Keeps a failure to read from being taken for damage. */
async function* chunksIn(archive: string): AsyncGenerator<Buffer, void, void> {
  try {
    yield* createReadStream(archive)
  } catch (cause) {
    throw new RoostError('STORE_FAILED', `cannot read ${archive}`, { cause })
  }
}

function nameOf(path: string): string {
  return decodePath(encodeEscaped(path.replace(/\/$/, '').replace(/^\.\//, '')))
}

function timesOf({ records, modifiedMs }: TarHeader): { mtimeMs: number; mtimeNs: string } {
  const [, seconds, fraction = ''] = /^(\d{1,12})(?:\.(\d*))?$/.exec(String(records?.get('mtime'))) ?? []
  const mtimeNs = seconds === undefined ? `${modifiedMs}000000` : seconds + fraction.padEnd(9, '0').slice(0, 9)
  return { mtimeMs: Number(mtimeNs) / 1e6, mtimeNs }
}

async function store(body: AsyncIterable<Buffer>, size: number, write: Write): Promise<Content> {
  const [buffer, chunks] = [Buffer.allocUnsafe(Math.min(size, CHUNK_BYTES)), [] as string[]]
  let filledBytes = 0
  const flush = (): void => {
    const chunk = buffer.subarray(0, filledBytes)
    chunks.push(sha256Of(chunk))
    write(chunk, chunks.at(-1)!)
    filledBytes = 0
  }
  for await (const data of body)
    for (let offset = 0; offset < data.length;) {
      const count = data.copy(buffer, filledBytes, offset)
      offset += count
      filledBytes += count
      if (filledBytes === buffer.length) flush()
    }
  if (filledBytes > 0) flush()
  return { size, chunks }
}
