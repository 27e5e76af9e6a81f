import { setTimeout as sleep } from 'node:timers/promises'
import { encode, rfc8949EncodeOptions } from 'cborg'
import { asRoostError, type ErrorCode } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import type {
  FileChange,
  FileEntries,
  FileEvents,
  FoundFiles,
  FileEntry,
  FileNames,
  FileChunks,
  VolumeList,
} from '../service/index.ts'
import { fileRouteOf, OBJECT_BYTES_MAX } from '../protocol/index.ts'
import { textOfKey } from '../encryption/index.ts'
import type { GridPath, PhysicalName } from './grid-path.ts'
import { RequestSlots } from './request-slots.ts'

/** How long a signature is reused. This is well below the 5 minutes for which nodes accept it. */
const SIGNED_MS = 180_000
/** How many chunks can be in transit when a download breaks off. */
const PROBED_COUNT = 8
/** The limit on concurrent JSON requests, each of which takes a connection. */
const REQUESTS_COUNT_MAX = 64
/** The default mode of a new file. */
const NEW_MODE = 0o644
/** How long one request of a watch waits for a change, and the pause after one that found the grid unreachable. */
const WATCH = { waitMs: 10_000, retryMs: 1_000 } as const
/** The errors that a request gets while a daemon restarts or a volume is away. */
export const OUTAGES: ReadonlySet<ErrorCode> = new Set([
  'DAEMON_UNREACHABLE',
  'CONNECTION_LOST',
  'PEER_UNREACHABLE',
  'GROUP_UNREACHABLE',
  'VOLUME_OFFLINE',
  'TIMEOUT',
  'BUSY',
])

type Headers = Readonly<Record<string, string>>

/** A byte range of a file. `until` is exclusive and defaults to the end of the file. */
export interface Part {
  readonly from: number
  readonly until?: number
}

/** The connection to the daemon and the user's credentials. */
export type FilesContext = Pick<CommandContext, 'fetch' | 'node' | 'sign' | 'keys'>

/** A client for the daemon's file routes. Signs requests as the user, and caches one signature per volume. */
export class GridFiles {
  /** Marks the removals of one command, so that `undelete` can undo exactly those. */
  readonly remover = 1 + Math.floor(Math.random() * 2 ** 47)
  readonly #context: FilesContext
  readonly #slots = new RequestSlots(REQUESTS_COUNT_MAX)
  readonly #signed = new Map<string, { readonly headers: Promise<Headers>; readonly atMs: number }>()

  constructor(context: FilesContext) {
    this.#context = context
  }

  /** Lists all known volumes, including unreachable ones. */
  volumes(): Promise<VolumeList> {
    return this.get('/volumes')
  }

  async lookup({ volume, path }: GridPath, { isLink = false } = {}): Promise<FileEntry> {
    return this.#json(volume, `/volumes/${volume}/entry?${new URLSearchParams({ path, isLink: String(isLink) })}`)
  }

  /** Returns an entry's metadata, or undefined if the path does not exist. */
  async find(location: GridPath, options?: { readonly isLink: boolean }): Promise<FileEntry | undefined> {
    try {
      return await this.lookup(location, options)
    } catch (thrown) {
      if (asRoostError(thrown).code === 'ENOENT') return undefined
      throw thrown
    }
  }

  /** Yields the entries of a directory, sorted by name. */
  async *list({ volume, path }: GridPath): AsyncGenerator<FileEntries['entries'][number], void, void> {
    for (let after = ''; ;) {
      const query = new URLSearchParams({ path, after })
      const { entries, isWhole } = await this.#json<FileEntries>(volume, `/volumes/${volume}/entries?${query}`)
      yield* entries
      if (isWhole) return
      after = entries.at(-1)!.name
    }
  }

  /** Yields the names in a directory, one page at a time. */
  async *names({ volume, path }: GridPath): AsyncGenerator<readonly string[], void, void> {
    for (let after = ''; ;) {
      const query = new URLSearchParams({ path, after })
      const { names, isWhole } = await this.#json<FileNames>(volume, `/volumes/${volume}/names?${query}`)
      if (names.length > 0) yield names
      if (isWhole) return
      after = names.at(-1)!
    }
  }

