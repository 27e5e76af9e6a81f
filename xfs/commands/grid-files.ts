import { encode, rfc8949EncodeOptions } from 'cborg'
import { asRoostError } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import type {
  FileChange,
  FileEntries,
  FoundFiles,
  FileEntry,
  FileNames,
  FilePieces,
  NameChange,
  VolumeList,
} from '../service/index.ts'
import { BATCH_COUNT_MAX } from '../protocol/index.ts'
import { textOfKey } from '../sealing/index.ts'
import type { GridPath, PhysicalName } from './grid-path.ts'

/** How long a signature is used again: well below the five minutes that nodes take it for. */
const SIGNED_MS = 180_000
/** A batch is sent once its JSON is so long: with one more of the longest paths it fits into a commit. */
const BATCH_BYTES = 32_768
/** Of a file that is made, where nobody says another. */
const NEW_MODE = 0o644

type Headers = Readonly<Record<string, string>>

/** Of a file: its bytes from an offset on, up to another or to its end. */
export interface Part {
  readonly from: number
  readonly until?: number
}

/** The way to a daemon, and its user. */
export type FilesContext = Pick<CommandContext, 'fetch' | 'node' | 'sign' | 'keys'>

/** The daemon's routes of files, for a command or a program: signed for its user, once in a while for each volume. */
export class GridFiles {
  readonly #context: FilesContext
  readonly #signed = new Map<string, { readonly headers: Promise<Headers>; readonly atMs: number }>()

  constructor(context: FilesContext) {
    this.#context = context
  }

  /** Lists all known volumes, including unreachable ones. */
  volumes(): Promise<VolumeList> {
    return this.ask('/volumes')
  }

  async look({ volume, path }: GridPath, { isLink = false } = {}): Promise<FileEntry> {
    return this.#json(volume, `/volumes/${volume}/entry?${new URLSearchParams({ path, isLink: String(isLink) })}`)
  }

  /** The same; undefined for what is not there. */
  async find(place: GridPath, options?: { readonly isLink: boolean }): Promise<FileEntry | undefined> {
    try {
      return await this.look(place, options)
    } catch (thrown) {
      if (asRoostError(thrown).code === 'ENOENT') return undefined
      throw thrown
    }
  }

  /** What is in a directory, in the order of names. */
  async *list({ volume, path }: GridPath): AsyncGenerator<FileEntries['entries'][number], void, void> {
    for (let after = ''; ;) {
      const query = new URLSearchParams({ path, after })
      const { entries, isWhole } = await this.#json<FileEntries>(volume, `/volumes/${volume}/entries?${query}`)
      yield* entries
      if (isWhole) return
      after = entries.at(-1)!.name
    }
  }

  /** The names alone, a page at a time. */
  async *names({ volume, path }: GridPath): AsyncGenerator<readonly string[], void, void> {
    for (let after = ''; ;) {
      const query = new URLSearchParams({ path, after })
      const { names, isWhole } = await this.#json<FileNames>(volume, `/volumes/${volume}/names?${query}`)
      if (names.length > 0) yield names
      if (isWhole) return
      after = names.at(-1)!
    }
  }

