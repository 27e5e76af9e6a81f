import { createHash } from 'node:crypto'
import { mkdir, open, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { GridFiles } from '../../../overlay/contract/index.ts'
import { isSafeName } from '../../disk/index.ts'
import {
  sandboxFileOf,
  volumePathOf,
  type InputFile,
  type RemoteFile,
  type UnitOrder,
  type UnitWait,
} from '../../protocol/index.ts'
import { downloadUrl, DOWNLOAD_OPTIONS, downloadFrom, type FileSource } from './download.ts'
import { fetchFromVolume } from './volume-inputs.ts'

/** The bytes of an input file from where the job's controller keeps them. */
export type FetchInput = (order: UnitOrder, name: string, signal: AbortSignal) => Promise<ReadableStream<Uint8Array>>

/** Puts the sandbox that a unit begins with, as one file, to a path where nothing is yet. */
export type FetchSaved = (order: UnitOrder, path: string, signal: AbortSignal) => Promise<void>

/** A file in the sandbox of another job of the same owner. */
export type SandboxSource = (order: UnitOrder, file: RemoteFile) => FileSource

/** How long all the inputs of one unit may take that come from the controller. Beyond it the unit does not start. */
export const INPUTS_TIMEOUT_MS = 10 * 60_000

/** A sandbox into which files come, and how far that is. */
export class Staging {
  readonly #sandbox: string
  #last: { readonly file: string; readonly fetchedCount: number } | undefined

  constructor(sandbox: string) {
    this.#sandbox = sandbox
  }

  /** Where the next file goes. */
  async placeOf(name: string): Promise<string> {
    if (!isSafeName(name)) throw refused({ name }, 'its name leads out of the sandbox')
    const path = join(this.#sandbox, name)
    await mkdir(dirname(path), { recursive: true, mode: 0o700 })
    this.#last = { file: name, fetchedCount: (this.#last?.fetchedCount ?? -1) + 1 }
    return path
  }

  /** Of the file that was begun last. */
  async progress(): Promise<UnitWait | undefined> {
    const last = this.#last
    if (last === undefined) return undefined
    const { size } = await stat(join(this.#sandbox, last.file)).catch(() => ({ size: 0 }))
    return { ...last, bytes: size }
  }
}

/**
 * Puts the inputs of a unit that were submitted into its sandbox, one after another. `UNIT_FAILED` where a name would leave the sandbox or the
 * bytes are not those that the user signed; the file then holds nothing that anybody may use.
 */
export async function fetchInputs(
  order: UnitOrder,
  staging: Staging,
  fetchInput: FetchInput,
  signal: AbortSignal,
): Promise<void> {
  for (const input of order.inputs) {
    const file = await staging.placeOf(input.name)
    await writeVerified(input, file, await fetchInput(order, input.name, signal))
  }
}

export interface RemoteMeans {
  readonly sourceOf: SandboxSource | undefined
  readonly files: GridFiles | undefined
  readonly hasNetwork: boolean
}

/** The same for those that lie elsewhere. They take as long as they take. The node fetches for a unit nothing of itself that this would not reach. */
export async function fetchRemoteInputs(
  order: UnitOrder,
  staging: Staging,
  { sourceOf, files, hasNetwork }: RemoteMeans,
  signal: AbortSignal,
): Promise<void> {
  const options = { ...DOWNLOAD_OPTIONS, isOutsideOnly: !hasNetwork }
  for (const remote of order.remoteInputs ?? []) {
    if (volumePathOf(remote.url)) {
      if (!files) throw refused(remote, 'this node has no volumes')
      await fetchFromVolume(files, { order, remote, placeOf: (name) => staging.placeOf(name), signal })
      continue
    }
    const file = await staging.placeOf(remote.name)
    if (!sandboxFileOf(remote.url)) await downloadUrl(remote, file, signal, options)
    else if (sourceOf) await downloadFrom(sourceOf(order, remote), file, signal)
    else throw refused(remote, 'this node cannot fetch from the sandboxes of other jobs')
  }
}

async function writeVerified(input: InputFile, file: string, bytes: ReadableStream<Uint8Array>): Promise<void> {
  const hash = createHash('sha256')
  let bytesCount = 0
  // `wx`: two inputs of one name, or one below another, are an error and not the last one's win. Scripts may be inputs: 0700.
  const handle = await open(file, 'wx', 0o700)
  try {
    for await (const chunk of bytes) {
      bytesCount += chunk.length
      if (bytesCount > input.bytes)
        throw refused(input, `it is longer than the ${input.bytes} bytes that were submitted`)
      hash.update(chunk)
      await handle.writeFile(chunk)
    }
  } finally {
    await handle.close()
  }
  if (bytesCount < input.bytes) throw refused(input, `only ${bytesCount} of its ${input.bytes} bytes came`)
  if (hash.digest('hex') !== input.sha256) throw refused(input, 'its bytes are not those that were submitted')
}

function refused(input: { readonly name: string }, why: string): RoostError {
  return new RoostError('UNIT_FAILED', `input file ${JSON.stringify(input.name)}: ${why}`, {
    data: { name: input.name },
  })
}
