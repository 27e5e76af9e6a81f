import type { FileEntry } from '../../../../xfs/service/index.ts'
import type { Location } from './paths.ts'

/** A browser opens six connections to a server, and the rest of the page needs some. */
const CONCURRENCY = 3
/** The most uploads in the list. `roost fs put` is much faster for large trees. */
export const UPLOADS_COUNT_MAX = 10_000

type Existing = Pick<FileEntry, 'version' | 'sizeBytes' | 'modifiedMs'>

export type UploadState =
  | { readonly type: 'waiting' | 'done' | 'skipped' | 'cancelled' }
  | { readonly type: 'sending'; readonly sentBytes: number }
  | { readonly type: 'conflict'; readonly existing: Existing }
  | { readonly type: 'failed' | 'omitted'; readonly reason: string }

export interface NewUpload extends Location {
  readonly file: Blob
  /** What else may be missing from the folder that this file came from. */
  readonly caveat?: string | undefined
}

/** A file or folder that is listed with the uploads, but cannot be sent or retried. */
export interface Omission extends Location {
  readonly reason: string
}

export interface Upload extends NewUpload {
  readonly id: number
  /** The version that the user has agreed to replace, or 0 if the file must be new. */
  ifVersion: number
  state: UploadState
}

export interface UploadTarget {
  /** Writes a file. Throws `EEXIST` or `ESTALE` unless it has the version `ifVersion`. */
  send(upload: Upload, signal: AbortSignal, onProgress: (sentBytes: number) => void): Promise<unknown>
  find(location: Location): Promise<Existing | undefined>
}

export function isActive({ state }: Upload): boolean {
  return state.type === 'waiting' || state.type === 'sending'
}

/** Uploads a few files at a time. It replaces a file only on request, and only the version that the user was shown. */
export class UploadQueue {
  readonly #target: UploadTarget
  readonly #running = new Map<Upload, AbortController>()
  readonly #listeners = new Set<() => void>()
  #uploads: Upload[] = []
  #nextId = 0

  constructor(target: UploadTarget) {
    this.#target = target
  }

  get uploads(): readonly Upload[] {
    return this.#uploads
  }

  /** Calls `listener` after each change, and returns a function that stops this. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /** Queues files, and forgets earlier ones that need no more attention. Throws if there are too many. */
  add(files: readonly NewUpload[], omissions: readonly Omission[] = []): void {
    const kept = this.#uploads.some(isActive)
      ? this.#uploads
      : this.#uploads.filter(({ state }) => ['conflict', 'failed', 'omitted'].includes(state.type))
    requireUploadCount(kept.length + files.length + omissions.length)
    const listed = (file: NewUpload, state: UploadState): Upload => ({
      ...file,
      id: this.#nextId++,
      ifVersion: 0,
      state,
    })
    this.#uploads = [
      ...kept,
      ...omissions.map(({ reason, ...location }) =>
        listed({ ...location, file: new Blob() }, { type: 'omitted', reason }),
      ),
      ...files.map((file) => listed(file, { type: 'waiting' })),
    ]
    this.#advance()
  }

  /** Replaces the files that these uploads conflict with, and retries those that failed. */
  resume(uploads: readonly Upload[]): void {
    for (const upload of uploads) {
      if (upload.state.type === 'conflict') upload.ifVersion = upload.state.existing.version
      else if (upload.state.type !== 'failed') continue
      upload.state = { type: 'waiting' }
    }
    this.#advance()
  }

  cancel(uploads: readonly Upload[]): void {
    for (const upload of uploads) {
      const { state, file } = upload
      if (state.type === 'conflict') upload.state = { type: 'skipped' }
      else if (state.type === 'waiting') upload.state = { type: 'cancelled' }
      // The daemon may store a file that it has received in full, so wait for its answer.
      else if (state.type === 'sending' && state.sentBytes < file.size) this.#running.get(upload)?.abort()
    }
    this.#advance()
  }

  clear(): void {
    this.#uploads = this.#uploads.filter(isActive)
    this.#advance()
  }

  #advance(): void {
    for (const upload of this.#uploads) {
      if (this.#running.size >= CONCURRENCY) break
      if (upload.state.type === 'waiting') void this.#run(upload)
    }
    for (const listener of this.#listeners) listener()
  }

  async #run(upload: Upload): Promise<void> {
    const abort = new AbortController()
    this.#running.set(upload, abort)
    upload.state = { type: 'sending', sentBytes: 0 }
    try {
      await this.#target.send(upload, abort.signal, (sentBytes) => {
        if (upload.state.type === 'sending') upload.state = { type: 'sending', sentBytes }
        this.#advance()
      })
      upload.state = { type: 'done' }
    } catch (thrown) {
      upload.state = abort.signal.aborted ? { type: 'cancelled' } : await this.#stateAfter(upload, thrown as Error)
    }
    this.#running.delete(upload)
    this.#advance()
  }

  async #stateAfter(upload: Upload, { code, message }: Error & { readonly code?: string }): Promise<UploadState> {
    if (code !== 'EEXIST' && code !== 'ESTALE') return { type: 'failed', reason: message }
    upload.ifVersion = 0
    const existing = await this.#target.find(upload).catch(() => undefined)
    return existing ? { type: 'conflict', existing } : { type: 'failed', reason: message }
  }
}

export function requireUploadCount(count: number): void {
  if (count > UPLOADS_COUNT_MAX)
    throw new Error(`Cannot upload more than ${UPLOADS_COUNT_MAX} files at once. Use \`roost fs put -r\` instead.`)
}