  /** What is below a directory and fits an expression; pages that are empty, too, so that one hears how it goes. */
  async *search({ volume, path }: GridPath, where: string): AsyncGenerator<FoundFiles, void, void> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const query = new URLSearchParams({ path, where, after })
      const page: FoundFiles = await this.#json(volume, `/volumes/${volume}/found?${query}`)
      yield page
      after = page.next
    }
  }

  where({ volume, path }: GridPath): Promise<FilePieces> {
    return this.#json(volume, `/volumes/${volume}/where?${new URLSearchParams({ path })}`)
  }

  async change(volume: string, change: FileChange): Promise<FileEntry | undefined> {
    const path = `/volumes/${volume}/changes`
    return (await this.send<{ entry?: FileEntry }>(volume, 'POST', path, change)).entry
  }

  /** In their order, many in a commit; it ends with the first that fails. */
  async changeAll(volume: string, changes: AsyncIterable<NameChange>): Promise<void> {
    const batch: NameChange[] = []
    const send = (): Promise<unknown> =>
      this.send(volume, 'POST', `/volumes/${volume}/batches`, { changes: batch.splice(0) })
    let bytes = 0
    for await (const change of changes) {
      bytes += Buffer.byteLength(JSON.stringify(change))
      if (batch.push(change) < BATCH_COUNT_MAX && bytes < BATCH_BYTES) continue
      await send()
      bytes = 0
    }
    if (batch.length > 0) await send()
  }

  /** Its bytes, or those of a `Range`. */
  read(place: GridPath, headers: Headers = {}): Promise<Response> {
    return this.#fetch(place.volume, urlOf(place), { headers })
  }

  /** As much as it has of a part. HTTP has no word for one that is empty, and refuses one behind the end. */
  async readPart(place: GridPath, { from, until = Infinity }: Part): Promise<Response> {
    if (until <= from) return this.look(place).then(() => new Response())
    try {
      return await this.read(place, { range: `bytes=${from}-${until === Infinity ? '' : until - 1}` })
    } catch (thrown) {
      if (asRoostError(thrown).code === 'INTERNAL' && (await this.look(place)).sizeBytes <= from) return new Response()
      throw thrown
    }
  }

  readCopy({ store, volume, hash }: PhysicalName): Promise<Response> {
    return this.#fetch(volume, `/volumes/${volume}/objects/${store}/${hash}`, {})
  }

  async write(
    place: GridPath,
    bytes: AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>,
    {
      method = 'PUT',
      mode = NEW_MODE,
      sizeBytes,
      headers = {},
    }: {
      readonly method?: 'PUT' | 'PATCH' | 'POST'
      readonly mode?: number | undefined
      readonly sizeBytes?: number
      readonly headers?: Headers
    } = {},
  ): Promise<FileEntry> {
    const url = `${urlOf(place)}?mode=${(mode & 0o777).toString(8).padStart(3, '0')}${sizeBytes === undefined ? '' : `&sizeBytes=${sizeBytes}`}`
    const body = bytes instanceof Uint8Array ? bytes : ReadableStream.from(bytes)
    const init = { method, body, headers, duplex: 'half' }
    return (await (await this.#fetch(place.volume, url, init as RequestInit)).json()) as FileEntry
  }

  /** JSON of any of the routes. */
  async ask<Reply>(path: string): Promise<Reply> {
    return (await (await this.#context.fetch(`http://roost/xfs${path}`)).json()) as Reply
  }

  /** Signed, and with JSON where there is a body. */
  async send<Reply>(
    volume: string,
    method: string,
    path: string,
    body?: unknown,
    signal?: AbortSignal,
  ): Promise<Reply> {
    const json = body !== undefined && {
      body: JSON.stringify(body),
      headers: { 'content-type': 'application/json' },
    }
    return this.#json(volume, path, { method, ...json, ...(signal && { signal }) })
  }

  async #json<Reply>(volume: string, path: string, init: RequestInit = {}): Promise<Reply> {
    return (await (await this.#fetch(volume, path, init)).json()) as Reply
  }

  async #fetch(volume: string, path: string, init: RequestInit): Promise<Response> {
    const headers = { connection: 'keep-alive', ...(await this.headers(volume)), ...(init.headers as Headers) }
    return this.#context.fetch(`http://roost/xfs${path}`, { ...init, headers })
  }

  /** What a request for a volume is signed with. */
  headers(volume: string): Promise<Headers> {
    const nowMs = performance.now()
    const before = this.#signed.get(volume)
    if (before && nowMs - before.atMs < SIGNED_MS) return before.headers
    const headers = this.#sign(volume)
    this.#signed.set(volume, { headers, atMs: nowMs })
    // What failed once may do better the next time.
    headers.catch(() => this.#signed.delete(volume))
    return headers
  }

  async #sign(volume: string): Promise<Headers> {
    const node = await this.#context.node()
    const statement = encode(await this.#context.sign('fs.use', { volume, node }), {
      ...rfc8949EncodeOptions,
      ignoreUndefinedProperties: true,
    })
    const key = await this.#context.keys.get(volume)
    return {
      'roost-statement': Buffer.from(statement).toString('base64'),
      ...(key && { 'roost-volume-key': textOfKey(key) }),
    }
  }
}

/** In a URL dots would be taken off the text, with what stands before them: a link that leads elsewhere, or the volume. So they get no slash that it knows. */
function urlOf({ volume, path }: GridPath): string {
  const hasDots = /\/\.\.?(\/|$)/.test(path)
  return `/files/${volume}/${hasDots ? encodeURIComponent(path) : path.slice(1).split('/').map(encodeURIComponent).join('/')}`
}