  /**
   * Yields pages of the entries below a directory that match an expression. Empty pages let the caller show progress.
   */
  async *search({ volume, path }: GridPath, where: string): AsyncGenerator<FoundFiles, void, void> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const query = new URLSearchParams({ path, where, after })
      const page: FoundFiles = await this.#json(volume, `/volumes/${volume}/found?${query}`)
      yield page
      after = page.next
    }
  }

  /**
   * Yields pages of the changes at and below a path. The first page comes at once, even if it is empty. From then on the
   * watch outlasts restarts of the daemon and outages of the volume.
   */
  async *watch(
    { volume, path }: GridPath,
    { cursor, signal }: { readonly cursor?: string | undefined; readonly signal?: AbortSignal | undefined },
  ): AsyncGenerator<FileEvents, void, void> {
    const read = (query: Record<string, string>): Promise<FileEvents> =>
      this.send(volume, 'GET', `/volumes/${volume}/events?${new URLSearchParams(query)}`, undefined, signal)
    let page = await read({ path, ...(cursor !== undefined && { cursor }) })
    yield page
    for (;;) {
      try {
        page = await read({ path: page.path, cursor: page.cursor, waitMs: String(page.hasMore ? 0 : WATCH.waitMs) })
      } catch (thrown) {
        if (!OUTAGES.has(asRoostError(thrown).code)) throw thrown
        await sleep(WATCH.retryMs, undefined, { signal })
        continue
      }
      yield page
    }
  }

  where({ volume, path }: GridPath): Promise<FileChunks> {
    return this.#json(volume, `/volumes/${volume}/where?${new URLSearchParams({ path })}`)
  }

  async change(volume: string, change: FileChange): Promise<FileEntry | undefined> {
    const path = `/volumes/${volume}/changes`
    return (await this.send<{ entry?: FileEntry }>(volume, 'POST', path, change)).entry
  }

  /** Reads a file, or the part selected by a `Range` header. */
  read(location: GridPath, headers: Headers = {}): Promise<Response> {
    return this.#fetch(location.volume, fileRouteOf(location), { headers })
  }

  /**
   * Reads as much of a range as exists. Also handles empty ranges and ranges past the end, which HTTP does not allow.
   */
  async readPart(location: GridPath, { from, until = Infinity }: Part): Promise<Response> {
    if (until <= from) return this.lookup(location).then(() => new Response())
    try {
      return await this.read(location, { range: `bytes=${from}-${until === Infinity ? '' : until - 1}` })
    } catch (thrown) {
      if (asRoostError(thrown).code === 'INTERNAL' && (await this.lookup(location)).sizeBytes <= from)
        return new Response()
      throw thrown
    }
  }

  /**
   * Yields the body of a read. If it breaks off, throws the reason, which the daemon can only give in reply to a request
   * that starts at the chunk concerned.
   */
  async *bodyOf(location: GridPath, response: Response): AsyncGenerator<Uint8Array, void, void> {
    let receivedBytes = 0
    // Iterating over the response itself avoids the cost of a web stream.
    const body = Symbol.asyncIterator in response ? (response as AsyncIterable<Uint8Array>) : (response.body ?? [])
    try {
      for await (const bytes of body) {
        receivedBytes += bytes.length
        yield bytes
      }
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'CONNECTION_LOST') throw thrown
      const start = Number(/\d+/.exec(response.headers.get('content-range') ?? '')?.[0] ?? 0)
      try {
        for (let ahead = 0; ahead <= PROBED_COUNT; ahead++) {
          const at = (Math.floor((start + receivedBytes) / OBJECT_BYTES_MAX) + ahead) * OBJECT_BYTES_MAX
          await (await this.read(location, { range: `bytes=${at}-${at}` })).arrayBuffer()
        }
      } catch (reason) {
        if (['OBJECT_CORRUPT', 'STORES_UNREACHABLE'].includes(asRoostError(reason).code)) throw reason
      }
      throw thrown
    }
  }

  readCopy({ store, volume, hash }: PhysicalName): Promise<Response> {
    return this.#fetch(volume, `/volumes/${volume}/objects/${store}/${hash}`, {})
  }

  async write(
    location: GridPath,
    bytes: AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>,
    {
      method = 'PUT',
      mode = NEW_MODE,
      sizeBytes,
      modifiedMs,
      bytesPerS,
      headers = {},
    }: {
      readonly method?: 'PUT' | 'PATCH' | 'POST'
      readonly mode?: number | undefined
      readonly sizeBytes?: number
      readonly modifiedMs?: number
      readonly bytesPerS?: number | undefined
      readonly headers?: Headers
    } = {},
  ): Promise<FileEntry> {
    const size = sizeBytes === undefined ? '' : `&sizeBytes=${sizeBytes}`
    const time = modifiedMs === undefined ? '' : `&modifiedMs=${modifiedMs}`
    const rate = bytesPerS === undefined ? '' : `&bytesPerSecond=${Math.round(bytesPerS)}`
    const url = `${fileRouteOf(location)}?mode=${(mode & 0o777).toString(8).padStart(3, '0')}${size}${time}${rate}`
    const body = bytes instanceof Uint8Array ? bytes : ReadableStream.from(bytes)
    const init = { method, body, headers, duplex: 'half' }
    return (await (await this.#fetch(location.volume, url, init as RequestInit)).json()) as FileEntry
  }

  /** Sends an unsigned GET request and returns the JSON reply. */
  async get<Reply>(path: string): Promise<Reply> {
    return (await (await this.#context.fetch(`http://roost/xfs${path}`)).json()) as Reply
  }

  /** Sends a signed request with an optional JSON body, and returns the JSON reply. */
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

  #json<Reply>(volume: string, path: string, init: RequestInit = {}): Promise<Reply> {
    return this.#slots.run(async () => (await (await this.#fetch(volume, path, init)).json()) as Reply)
  }

  async #fetch(volume: string, path: string, init: RequestInit): Promise<Response> {
    const headers = { connection: 'keep-alive', ...(await this.headers(volume)), ...(init.headers as Headers) }
    return this.#context.fetch(`http://roost/xfs${path}`, { ...init, headers })
  }

  /** Returns the headers that authenticate requests for a volume. */
  headers(volume: string): Promise<Headers> {
    const nowMs = performance.now()
    const before = this.#signed.get(volume)
    if (before && nowMs - before.atMs < SIGNED_MS) return before.headers
    const headers = this.#sign(volume)
    this.#signed.set(volume, { headers, atMs: nowMs })
    // Do not cache a failure.
    headers.catch(() => this.#signed.delete(volume))
    return headers
  }

  async #sign(volume: string): Promise<Headers> {
    const node = await this.#context.node()
    const statement = encode(await this.#context.sign('fs.use', { volume, node }), {
      ...rfc8949EncodeOptions,
      ignoreUndefinedProperties: true,
    })
    const key = volume === '' ? undefined : await this.#context.keys.get(volume)
    return {
      'roost-statement': Buffer.from(statement).toString('base64'),
      ...(key && { 'roost-volume-key': textOfKey(key) }),
    }
  }
}
