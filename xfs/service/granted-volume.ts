import { posix } from 'node:path'
import type {
  BorrowedFile,
  BorrowedVolume,
  EditedFile,
  GridFiles,
  Host,
  Publishing,
  RecallProgress,
  SentFile,
} from '../../overlay/contract/index.ts'
import { asRoostError, type PeerId } from '../../overlay/index.ts'
import {
  VolumeSession,
  type Copies,
  type Entry,
  type FileHandles,
  type FileReader,
  type FileWriter,
  type Volumes,
} from '../protocol/index.ts'
import type { RemoteArchives } from './archives/index.ts'
import { makeDirectories, publish } from './publication.ts'
import { connectToServer, writeLocalFile } from './transfers/index.ts'

export interface GrantedVolumeDependencies {
  readonly host: Pick<Host, 'runtime'>
  readonly volumes: Volumes
  readonly reader: FileReader
  readonly writer: FileWriter
  readonly handles: FileHandles
  readonly copies: Copies
  readonly archives: RemoteArchives
}

/** Creates the file service that other plugins use. */
export function gridFiles(dependencies: GrantedVolumeDependencies): GridFiles {
  const { host, volumes } = dependencies
  return {
    connect: connectToServer,
    writeLocal: writeLocalFile,
    renewGrantsWith(renewer) {
      volumes.renewer = renewer
    },
    async endGrant(by, end) {
      await volumes
        .of(end.volume)
        .execute('done', { type: 'end-grant', by, atMs: Math.floor(host.runtime.wallMs), end })
    },
    borrow(id, { key, ...loan }) {
      const member = { id, loan, ...(key && { key }) }
      return new GrantedVolume(new VolumeSession(volumes.of(loan.volume), member, host), dependencies)
    },
  }
}

const OTHERS_READ = 0o004

interface Below {
  readonly name: string
  readonly isDirectory: boolean
  readonly isOpen: boolean
}

type OnSkipped = (name: string, reason: string) => void

class GrantedVolume implements BorrowedVolume {
  readonly #volume: VolumeSession
  readonly #dependencies: GrantedVolumeDependencies

  constructor(volume: VolumeSession, dependencies: GrantedVolumeDependencies) {
    this.#volume = volume
    this.#dependencies = dependencies
  }

  async *below(path: string, onSkipped?: OnSkipped): AsyncGenerator<Below, void, void> {
    const { type, mode } = await this.#lookup(path)
    const top = { name: '', isDirectory: type === 'directory', isOpen: (mode & OTHERS_READ) !== 0 }
    if (top.isDirectory) yield* this.#inside(path, top, onSkipped)
    else yield top
  }

  async *#inside(root: string, directory: Below, onSkipped?: OnSkipped): AsyncGenerator<Below, void, void> {
    for await (const [name, { type, mode }] of this.#entries(`${root}/${directory.name}`)) {
      const isOpen = directory.isOpen && type !== 'link' && (mode & OTHERS_READ) !== 0
      const below = { name: posix.join(directory.name, name), isDirectory: type === 'directory', isOpen }
      const problem = type === 'link' ? await this.#checkLink(`${root}/${below.name}`) : undefined
      if (problem === undefined) yield below
      else onSkipped?.(below.name, problem)
      if (below.isDirectory) yield* this.#inside(root, below, onSkipped)
    }
  }

  async *#entries(path: string): AsyncGenerator<[string, Entry], void, void> {
    for (let after = ''; ;) {
      const { entries, isWhole } = await this.#volume.query('entries', { type: 'list', place: { path }, after })
      for (const { name, entry } of entries) yield [name, entry]
      if (isWhole) return
      after = entries.at(-1)!.name
    }
  }

  /** Returns why a link cannot be read as a file, or undefined if it can. */
  async #checkLink(path: string): Promise<string | undefined> {
    try {
      return (await this.#lookup(path)).type === 'file' ? undefined : 'it is a link to a directory'
    } catch (thrown) {
      if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes(asRoostError(thrown).code)) return 'it is a broken link'
      throw thrown
    }
  }

  async open(path: string): Promise<BorrowedFile> {
    const { entry, read } = await this.#dependencies.reader.open(this.#volume, path)
    const { sizeBytes, version } = entry
    return { sizeBytes, tag: String(version), read: (from, signal) => read(from, sizeBytes, signal) }
  }

  edit(path: string, options: { readonly mode?: number; readonly signal: AbortSignal }): Promise<EditedFile> {
    return this.#dependencies.handles.open(this.#volume, path, options)
  }

  async write(path: string, { bytes, mode, signal }: SentFile): Promise<void> {
    await makeDirectories(this.#volume, posix.dirname(path))
    await this.#dependencies.writer.write(this.#volume, path, bytes, { mode, signal })
  }

  publish(publishing: Publishing): Promise<void> {
    return publish(this.#volume, this.#dependencies.writer, publishing)
  }

  async storesOf(path: string): Promise<ReadonlyMap<PeerId, number>> {
    const file = (await this.#lookup(path)).type === 'directory' ? await this.#largestIn(path) : path
    const held = new Map<PeerId, number>()
    if (file === undefined) return held
    const { stores, extents } = await this.#volume.query('file', { type: 'open', place: { path: file } })
    for (const { bytes, stores: places } of extents)
      for (const store of places.map((at) => stores[at]!)) held.set(store, (held.get(store) ?? 0) + bytes)
    return held
  }

  async bring(path: string, node: PeerId): Promise<void> {
    const { copiesCount, spareCount = 0 } = await this.#volume.known()
    if (spareCount === 0 || !(await this.#dependencies.copies.isAllowed(this.#volume, node))) return
    for await (const { name, isDirectory } of this.below(path))
      if (!isDirectory)
        await this.#dependencies.copies.add(
          this.#volume,
          name ? `${path}/${name}` : path,
          node,
          copiesCount + spareCount,
        )
  }

  async recall(path: string, only?: readonly string[]): Promise<RecallProgress> {
    const { filesCount, transfers, errors } = await this.#dependencies.archives.recall(this.#volume, path, {
      isRepeated: true,
      only,
    })
    return { filesCount, problem: (errors[0] ?? transfers.find(({ error }) => error)?.error)?.message }
  }

  /** Returns the path of the largest file on the first page of a directory listing. */
  async #largestIn(path: string): Promise<string | undefined> {
    const { entries } = await this.#volume.query('entries', { type: 'list', place: { path }, after: '' })
    const files = entries.filter(({ entry }) => entry.type === 'file')
    const [largest] = files.toSorted((one, other) => other.entry.sizeBytes - one.entry.sizeBytes)
    return largest && `${path}/${largest.name}`
  }

  async #lookup(path: string): Promise<Entry> {
    return (await this.#volume.query('entry', { type: 'look', place: { path }, isLink: false })).entry
  }
}
