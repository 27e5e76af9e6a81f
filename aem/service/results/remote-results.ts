import type { PeerId } from '../../../overlay/index.ts'
import type { UnitId } from '../../protocol/index.ts'
import { forwardedInit, type OutputQuery, type ReadAccess } from '../http/index.ts'
import type { ControllerClient } from '../peers/index.ts'
import { UNCUT_BYTES_MAX } from '../../data/folders/index.ts'
import { decodeResponse, HOLDS_HEADER, PIECES_TYPE, type FolderService } from '../folders/index.ts'
import { FileDecoder, FilePrefix, relayFiles, type FileRequest, type ListRequest } from '../../data/results/index.ts'
import type { BackupFile } from './backup-file.ts'
import { SMALL_BYTES_MAX } from './backup-offer.ts'
import type { BackupReceiver } from './backup-receiver.ts'
import type { HeldResults, ResultCall } from './held-results.ts'
import type { LogName, OutputCopies } from './output-copies.ts'

type WantedFile = FileRequest['files'][number]

interface Dependencies {
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'inputsOfJob'>
  readonly readers: ReadAccess
  readonly held: HeldResults
  readonly receiver: BackupReceiver
  readonly copies: OutputCopies
  readonly holdsBackups: boolean
}

/** Reads other nodes' output and results for this node's users. It requests nothing that a backup brings here anyway. */
export class RemoteResults {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Returns whether the backups here list the same as the units' node. `paths` may name caches, which they omit. */
  canListLocally({ node, unitIds, paths }: ListRequest): boolean {
    const arrivals = unitIds.map((unitId) => this.#dependencies.receiver.find(node, unitId))
    return !paths && arrivals.every((arrival) => arrival?.isComplete && arrival.writtenBytes === arrival.bytes)
  }

  list(replica: PeerId, request: ListRequest, call: ResultCall): Promise<Response> {
    return this.#post(replica, 'list', request, call, {})
  }

  /** Streams files in the format of frames.ts. If a backup breaks off, the rest comes from the unit's node. */
  async read(request: FileRequest, call: ResultCall): Promise<AsyncIterable<Uint8Array>> {
    const backups = await this.#openBackups(request, call)
    const backupOf = ({ unitId, name, bytes }: WantedFile): BackupFile | undefined =>
      backups.get(unitId)?.sizeOf(name) === bytes ? backups.get(unitId) : undefined
    if (!request.files.some(backupOf)) return this.#fetch(request, call)
    const fetchMissing = async (from: number): Promise<FileDecoder> => {
      const files = request.files.slice(from).filter((file) => !backupOf(file))
      return new FileDecoder(
        files.length > 0 ? await this.#fetch({ ...request, files }, call) : ReadableStream.from([]),
      )
    }
    let fetching = fetchMissing(0)
    await fetching
    const close = (): Promise<void> => fetching.then((decoder) => decoder.close()).catch(() => {})
    async function* readFile([at, file]: [number, WantedFile]): AsyncGenerator<Uint8Array, void, void> {
      const [backup, sent] = [backupOf(file), new FilePrefix()]
      if (backup)
        try {
          return yield* sent.continueFrom(backup.read(file.name, file.bytes))
        } catch {
          backups.delete(file.unitId)
          await close()
          fetching = fetchMissing(at)
        }
      yield* sent.continueFrom((await fetching).file(file.bytes))
    }
    return (async function* () {
      try {
        yield* relayFiles(request.files.entries(), readFile)
      } finally {
        await close()
      }
    })()
  }

  /** Streams a log from its node, and from the unit's backup as soon as that starts to arrive. */
  async output(log: LogName, query: OutputQuery, call: ResultCall): Promise<ReadableStream<Uint8Array>> {
    const { receiver, readers, holdsBackups } = this.#dependencies
    const { from, follow, backlog } = query
    const arrival = receiver.find(log.node, log.unitId)
    // A short log is cheap to read again, and a batch system may have added to it since.
    if (arrival && backlog === undefined && this.#backedUpBytes(log, from) >= (follow ? 0 : SMALL_BYTES_MAX)) {
      readers.require({ id: call.jobId, owner: arrival.owner }, call)
      return ReadableStream.from(this.#readBackedUp(log, query, call))
    }
    const [cancelled, keeps] = [new AbortController(), holdsBackups && follow]
    const cancellable = { ...call, signal: AbortSignal.any([call.signal, cancelled.signal]) }
    const response = await this.#requestLog(log, query, cancellable, keeps ? { [HOLDS_HEADER]: 'backup' } : {})
    const chunks = this.#relay(log, query, cancellable, response, keeps)
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next()
        if (done) controller.close()
        else controller.enqueue(value)
      },
      cancel() {
        // A generator that waits for a silent unit cannot be made to return.
        cancelled.abort()
        chunks.return().catch(() => {})
      },
    })
  }

  async *#relay(
    log: LogName,
    query: OutputQuery,
    call: ResultCall,
    response: Response,
    keeps: boolean,
  ): AsyncGenerator<Uint8Array, void, void> {
    const { receiver, copies } = this.#dependencies
    let [offset, isBackedUp] = [query.from, false]
    try {
      for await (const data of decodeResponse(response)) {
        if (keeps && !receiver.find(log.node, log.unitId)) copies.add(log, offset, data)
        offset += data.length
        yield data
        isBackedUp = this.#backedUpBytes(log, offset) >= SMALL_BYTES_MAX
        if (isBackedUp) break
      }
    } finally {
      copies.release(log)
    }
    if (isBackedUp) yield* this.#readBackedUp(log, { ...query, from: offset }, call)
  }

  /** Yields a log from the backup here. If that breaks off, the rest comes from the unit's node. */
  async *#readBackedUp(
    log: LogName,
    { stream, from, follow }: OutputQuery,
    call: ResultCall,
  ): AsyncGenerator<Uint8Array, void, void> {
    let offset = from
    try {
      for await (const data of this.#dependencies.receiver.readLog(log, from)) {
        offset += data.length
        yield data
      }
    } catch (interruption) {
      // If the node is gone or the signature has expired, the interruption makes the client ask again.
      const rest = this.#requestLog(log, { stream, from: offset, follow }, call, {})
      yield* decodeResponse(await rest.catch(() => Promise.reject(interruption)))
    }
  }

  #requestLog(
    log: LogName,
    { from, follow, backlog }: OutputQuery,
    call: ResultCall,
    more: Record<string, string>,
  ): Promise<Response> {
    const search = `stream=${log.stream}&from=${from}&follow=${follow}${backlog === undefined ? '' : `&backlog=${backlog}`}`
    const init = { headers: headersOf(call, { ...more, accept: PIECES_TYPE }), signal: call.signal }
    return this.#dependencies.controllers.ask(log.node, `/units/${log.unitId}/output?${search}`, init)
  }

  /** Returns how much of a log follows an offset in the backup here. The result is negative if it lacks that offset. */
  #backedUpBytes({ node, unitId, stream }: LogName, offset: number): number {
    const range = this.#dependencies.receiver.find(node, unitId)?.logs?.[stream]
    return range && offset >= range.from ? range.to - offset : -1
  }

  async #openBackups({ node, files }: FileRequest, call: ResultCall): Promise<Map<UnitId, BackupFile | undefined>> {
    const { receiver, held } = this.#dependencies
    const backups = new Map<UnitId, BackupFile | undefined>()
    for (const [unitId, wanted] of Map.groupBy(files, (file) => file.unitId)) {
      const arrival = receiver.find(node, unitId)
      const wantedBytes = wanted.reduce((sum, { bytes }) => sum + bytes, 0)
      // A request of its own would share the link with the backup, and so take twice its time.
      if (!arrival || arrival.bytes - arrival.writtenBytes > 2 * wantedBytes) continue
      const opening = held.arriving(arrival, (offset, bytes) => receiver.read(arrival, offset, bytes), call)
      backups.set(unitId, await opening.catch(() => undefined))
    }
    return backups
  }

  async #fetch(request: FileRequest, call: ResultCall): Promise<AsyncIterable<Uint8Array>> {
    const { folders, readers } = this.#dependencies
    const inputs = request.files.some(({ bytes }) => bytes > UNCUT_BYTES_MAX)
      ? await folders.inputsOfJob(call.jobId, (job) => readers.mayRead(job, call))
      : undefined
    const headers = { accept: PIECES_TYPE, ...(inputs && { [HOLDS_HEADER]: 'inputs' }) }
    const response = await this.#post(request.replica, 'files', request, call, headers)
    return decodeResponse(response, (piece) => (piece.type === 'input' ? inputs?.read(piece.sha256) : undefined))
  }

  #post(
    replica: PeerId,
    route: string,
    request: object,
    call: ResultCall,
    more: Record<string, string>,
  ): Promise<Response> {
    const headers = headersOf(call, { ...more, 'content-type': 'application/json' })
    const body = JSON.stringify({ ...request, submission: call.submission })
    const init = { method: 'POST', headers, body, signal: call.signal }
    return this.#dependencies.controllers.ask(replica, `/jobs/${call.jobId}/results/${route}`, init)
  }
}

function headersOf(call: ResultCall, more: Record<string, string>): Record<string, string> {
  return { ...Object.fromEntries(new Headers(forwardedInit(call).headers)), ...more }
}
