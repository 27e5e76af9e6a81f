import { hash as digest } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as yieldTurn } from 'node:timers/promises'
import { decode, encode } from 'cborg'
import { onTestFinished } from 'vitest'
import { descriptionFileOf, listRecovered, RECOVERED_DIRECTORY } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { FileSystem } from '../../../xfs/mount/file-system.ts'
import type { Operations } from '../../../xfs/mount/fuse/index.ts'
import { replayJournal } from '../../../xfs/mount/journal/index.ts'
import { openSession } from '../../../xfs/mount/serve.ts'
import {
  attestedOf,
  mountCall,
  OBJECT_BYTES_MAX,
  type MountCall,
  type MountedVolume,
  type StoredObject,
} from '../../../xfs/protocol/index.ts'
import { CatalogFixture, OWNER, STORE } from '../protocol/catalog/catalog-fixture.ts'

/** Carries a request to the volume, which `deliver` stands for, and its reply back. An upload has no `call`. */
export type Network = (deliver: () => unknown, call?: MountCall) => Promise<unknown>

/** A real catalog with its chunks in memory, for driving mounts without a kernel or daemons. */
export class MemoryVolume {
  readonly fixture = new CatalogFixture()
  readonly #chunks = new Map<string, Uint8Array>()
  /** The first byte of each chunk that a mount has given up. */
  readonly released: unknown[] = []
  commitsCount = 0
  /** The number of commits whose replies are still to be lost. */
  lostRepliesCount = 0
  uploadError: RoostError | undefined
  /** If set, batches of several changes are refused: at once, or when they are repeated after a lost reply. */
  refusal: 'at once' | 'on retry' | undefined
  refusedCount = 0
  readError: RoostError | undefined
  storableBytes = 2 ** 40
  timeoutMs = 30_000
  readonly journals = mkdtempSync(join(tmpdir(), 'roost-journals-'))
  readonly stateDir = mkdtempSync(join(tmpdir(), 'roost-state-'))

  constructor() {
    onTestFinished(() => rmSync(this.stateDir, { recursive: true, force: true }))
    onTestFinished(() => rmSync(this.journals, { recursive: true, force: true }))
  }

  /** Replaces a file, as `roost fs put` does. */
  put(path: string, data: Uint8Array | string): void {
    const bytes = Buffer.from(data)
    const objects = Array.from({ length: Math.ceil(bytes.length / OBJECT_BYTES_MAX) }, (_, at) =>
      this.#storeOne(bytes.subarray(at * OBJECT_BYTES_MAX, (at + 1) * OBJECT_BYTES_MAX)),
    )
    this.fixture.execute({
      type: 'write',
      place: { path },
      mode: 0o644,
      sizeBytes: bytes.length,
      ...attestedOf(objects),
    })
  }

