import { Abort, pick, type Rng } from '../../overlay/env/index.ts'
import { asRoostError } from '../../overlay/error/index.ts'
import { bytesOf, describeBytes, textOf, type Content } from './content.ts'
import { stateOf, type FileInput, type FileOutput } from './directory-model.ts'
import type { FileDaemon } from './file-machine.ts'
import { record, type FileOperation, type Recording } from './recording.ts'

export interface FileUserDependencies extends Recording {
  readonly rng: Rng
  /** Whether the user aborts some writes halfway. Default: true. */
  readonly abortsWrites?: boolean
  /** Called after every attempt to write a whole file. */
  readonly onWritten: (bytes: Uint8Array, outcome: 'acknowledged' | 'failed') => void
  /** The contents of each live snapshot's directory, by path. Present only for the user who may take snapshots. */
  readonly snapshots?: Map<string, FileOutput>
}

export const NAMES = ['a', 'b', 'c'] as const
const LARGE_BYTES = 1_048_576 + 7
/** One file in this many spans several objects. */
const LARGE_EVERY = 16
const ABORT_EVERY = 12
/** For the user who may take snapshots, one operation in this many is a snapshot. */
const SNAPSHOT_EVERY = 4
const SNAPSHOTS_COUNT_MAX = 6
/** Out of this many operations, one each is a pin or reservation, a directory move, a replica move and a hard link. */
const ASIDE_EVERY = 24
/** Subdirectories that users move into each other. */
const NESTED = ['x', 'y', 'x/y', 'y/x'] as const
const LINKED = 'linked'
const RETAINED_MS_MAX = 2_000
/** The size of a user's space reservation. Two of them exceed the quota. */
const RESERVED_BYTES = 600_000
const WRITE_MS_MAX = 200

type Writing = Extract<FileInput, { readonly type: 'write' | 'make' }>
type Changing = Extract<FileInput, { readonly type: 'append' } | { readonly type: 'patch' }>

/** A user who reads, writes, moves and removes files sequentially, through one incarnation of a daemon. */
export class FileUser {
  readonly #dependencies: FileUserDependencies
  readonly #daemon: FileDaemon

  constructor(dependencies: FileUserDependencies, daemon: FileDaemon) {
    this.#dependencies = dependencies
    this.#daemon = daemon
  }

  /** Performs one random operation in a directory. */
  async act(directory: string): Promise<void> {
    const kind = this.#dependencies.rng.below(ASIDE_EVERY)
    if (kind === 0) await this.#retain(directory)
    else if (kind === 1) await this.#nest(directory).catch(() => {})
    else if (kind === 2) await this.#moveCopy(directory).catch(() => {})
    else if (kind === 3) await this.#link(directory).catch(() => {})
    else await this.do(directory, this.#draw())
  }

  /** Performs one random operation on a small file. It can fail only if the volume is unavailable. */
  request(directory: string): Promise<FileOperation> {
    const { rng } = this.#dependencies
    const [name, other] = drawTwo(rng)
    const kind = rng.below(10)
    if (kind < 5) return this.do(directory, { type: 'read', name })
    if (kind < 9) return this.do(directory, { type: kind < 8 ? 'write' : 'append', name, content: this.#newText() })
    return this.do(directory, { type: 'rename', from: name, to: other })
  }

  /** Briefly pins a file or reserves space. This is not recorded: operations that it blocks fail without any effect. */
  async #retain(directory: string): Promise<void> {
    const { rng } = this.#dependencies
    const forMs = 1 + rng.below(RETAINED_MS_MAX)
    const command =
      rng.below(2) === 0
        ? ({ type: 'pin', place: { path: `${directory}/${drawTwo(rng)[0]}` }, forMs } as const)
        : ({ type: 'reserve', place: { path: directory }, bytes: RESERVED_BYTES, forMs } as const)
    await this.#daemon.volume.execute('entry', command).catch(() => {})
  }

  /** Moves a directory, possibly into itself. This is covered by the tree invariants instead of the history. */
  async #nest(directory: string): Promise<void> {
    const { volume } = this.#daemon
    const draw = (): { readonly path: string } => ({ path: `${directory}/${pick(NESTED, this.#dependencies.rng)}` })
    const from = draw()
    await volume.execute('entry', { type: 'make-directory', place: from, mode: 0o777 }).catch(() => {})
    await volume.execute('entry', { type: 'rename', from, to: draw() })
  }

  /** Points the name `LINKED` at a random file as a hard link. The history ignores that name. */
  async #link(directory: string): Promise<void> {
    const { volume } = this.#daemon
    const to = { path: `${directory}/${LINKED}` }
    await volume.execute('done', { type: 'remove', place: to, isDirectory: false }).catch(() => {})
    const from = { path: `${directory}/${pick(NAMES, this.#dependencies.rng)}` }
    await volume.execute('entry', { type: 'link', from, to })
  }

