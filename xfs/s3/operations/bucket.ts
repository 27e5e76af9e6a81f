import { hash } from 'node:crypto'
import { failedPrecondition, writePreconditionsOf, type HeaderOf, type Validators } from '../../../lib/http/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import {
  abandon,
  NOTE_DETAILS_CHARS_MAX,
  VolumeSession,
  type CatalogCommand,
  type Entry,
  type ChunkCipher,
  type Note,
  type OpenFile,
  type VolumeInfo,
} from '../../protocol/index.ts'
import { S3Error } from '../wire/index.ts'
import { volumeOfBucket } from './bucket-names.ts'
import type { Call } from './call.ts'
import { parseDetails, withModificationTime, type Details } from './details.ts'
import { describeParts, parseParts, type ObjectPart } from './parts.ts'

const EMPTY_MD5 = hash('md5', '')

/** One version of a file, as S3 presents it. `modifiedMs` is when the file was last stored or changed in any way. */
export interface S3Object extends Validators {
  readonly file: OpenFile
  readonly details: Details
  /** Returns the parts of a multipart object, if they were recorded. */
  parts(): readonly ObjectPart[] | undefined
}

type Put = Omit<Extract<CatalogCommand, { type: 'put-key' }>, 'type' | 'key' | 'by' | 'atMs'>

/** Returns the name of the volume of a bucket, which need not exist. Throws unless the access key covers it. */
export function requireVolumeName({ account, method, key }: Call, bucket: string): string {
  const name = volumeOfBucket(bucket)
  if (name === undefined)
    throw new S3Error(
      method === 'PUT' && key === '' ? 'InvalidBucketName' : 'NoSuchBucket',
      'a bucket name must be a lower-case DNS name of up to 63 characters; use path-style addressing',
    )
  if (account.volumes?.includes(name) === false)
    throw new S3Error('AccessDenied', `this access key does not cover volume ${name}; see \`roost fs s3 keys\``)
  return name
}

/** A volume, opened for one request. */
export class Bucket {
  readonly volume: VolumeSession
  readonly info: VolumeInfo
  readonly #cipher: ChunkCipher
  readonly #call: Call

  static async open(call: Call, bucket = call.bucket): Promise<Bucket> {
    const name = requireVolumeName(call, bucket)
    const member = await call.account.credentialsFor(name)
    const volume = new VolumeSession(call.grid.volumes.of(name), member, call.grid.host)
    let info = await volume.known()
    if (name !== bucket && info.bucket !== bucket) {
      // The cached value may be from just before the volume got its bucket name.
      info = await volume.info()
      if (info.bucket !== bucket) throw new S3Error('NoSuchBucket', `volume ${name} does not hold bucket ${bucket}`)
    }
    return new Bucket(call, volume, info, await volume.cipher())
  }

  private constructor(call: Call, volume: VolumeSession, info: VolumeInfo, cipher: ChunkCipher) {
    this.volume = volume
    this.info = info
    this.#cipher = cipher
    this.#call = call
  }

  /** Opens a key. Throws `ENOENT` if it does not exist. With `isStat`, its contents may be in an archive. */
  async get(key: string, { isStat = false } = {}): Promise<S3Object> {
    const reply = await this.volume.query('file', { type: 'open-key', key, ...(isStat && { isStat }) })
    const { entry, note } = reply
    const details = withModificationTime(note && parseDetails(this.decode(note.details ?? '')), entry.modifiedMs)
    return {
      file: await this.#call.grid.reader.fromReply(this.volume, reply),
      etag: this.etagOf(entry, note?.tag),
      modifiedMs: entry.changedMs,
      details,
      parts: () =>
        note?.parts === undefined
          ? undefined
          : parseParts(this.decode(note.parts), entry.sizeBytes, details.checksum?.algorithm),
    }
  }