  /** Returns the text of each file by path, as the catalog has it now. Only first chunks are read. */
  texts(directory = 1, prefix = ''): Record<string, string> {
    const { tree, maps } = this.fixture.catalog
    const parts = Array.from(tree.entriesAfter(directory, ''), ([name, inode]) => {
      const { type, map = 0 } = tree.inode(inode)
      if (type === 'directory') return this.texts(inode, `${prefix}${name}/`)
      return { [prefix + name]: new TextDecoder().decode(this.#chunks.get(maps.block(map, 0)[0]?.hash ?? '')) }
    })
    return Object.assign({}, ...parts)
  }

  /** Returns the recovered files with their descriptions. */
  recovered() {
    return listRecovered([this.stateDir]).map(({ file }) => ({
      ...descriptionFileOf(file).read(),
      file,
      text: readFileSync(file, 'latin1'),
    }))
  }

  /** Replays a journal, as the daemon does. */
  replay(path: string, network: Network = async (deliver) => deliver()): Promise<void> {
    const send = (call: MountCall): Promise<any> => network(() => this.#answer(call, OWNER), call)
    return replayJournal(path, () => ({ execute: send, query: send, store: async (bytes) => this.#storeOne(bytes) }))
  }

  async mount(by = OWNER, network: Network = (deliver) => yieldTurn().then(deliver)): Promise<MemoryMount> {
    const { session, root } = await openSession({
      volume: 'home',
      path: '/',
      timeoutMs: this.timeoutMs,
      recoveryDirectory: join(this.stateDir, RECOVERED_DIRECTORY),
      isSyncClose: false,
      log() {},
      headers: async () => ({}),
      fetch: async (url, init) => {
        const [parts, body] = [new URL(String(url)).searchParams.get('parts'), init!.body as Uint8Array]
        const call = parts ? undefined : mountCall(decode(body), 'call')
        const reply = await network(() => (call ? this.#answer(call, by) : this.#store(parts!, body)), call)
        return new Response(new Uint8Array(reply instanceof Uint8Array ? reply : encode(reply)))
      },
    })
    const kernel = { forgetAttributes() {}, async forgetContents() {} }
    return new MemoryMount(
      new FileSystem(session, kernel, root, { uid: 0, gid: 0, isShared: true, foreignUid: 65_534 }),
    )
  }

  #store(parts: string, body: Uint8Array): unknown {
    let at = 0
    return parts.split('.').map((part) => {
      const object = this.#storeOne(body.subarray(at, (at += Number(part.split('-')[1]))))
      return { ...object, stores: [...object.stores] }
    })
  }

  #storeOne(bytes: Uint8Array): StoredObject {
    if (this.uploadError) throw this.uploadError
    const hash = digest('sha256', bytes)
    this.#chunks.set(hash, new Uint8Array(bytes))
    return { hash, bytes: bytes.length, stores: new Map([[STORE, new Uint8Array(64)]]) }
  }

  #describe(member: string): MountedVolume {
    const { id, usedBytes, quotaBytes = Infinity, consistency = 'close-to-open' } = this.fixture.catalog.volume!
    const { storableBytes } = this
    const freeBytes = Math.max(0, Math.min(storableBytes, quotaBytes - usedBytes))
    return {
      ...{ id, usedBytes, storableBytes, freeBytes },
      consistency,
      inodesCount: 1,
      availableBytes: freeBytes,
      hasQuota: quotaBytes < Infinity,
      hasOwnerQuota: false,
      journals: { directory: this.journals, member },
    }
  }

  #answer(unsigned: MountCall, by: string): unknown {
    const call = { ...unsigned, by }
    if (call.type === 'chunk' && this.readError) throw this.readError
    if (call.type === 'chunk') return this.#chunks.get(call.hash)
    if (call.type === 'release') return this.released.push(...call.hashes.map((hash) => this.#chunks.get(hash)?.[0]))
    if (call.type === 'describe') return this.#describe(by)
    if (call.type !== 'mount-batch') return this.fixture.query(call)
    if (this.refusal && call.changes.length > 1) {
      if (this.refusal === 'on retry') this.fixture.execute(call)
      this.refusedCount++
      throw new RoostError('DENIED', 'the policy has changed')
    }
    const commit = this.fixture.propose(call)
    if (commit === 'busy') throw new RoostError('BUSY', 'the leader is holding the batch back')
    const reply = commit()
    this.commitsCount++
    if (this.lostRepliesCount-- > 0) throw new RoostError('CONNECTION_LOST', 'the daemon was killed')
    return reply
  }
}

export class MemoryMount {
  readonly fileSystem: FileSystem
  /** The calling thread. */
  pid = 0

  constructor(fileSystem: FileSystem) {
    this.fileSystem = fileSystem
  }

  async call(operation: keyof Operations, node: number, body: object = {}): Promise<Buffer> {
    const reply = await this.fileSystem.operations[operation](body as never, {
      opcode: 0,
      unique: 0n,
      node,
      uid: 0,
      gid: 0,
      pid: this.pid,
    })
    return Buffer.concat([reply ?? []].flat())
  }

  async mkdir(name: string): Promise<number> {
    return (await this.call('mkdir', 1, { name, mode: 0o755 })).readUInt32LE()
  }

  /** Opens a file, by default for reading and writing, and creates it if necessary. */
  async open(name: string, directory = 1, flags = 2) {
    const attempt = async (): Promise<[node: number, handle: number]> => {
      const found = Number((await this.call('lookup', directory, { name })).readBigUInt64LE())
      const reply = await (found
        ? this.call('open', found, { flags })
        : this.call('create', directory, { name, flags, mode: 0o644 }))
      return [found || reply.readUInt32LE(), reply.readUInt32LE(reply.length - 16)]
    }
    // The kernel tries once more.
    const [node, handle] = await attempt().catch((error) =>
      error.code === 'ESTALE' ? attempt() : Promise.reject(error),
    )
    const call = (operation: keyof Operations, body: object = {}) => this.call(operation, node, { handle, ...body })
    return {
      node,
      call,
      read: (offset = 0, size = 2 ** 30) => call('read', { offset, size }),
      write: (offset: number, data: Uint8Array | string, flags = 0) =>
        call('write', { offset, flags, bytes: new Uint8Array(Buffer.from(data)) }),
      close: () => call('flush').finally(() => call('release')),
    }
  }
}
