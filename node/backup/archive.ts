/**
 * A backup is a gzip-compressed tar file: a manifest, then `user/` and `data/`, then a SHA-256 over all earlier entries.
 * Ordinary tar can list it and extract single files.
 */
import { createHash, type Hash } from 'node:crypto'
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, symlink, utimes, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { createGunzip, createGzip } from 'node:zlib'
import tar, { type Headers } from 'tar-stream'
import { RoostError, shape, type ShapeOf } from '../../overlay/index.ts'
import { mapDiskError, syncDirectory } from '../data/index.ts'

/** Format 2 differs only in that earlier releases refuse it, since they would not notice the data's newer layout. */
export const BACKUP_FORMAT = 2
const MANIFEST = 'roost-backup.json'
const CHECKSUM = 'checksum'
const MANIFEST_BYTES_MAX = 65_536

const manifestShape = shape.record({
  format: shape.integer(1),
  createdAtMs: shape.integer(0, 2 ** 48),
  user: shape.optional(shape.peerId),
  /** Absent if the backup holds only the user's keys. */
  node: shape.optional(
    shape.record({ id: shape.peerId, name: shape.text(1_024), grid: shape.text(256), hasFiles: shape.boolean }),
  ),
  /** The node's remembered flags. Absent in backups of releases before 0.4. */
  flags: shape.optional(shape.list(shape.record({ name: shape.text(32), text: shape.text(8_192) }), 32)),
})
export type Manifest = ShapeOf<typeof manifestShape>

export interface Entry {
  readonly header: Headers
  readonly chunks?: AsyncIterable<Uint8Array> | readonly Uint8Array[]
}

export interface Progress {
  readonly signal: AbortSignal
  readonly onBytes?: (count: number) => void
}

/** Writes a private, synced archive to a path that must not exist. */
export async function writeArchive(
  path: string,
  manifest: Manifest,
  entries: AsyncIterable<Entry>,
  progress: Progress,
): Promise<void> {
  const pack = tar.pack()
  const hash = createHash('sha256')
  const add = async ({ header, chunks }: Entry): Promise<void> => {
    hashHeader(hash, header)
    if (chunks) return pipeline(hashing(chunks, hash, progress), pack.entry(header))
    await new Promise((resolve, reject) =>
      pack.entry(header, (error) => (error ? reject(error) : resolve(undefined))).on('error', reject),
    )
  }
  const addAll = async (): Promise<void> => {
    await add(textEntry(MANIFEST, JSON.stringify(manifest)))
    for await (const entry of entries) await add(entry)
    await add(textEntry(CHECKSUM, hash.copy().digest('hex')))
    pack.finalize()
  }
  void addAll().catch((error: Error) => pack.destroy(error))
  await pipeline(pack, createGzip({ level: 1 }), createWriteStream(path, { flags: 'wx', mode: 0o600, flush: true }), {
    signal: progress.signal,
  })
}

/**
 * Reads a whole archive and verifies it. Parts that `into` names are extracted to those empty directories, which the
 * caller must discard after a failure. Throws `BACKUP_INVALID`.
 */
export async function readArchive(
  path: string,
  progress: Progress,
  into: { readonly user?: string; readonly data?: string } = {},
): Promise<Manifest> {
  const extract = tar.extract()
  void pipeline(createReadStream(path), createGunzip(), extract, { signal: progress.signal }).catch(() => {})
  const hash = createHash('sha256')
  /** The directories so far. Requiring an entry's parent to be one keeps it from passing through a link. */
  const directories = new Map([
    ['user', into.user],
    ['data', into.data],
  ])
  let manifest: Manifest | undefined
  let isVerified = false
  try {
    for await (const entry of extract) {
      const { header } = entry
      const { name, type, size = 0 } = header
      const expected = name === CHECKSUM && hash.copy().digest('hex')
      hashHeader(hash, header)
      const chunks = hashing(entry, hash, progress)
      isVerified = false
      if (!manifest)
        manifest = readManifest(name === MANIFEST && size < MANIFEST_BYTES_MAX ? await text(chunks) : '', path)
      else if (expected) isVerified = size === expected.length && (await text(chunks)) === expected
      else {
        const base = name.slice(name.lastIndexOf('/') + 1)
        if (!directories.has(dirname(name)) || ['', '.', '..'].includes(base))
          throw new Error(`unexpected entry ${name}`)
        const parent = directories.get(dirname(name))
        const target = parent && join(parent, base)
        if (type === 'directory') directories.set(name, target)
        if (target) await create(target, header, chunks)
        for await (const _ of chunks);
      }
    }
    if (!manifest || !isVerified) throw new Error('its checksum is missing or wrong')
    for (const directory of directories.values()) if (directory) await syncDirectory(directory)
    return manifest
  } catch (cause) {
    progress.signal.throwIfAborted()
    if (cause instanceof RoostError) throw cause
    const { message, syscall, code } = cause as NodeJS.ErrnoException
    if (syscall)
      throw new RoostError('USAGE', `cannot read ${path} (${code})`, {
        cause,
        hint: 'name a file that `roost node backup` wrote',
      })
    throw new RoostError(
      'BACKUP_INVALID',
      manifest ? `${path} is damaged: ${message}` : `${path} is not a roost backup, or is damaged`,
      { cause },
    )
  }
}

async function create(
  path: string,
  { type, linkname, mode = 0, mtime = new Date() }: Headers,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  try {
    if (type === 'directory') return await mkdir(path, { mode: (mode & 0o755) | 0o700 })
    if (type === 'symlink') return await symlink(linkname ?? '', path)
    await writeFile(path, chunks, { flag: 'wx', mode: mode & 0o755, flush: true })
    await utimes(path, mtime, mtime)
  } catch (error) {
    throw (error as NodeJS.ErrnoException).syscall ? mapDiskError(error, path) : error
  }
}

function readManifest(json: string, path: string): Manifest {
  const value = JSON.parse(json) as { format: number }
  if (value.format > BACKUP_FORMAT)
    throw new RoostError('BACKUP_INVALID', `${path} was written by a newer roost`, {
      hint: 'upgrade roost on this machine',
    })
  return manifestShape(value, MANIFEST)
}

function textEntry(name: string, content: string): Entry {
  return {
    header: { name, type: 'file', size: Buffer.byteLength(content), mode: 0o600 },
    chunks: [Buffer.from(content)],
  }
}

function hashHeader(hash: Hash, { name, type, size = 0, linkname }: Headers): void {
  hash.update(JSON.stringify([name, type, size, linkname ?? '']))
}

async function* hashing(
  chunks: NonNullable<Entry['chunks']>,
  hash: Hash,
  { onBytes }: Progress,
): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    hash.update(chunk)
    onBytes?.(chunk.length)
    yield chunk
  }
}
