import { randomUUID } from 'node:crypto'
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import type { Caller, GridFiles, Host, SentFile } from '../../../overlay/contract/index.ts'
import { BoundedMap, RoostError } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { Patterns, type SandboxSource } from '../../execution/index.ts'
import {
  FILE_URL,
  isFinal,
  jobIdOf,
  parseUnitId,
  submittedIdOf,
  transfersOf,
  VerifiedSubmission,
  readSubmission,
  type CheckStatement,
  type JobId,
  type SignedBody,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import { boundedJson, decodeStatement, encodeStatement } from '../http/index.ts'
import { fileAnswer, peerFile, type ControllerClient, type RemoteJobs, type WantedPart } from '../peers/index.ts'

/** A worker uses its permit at once. Beyond this number, the oldest unused one is dropped. */
const PERMITS_COUNT_MAX = 1_000
const PERMIT_BYTES_MAX = 1_024

interface Dependencies {
  readonly host: Pick<Host, 'self' | 'trust' | 'runtime'>
  readonly files: GridFiles | undefined
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly check: CheckStatement
  readonly sealed: { openHere(jobId: JobId): Promise<SignedBody | undefined> }
}

type NamedFiles = ReturnType<typeof transfersOf> & { readonly outputs: readonly string[] }

/** A worker's request for a file, with the signed submission that names it. */
export interface FileRequest {
  readonly unitId: UnitId
  readonly url: string
  readonly statement: Uint8Array
  readonly caller: Caller
}

/**
 * Serves the `file:` URLs of jobs. They refer to the submit node, never to a worker's disk. The submit node reads or
 * writes a path only if its own user signed a job that names it, and only for the node that is running that job.
 */
export class SubmitterFiles {
  readonly #dependencies: Dependencies
  /** The URLs that may be written once, by permit. */
  readonly #permits = new BoundedMap<string, string>(PERMITS_COUNT_MAX)

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** On a worker, locates an input file. */
  readonly source: SandboxSource = (order, remote) =>
    peerFile({ ...remote, label: remote.url }, (init) => this.#ask(order, 'reads', remote.url, init))

  /** On a worker, sends an output file. */
  async send(order: UnitOrder, url: string, { bytes, sizeBytes, mode, signal }: SentFile): Promise<void> {
    const answer = await this.#ask(order, 'writes', url, { signal })
    const { permit } = (await boundedJson(answer, PERMIT_BYTES_MAX)) as { readonly permit: string }
    const path = `/submitter-files/${encodeURIComponent(permit)}?sizeBytes=${sizeBytes}&mode=${mode}`
    const init = { method: 'PUT', body: ReadableStream.from(bytes), duplex: 'half', signal } as const
    await (await this.#dependencies.controllers.ask(order.controller, path, init)).body?.cancel()
  }

  #ask(
    { controller, unitId, statement = {} }: UnitOrder,
    kind: string,
    url: string,
    init: RequestInit,
  ): Promise<Response> {
    const path = `/units/${unitId}/submitter-${kind}?${new URLSearchParams({ url })}`
    return this.#dependencies.controllers.ask(controller, path, {
      ...init,
      method: 'POST',
      body: encodeStatement(statement),
    })
  }

  /** On the submit node, serves an input file. */
  async read(request: FileRequest, part: WantedPart): Promise<Response> {
    const { remoteInputs = [] } = await this.#authorize(request)
    if (!remoteInputs.some(({ url }) => url === request.url)) throw notNamed()
    const handle = await open(pathOf(request.url), constants.O_RDONLY | constants.O_NONBLOCK).catch(
      (cause: unknown) => {
        throw diskError(cause, 'cannot open it on the submit node', 'RECORD_NOT_FOUND')
      },
    )
    if ((await handle.stat()).isFile()) return fileAnswer(handle, part)
    await handle.close()
    throw new RoostError('RECORD_NOT_FOUND', 'it is not a regular file; send directories with `stage.in`')
  }

  /** On the submit node, checks an output's destination and returns a permit for `write`. */
  async permit(request: FileRequest): Promise<string> {
    const { uploads = [], publishTo = '', outputs } = await this.#authorize(request)
    if (!isOutput(request.url, publishTo, outputs) && !uploads.some(({ url }) => url === request.url)) throw notNamed()
    const permit = randomUUID()
    this.#permits.set(permit, request.url)
    return permit
  }

  /** On the submit node, stores an output file. An incomplete file is discarded. */
  async write(permit: string, file: SentFile): Promise<void> {
    const { files } = this.#dependencies
    const url = this.#permits.get(permit)
    this.#permits.delete(permit)
    if (url === undefined) throw new RoostError('DENIED', 'the permit is unknown or has been used')
    if (!files?.writeLocal) throw new RoostError('UNIT_FAILED', 'the submit node does not run the file plugin')
    await files.writeLocal(url, { ...file, mode: (file.mode & 0o755) | 0o600, bytes: complete(file) })
  }

  async #authorize({ unitId, url, statement, caller }: FileRequest): Promise<NamedFiles> {
    const { host, check, remoteJobs, sealed } = this.#dependencies
    const signed = decodeStatement(statement)
    const { owner, submission } = VerifiedSubmission.verify(signed, check)
    if (owner !== host.trust.user || submission.controller !== host.self)
      throw new RoostError('DENIED', 'file: URLs work only in jobs that you submit at your own node')
    const { jobId = '' } = parseUnitId(unitId) ?? {}
    if (!FILE_URL.test(url) || submittedIdOf(jobId) !== jobIdOf(signed, host.runtime.crypto)) throw notNamed()
    const { units, state } = await remoteJobs.look(jobId)
    if (isFinal(state) || !units.some((unit) => unit.unitId === unitId && unit.node === (caller.peer ?? host.self)))
      throw new RoostError('DENIED', `the caller is not running unit ${unitId}`)
    const whole = submission.isSealed && (await sealed.openHere(jobId))
    if (submission.isSealed && !whole) throw new RoostError('BUSY', `this node has yet to load job ${jobId}`)
    const { description } = whole ? readSubmission(whole.body) : submission
    return { ...transfersOf(description, unitId), outputs: description.stage.out }
  }
}

/** Returns whether a URL is in the directory `stage.to`, under a name that `stage.out` matches. */
function isOutput(url: string, publishTo: string, outputs: readonly string[]): boolean {
  if (!FILE_URL.test(publishTo)) return false
  const [path, directory] = [pathOf(url), pathOf(publishTo).replace(/\/?$/, '/')]
  return path.startsWith(directory) && Patterns.of(outputs).matches(path.slice(directory.length))
}

/** Converts a URL to a path. This resolves `..` and rejects encoded slashes, so a prefix test on the result is safe. */
function pathOf(url: string): string {
  try {
    return fileURLToPath(url)
  } catch (cause) {
    throw new RoostError('USAGE', 'invalid file: URL; write % as %25', { cause })
  }
}

function notNamed(): RoostError {
  return new RoostError('DENIED', 'the job does not name this file')
}

async function* complete({ bytes, sizeBytes }: SentFile): AsyncGenerator<Uint8Array, void, void> {
  let count = 0
  for await (const chunk of bytes) {
    count += chunk.length
    if (count > sizeBytes) break
    yield chunk
  }
  if (count !== sizeBytes) throw new RoostError('CONNECTION_LOST', `received ${count} bytes instead of ${sizeBytes}`)
}