  async find(key: string): Promise<S3Object | undefined> {
    return this.get(key, { isStat: true }).catch((thrown: unknown) => {
      if (asRoostError(thrown).code === 'ENOENT') return undefined
      throw thrown
    })
  }

  /**
   * Evaluates a write's preconditions, and returns the version that the catalog must still find when it commits.
   */
  async condition(key: string): Promise<{ ifVersion?: number }> {
    const header: HeaderOf = (name) => this.#call.headers.get(name)
    if (writePreconditionsOf(header).length === 0) return {}
    const current = await this.find(key)
    const failed = failedPrecondition(header, current, 'write')
    if (!failed) return { ifVersion: current?.file.entry.version ?? 0 }
    throw current ? preconditionFailed(failed) : new S3Error('NoSuchKey', `${key}: no such key`)
  }

  /**
   * Returns a file's entity tag, with quotes. A file that was not written through S3 has no known MD5 digest. Its tag
   * has the form of a multipart upload's, so that clients do not take it for one.
   */
  etagOf({ version, sizeBytes }: { readonly version: number; readonly sizeBytes: number }, tag?: string): string {
    if (tag !== undefined) return `"${this.decode(tag)}"`
    return sizeBytes === 0 ? `"${EMPTY_MD5}"` : `"${hash('md5', `${this.info.id}/${version}`)}-1"`
  }

  /** Builds a note. The parts get the room that the details leave, so the note still fits in a catalog reply. */
  noteOf(etag: string, details: Details, parts?: readonly ObjectPart[]): Note {
    const note = { tag: this.encode(etag.replaceAll('"', '')), details: this.encode(JSON.stringify(details)) }
    if (!parts) return note
    const fitting = describeParts(parts, details.checksum !== undefined)
      .map((json) => this.encode(json))
      .find((text) => Buffer.byteLength(text + note.details) <= NOTE_DETAILS_CHARS_MAX)
    return { ...note, ...(fitting && { parts: fitting }) }
  }

  /** Commits the request's key. */
  async put(fields: Put): Promise<Entry> {
    return (await this.volume.execute('entry', { type: 'put-key', key: this.#call.key, ...fields })).entry
  }

  /** Writes the request's key together with others. Returns false if it must be stored and committed by itself. */
  async putSmall(bytes: Uint8Array, { note, modifiedMs }: Pick<Put, 'note' | 'modifiedMs'>): Promise<boolean> {
    const { grid, key } = this.#call
    const time = modifiedMs ?? Math.floor(grid.host.runtime.wallMs)
    return grid.smallPuts.write(this.volume, { path: `/${key}`, mode: 0o644, modifiedMs: time, bytes, note })
  }

  async root(): Promise<Entry> {
    return (await this.volume.query('entry', { type: 'look', place: { path: '/' }, isLink: false })).entry
  }

  /** Prepares text for the catalog. In an encrypted volume, a plain digest would let replicas confirm a guess. */
  encode(text: string): string {
    return this.#cipher.isPlain ? text : Buffer.from(this.#cipher.encrypt(Buffer.from(text))).toString('base64')
  }

  decode(text: string): string {
    return this.#cipher.isPlain ? text : Buffer.from(this.#cipher.decrypt(Buffer.from(text, 'base64'))).toString()
  }

  /** Stores data for the request's key. With `isCopy`, the stores probably have its chunks already. */
  async store(bytes: AsyncIterable<Uint8Array>, { isCopy = false } = {}) {
    const { grid, key, signal } = this.#call
    const options = { path: `/${key}`, isResumable: isCopy, signal }
    const { sizeBytes, ...data } = await grid.writer.upload(this.volume, bytes, options)
    this.#call.onFailure(() => abandon(this.volume, data.map))
    return { sizeBytes, source: { type: 'data', ...data } as const }
  }
}

export function preconditionFailed(name: string): S3Error {
  return new S3Error('PreconditionFailed', `the precondition ${name} failed`)
}
