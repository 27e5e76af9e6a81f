import { Abort, type Rng } from '../../overlay/env/index.ts'
import type { FileHandle } from '../../xfs/protocol/index.ts'
import { bytesOf, describeBytes, textOf } from './content.ts'
import type { FileInput, FileOutput } from './directory-model.ts'
import type { FileDaemon } from './file-machine.ts'
import { record, type Recording } from './recording.ts'

/** The open file. It is never moved or removed, because a handle follows the inode and the history follows the name. */
const NAME = 'open'
/** The fixed size of a write, so that each fully replaces the last. It is small because the quota is tight. */
const WRITTEN_BYTES = 4

/**
 * A user who reads and writes an open file without syncing. In a strict volume these operations must be linearizable.
 */
export class HandleUser {
  readonly #dependencies: Recording & { readonly rng: Rng }
  readonly #daemon: FileDaemon
  /** The open handle in each directory. */
  readonly #handles = new Map<string, FileHandle>()

  constructor(dependencies: Recording & { readonly rng: Rng }, daemon: FileDaemon) {
    this.#dependencies = dependencies
    this.#daemon = daemon
  }

  async act(directory: string): Promise<void> {
    const { rng, moment } = this.#dependencies
    const input: FileInput =
      rng.below(2) === 0
        ? { type: 'read', name: NAME }
        : { type: 'write', name: NAME, content: textOf(moment().toString(36), WRITTEN_BYTES) }
    await record(this.#dependencies, { key: directory, input }, () => this.#do(directory, input))
  }

  async #do(directory: string, input: FileInput): Promise<FileOutput> {
    const { handles, volume } = this.#daemon
    const options = { mode: 0o666, signal: new Abort() }
    const handle = this.#handles.get(directory) ?? (await handles.open(volume, `${directory}/${NAME}`, options))
    // Discard a handle that fails, because it would flush the failed write along with the next one.
    this.#handles.delete(directory)
    let output = 'done'
    if (input.type === 'write') await handle.write(0, bytesOf(input.content))
    else output = describeBytes(await handle.read(0, WRITTEN_BYTES)) || 'ENOENT'
    this.#handles.set(directory, handle)
    return output
  }
}
