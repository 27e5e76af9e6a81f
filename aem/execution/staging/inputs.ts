import { createHash } from 'node:crypto'
import { lstatSync, unlinkSync } from 'node:fs'
import { mkdir, open, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { withLogin } from '../../../lib/http/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { GridFiles } from '../../../overlay/contract/index.ts'
import { isSafeName } from '../../data/disk/index.ts'
import {
  FILE_URL,
  sandboxFileOf,
  isFileServerUrl,
  volumePathOf,
  type InputFile,
  type RemoteFile,
  type UnitOrder,
  type UnitWait,
} from '../../protocol/index.ts'
import { downloadUrl, DOWNLOAD_OPTIONS, downloadFrom, type FileSource, type TransferLimits } from './download.ts'
import { HoldersDown, waitForHolders, type Waiter } from './holder-wait.ts'
import { accessTo, fetchFromServer, type SecretValues } from './servers.ts'
import { fetchFromVolume } from './volume-inputs.ts'

/** Streams a submitted input file from a replica of the job's log. It and its stream may throw `HoldersDown`. */
export type FetchInput = (order: UnitOrder, name: string, signal: AbortSignal) => Promise<ReadableStream<Uint8Array>>

/** Locates a file in the sandbox of another job with the same owner, or on the submit node. */
export type SandboxSource = (order: UnitOrder, file: RemoteFile) => FileSource

/** The time allowed for one attempt to fetch a submitted input. After it, the unit fails to start. */
export const INPUTS_TIMEOUT_MS = 10 * 60_000

/** Places input files in a sandbox and tracks progress. */
export class Staging implements Waiter {
  activity: string | undefined
  readonly #sandbox: string
  /** The bytes of the job's folder that have arrived. Undefined if it has none. */
  #folderBytes: number | undefined
  #last: { readonly file: string; readonly fetchedCount: number } | undefined

  constructor(sandbox: string) {
    this.#sandbox = sandbox
  }

  /** Records the progress of the job's folder, which is staged first. */
  reportFolder(bytes: number): void {
    this.#folderBytes = bytes
  }

  /** Returns the path for the next file and creates its parent directories. */
  async preparePath(name: string): Promise<string> {
    if (!isSafeName(name)) throw refused({ name }, 'the name is invalid or leads out of the sandbox')
    const path = join(this.#sandbox, name)
    if (this.#folderBytes !== undefined) this.#clearPath(name)
    await mkdir(dirname(path), { recursive: true })
    this.#last = { file: name, fetchedCount: (this.#last?.fetchedCount ?? -1) + 1 }
    return path
  }

  /** Removes a file or link of the folder that is in an input's way. Writing through a link could leave the sandbox. */
  #clearPath(name: string): void {
    let path = this.#sandbox
    for (const part of name.split('/')) {
      path = join(path, part)
      if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false) unlinkSync(path)
    }
  }

  /** Reports the progress of the most recently started file. */
  async progress(): Promise<UnitWait | undefined> {
    if (this.activity !== undefined) return { activity: this.activity }
    const last = this.#last
    if (last === undefined)
      return this.#folderBytes === undefined ? undefined : { file: '.', bytes: this.#folderBytes, fetchedCount: 0 }
    const { size } = await stat(join(this.#sandbox, last.file)).catch(() => ({ size: 0 }))
    return { ...last, bytes: size }
  }
}

/**
 * Writes a unit's submitted inputs to its sandbox in order. Throws `UNIT_FAILED` if a name is unsafe or the content
 * differs from what the user signed; the partial file must not be used.
 */
export async function fetchInputs(
  order: UnitOrder,
  staging: Staging,
  fetchInput: FetchInput,
  signal: AbortSignal,
): Promise<void> {
  for (const input of order.inputs) {
    const file = await staging.preparePath(input.name)
    await waitForHolders(staging, signal, async () => {
      const timeout = AbortSignal.timeout(INPUTS_TIMEOUT_MS)
      try {
        await writeVerified(input, file, await fetchInput(order, input.name, AbortSignal.any([signal, timeout])))
      } catch (cause) {
        throw timeout.aborted ? new RoostError('UNIT_FAILED', 'timed out fetching the input files', { cause }) : cause
      }
    })
  }
}

interface RemoteSources extends TransferLimits {
  readonly sourceOf: SandboxSource | undefined
  readonly files: GridFiles | undefined
  readonly secrets?: SecretValues | undefined
}

/** Fetches a unit's `stage.from` inputs, with no overall timeout. */
export async function fetchRemoteInputs(
  order: UnitOrder,
  staging: Staging,
  { sourceOf, files, secrets = {}, ...limits }: RemoteSources,
  signal: AbortSignal,
): Promise<void> {
  const options = { ...DOWNLOAD_OPTIONS, ...limits }
  const preparePath = (name: string): Promise<string> => staging.preparePath(name)
  for (const remote of order.remoteInputs ?? []) {
    const { url } = remote
    if (isFileServerUrl(url)) {
      const access = { ...accessTo(url, order, secrets), ...limits }
      await fetchFromServer(files, access, { order, remote, preparePath, signal })
      continue
    }
    if (volumePathOf(remote.url)) {
      if (!files) throw refused(remote, 'this node does not run the file plugin')
      await fetchFromVolume(files, { order, remote, preparePath, signal })
      continue
    }
    const file = await staging.preparePath(remote.name)
    if (!sandboxFileOf(url) && !FILE_URL.test(url))
      await downloadUrl({ ...remote, url: withLogin(url, accessTo(url, order, secrets)) }, file, signal, options)
    else if (sourceOf) await waitForHolders(staging, signal, () => downloadFrom(sourceOf(order, remote), file, signal))
    else throw refused(remote, 'this node cannot fetch from the sandboxes of other jobs')
  }
}

async function writeVerified(input: InputFile, file: string, bytes: ReadableStream<Uint8Array>): Promise<void> {
  const hash = createHash('sha256')
  let bytesCount = 0
  // `wx` turns conflicting names into an error. The mode is 0700 because inputs may be scripts.
  const handle = await open(file, 'wx', 0o700)
  try {
    for await (const chunk of bytes) {
      bytesCount += chunk.length
      if (bytesCount > input.bytes)
        throw refused(input, `it is longer than the ${input.bytes} bytes that were submitted`)
      hash.update(chunk)
      await handle.writeFile(chunk)
    }
  } catch (thrown) {
    if (HoldersDown.is(thrown)) await rm(file)
    throw thrown
  } finally {
    await handle.close()
  }
  if (bytesCount < input.bytes) throw refused(input, `received only ${bytesCount} of ${input.bytes} bytes`)
  if (hash.digest('hex') !== input.sha256) throw refused(input, 'the content differs from what was submitted')
}

function refused(input: { readonly name: string }, why: string): RoostError {
  return new RoostError('UNIT_FAILED', `input file ${JSON.stringify(input.name)}: ${why}`, {
    data: { name: input.name },
  })
}