  /** Adds a replica of a file on this machine, then removes the one on a random machine. */
  async #moveCopy(directory: string): Promise<void> {
    const { rng } = this.#dependencies
    const { copies, volume, self, parts } = this.#daemon
    const path = `${directory}/${pick(NAMES, rng)}`
    await copies.add(volume, path, self)
    await copies.remove(volume, path, pick(await parts.stores.offers(), rng)!.id)
  }

  do(directory: string, input: FileInput): Promise<FileOperation> {
    return record(this.#dependencies, { key: directory, input }, () => this.#do(directory, input))
  }

  async #do(directory: string, input: FileInput): Promise<FileOutput> {
    const { volume } = this.#daemon
    const placeOf = (name: string): { readonly path: string } => ({ path: `${directory}/${name}` })
    switch (input.type) {
      case 'read':
        return this.#read(placeOf(input.name).path)
      case 'snapshot':
        return this.#snapshot(directory)
      case 'write':
      case 'make':
        return this.#write(placeOf(input.name).path, input)
      case 'append':
      case 'patch':
        return this.#change(placeOf(input.name).path, input)
      case 'remove':
        await volume.execute('done', { type: 'remove', place: placeOf(input.name), isDirectory: false })
        return 'done'
      case 'resize':
        await volume.execute('entry', { type: 'set', place: placeOf(input.name), sizeBytes: input.sizeBytes })
        return 'done'
      case 'rename':
      case 'copy':
        await volume.execute('entry', { type: input.type, from: placeOf(input.from), to: placeOf(input.to) })
        return 'done'
    }
  }

  /** Reads all files of a directory. The result is consistent only for a directory in a snapshot. */
  async readAll(directory: string): Promise<FileOutput> {
    const files: Record<string, string> = {}
    for (const name of NAMES)
      try {
        files[name] = await this.#read(`${directory}/${name}`)
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'ENOENT') throw thrown
      }
    return stateOf(files)
  }

  async #snapshot(directory: string): Promise<FileOutput> {
    const { moment, snapshots } = this.#dependencies
    const name = String(moment())
    await this.#daemon.volume.execute('done', { type: 'make-snapshot', name })
    const path = `/.snap/${name}${directory}`
    const content = await this.readAll(path)
    snapshots!.set(path, content)
    if (snapshots!.size > SNAPSHOTS_COUNT_MAX) await this.#forget([...snapshots!.keys()])
    return content
  }

  async #forget(paths: readonly string[]): Promise<void> {
    const { rng, snapshots } = this.#dependencies
    const path = paths[rng.below(paths.length)]!
    snapshots!.delete(path)
    const [, , name = ''] = path.split('/')
    await this.#daemon.volume.execute('done', { type: 'remove-snapshot', name }).catch(() => {})
  }

  async #read(path: string): Promise<FileOutput> {
    const { entry, read } = await this.#daemon.reader.open(this.#daemon.volume, path)
    const bytes = new Uint8Array(entry.sizeBytes)
    let length = 0
    for await (const chunk of read(0, entry.sizeBytes, new Abort())) {
      bytes.set(chunk, length)
      length += chunk.length
    }
    return describeBytes(bytes.subarray(0, length))
  }

  /** Appends or patches through a file handle, pausing halfway so that other users can interleave. */
  async #change(path: string, input: Changing): Promise<FileOutput> {
    const { handles, volume, sleep } = this.#daemon
    const bytes = bytesOf(input.content)
    const half = bytes.length >> 1
    const pauseMs = this.#dependencies.rng.below(WRITE_MS_MAX)
    const body = async function* (): AsyncGenerator<Uint8Array, void> {
      yield bytes.subarray(0, half)
      await sleep(pauseMs)
      yield bytes.subarray(half)
    }
    const signal = new Abort()
    if (input.type === 'append') await handles.append(volume, path, body(), { mode: 0o666, signal })
    else await handles.write(volume, { path, from: input.at }, body(), { signal })
    return 'done'
  }

  async #write(path: string, input: Writing): Promise<FileOutput> {
    const { rng, onWritten, abortsWrites = true } = this.#dependencies
    const bytes = bytesOf(input.content)
    const ending = new Abort()
    const isAborted = abortsWrites && rng.below(ABORT_EVERY) === 0
    const { writer, volume, sleep } = this.#daemon
    const half = bytes.length >> 1
    const body = async function* (): AsyncGenerator<Uint8Array, void> {
      yield bytes.subarray(0, half)
      if (isAborted) {
        await sleep(rng.below(WRITE_MS_MAX))
        ending.abort()
      }
      yield bytes.subarray(half)
    }
    const options = { mode: 0o666, signal: ending, ...(input.type === 'make' && { ifVersion: 0 }) }
    try {
      await writer.write(volume, path, body(), options)
    } catch (thrown) {
      onWritten(bytes, 'failed')
      throw thrown
    }
    onWritten(bytes, 'acknowledged')
    return 'done'
  }

  #draw(): FileInput {
    const { rng, snapshots } = this.#dependencies
    if (snapshots && rng.below(SNAPSHOT_EVERY) === 0) return { type: 'snapshot' }
    const [name, other] = drawTwo(rng)
    const kind = rng.below(20)
    if (kind < 7) return { type: 'read', name }
    if (kind < 11) return { type: kind < 10 ? 'write' : 'make', name, content: this.#newContent() }
    if (kind < 12) return { type: 'remove', name }
    if (kind < 14) return { type: 'rename', from: name, to: other }
    if (kind < 15) return { type: 'copy', from: name, to: other }
    if (kind < 16) return { type: 'resize', name, sizeBytes: this.#drawEnd() }
    if (kind < 18) return { type: 'append', name, content: this.#newText() }
    return { type: 'patch', name, at: this.#drawEnd(), content: this.#newText() }
  }

  /** Draws a file size or write offset, sometimes near the boundary between two objects. */
  #drawEnd(): number {
    const { rng } = this.#dependencies
    return rng.below(4) === 0 ? LARGE_BYTES - rng.below(14) : 1 + rng.below(40)
  }

  #newContent(): Content {
    const { rng } = this.#dependencies
    return rng.below(LARGE_EVERY) === 0 ? textOf(`w${this.#dependencies.moment()}`, LARGE_BYTES) : this.#newText()
  }

  #newText(): Content {
    const { rng, moment } = this.#dependencies
    const text = `w${moment()}`
    return textOf(text, text.length + rng.below(20))
  }
}

function drawTwo(rng: Rng): readonly [string, string] {
  const at = rng.below(NAMES.length)
  return [NAMES[at]!, NAMES[(at + 1 + rng.below(NAMES.length - 1)) % NAMES.length]!]
}
