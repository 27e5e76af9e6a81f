import { Abort, type Rng } from '../../overlay/env/index.ts'
import type { FileHandle } from '../../xfs/protocol/index.ts'
import { bytesOf, describeBytes, textOf } from './content.ts'
import type { FileInput, FileOutput } from './directory-model.ts'
import type { FileDaemon } from './file-machine.ts'
import { record, type Recording } from './recording.ts'

/** Nobody moves or removes it, since a handle would stay with the file and a history with its name. */
const NAME = 'open'
/** Of each write, which so leaves nothing of the one before; few, since the quota is tight. */
const WRITTEN_BYTES = 4

/** Somebody who keeps a file open, reads and writes it, and never syncs: in a strict volume each of these happens at one moment. */
export class HandleUser {
  readonly #dependencies: Recording & { readonly rng: Rng }
  readonly #daemon: FileDaemon
  /** By directory. */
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
    // One that fails is not used again: it would bring what could not be written along with the next.
    this.#handles.delete(directory)
    let output = 'done'
    if (input.type === 'write') await handle.write(0, bytesOf(input.content))
    else output = describeBytes(await handle.read(0, WRITTEN_BYTES)) || 'ENOENT'
    this.#handles.set(directory, handle)
    return output
  }
}
