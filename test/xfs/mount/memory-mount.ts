import { hash as digest } from 'node:crypto'
import { setImmediate as yieldTurn } from 'node:timers/promises'
import { decode, encode } from 'cborg'
import { RoostError } from '../../../overlay/index.ts'
import { FileSystem } from '../../../xfs/mount/file-system.ts'
import type { Operations } from '../../../xfs/mount/fuse/index.ts'
import { openSession } from '../../../xfs/mount/serve.ts'
import { mountCall } from '../../../xfs/protocol/index.ts'
import { CatalogFixture, OWNER, STORE } from '../protocol/catalog/catalog-fixture.ts'

/** Carries a request to the volume, which `deliver` stands for, and its reply back. */
export type Network = (deliver: () => unknown) => Promise<unknown>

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

  async mount(by = OWNER, network: Network = (deliver) => yieldTurn().then(deliver)): Promise<MemoryMount> {
    this.fixture.execute({ type: 'upgrade', format: 3 })
    const { session, root } = await openSession({
      volume: 'home',
      path: '/',
      timeoutMs: 30_000,
      isSyncClose: false,
      log() {},
      headers: async () => ({}),
      fetch: async (url, init) => {
        const [parts, body] = [new URL(String(url)).searchParams.get('parts'), init!.body as Uint8Array]
        const reply = await network(() => (parts ? this.#store(parts, body) : this.#answer(body, by)))
        return new Response(new Uint8Array(reply instanceof Uint8Array ? reply : encode(reply)))
      },
    })
    const kernel = { forgetAttributes() {}, async forgetContents() {} }
    return new MemoryMount(new FileSystem(session, kernel, root, { uid: 0, gid: 0, isShared: true }))
  }

  #store(parts: string, body: Uint8Array): unknown {
    if (this.uploadError) throw this.uploadError
    let at = 0
    return parts.split('.').map((part) => {
      const bytes = new Uint8Array(body.subarray(at, (at += Number(part.split('-')[1]))))
      const hash = digest('sha256', bytes)
      this.#chunks.set(hash, bytes)
      return { hash, bytes: bytes.length, stores: [[STORE, new Uint8Array(64)]] }
    })
  }

  #answer(body: Uint8Array, by: string): unknown {
    const call = { ...mountCall(decode(body), 'call'), by }
    if (call.type === 'chunk') return this.#chunks.get(call.hash)
    if (call.type === 'release') return this.released.push(...call.hashes.map((hash) => this.#chunks.get(hash)?.[0]))
    if (call.type === 'describe')
      return { ...this.fixture.query({ type: 'volume' }), consistency: 'close-to-open', freeBytes: 2 ** 40 }
    if (call.type !== 'mount-batch') return this.fixture.query(call)
    if (this.refusal && call.changes.length > 1) {
      if (this.refusal === 'on retry') this.fixture.execute(call)
      this.refusedCount++
      throw new RoostError('DENIED', 'the policy has changed')
    }
    const reply = this.fixture.execute(call)
    this.commitsCount++
    if (this.lostRepliesCount-- > 0) throw new RoostError('CONNECTION_LOST', 'the daemon was killed')
    return reply
  }
}

export class MemoryMount {
  readonly fileSystem: FileSystem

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
      pid: 0,
    })
    return Buffer.concat([reply ?? []].flat())
  }

  async mkdir(name: string): Promise<number> {
    return (await this.call('mkdir', 1, { name, mode: 0o755 })).readUInt32LE()
  }

  /** Opens a file for reading and writing, and creates it if necessary. */
  async open(name: string, directory = 1) {
    const found = (await this.call('lookup', directory, { name })).readUInt32LE()
    const reply = await (found
      ? this.call('open', found, { flags: 2 })
      : this.call('create', directory, { name, flags: 2, mode: 0o644 }))
    const [node, handle] = [found || reply.readUInt32LE(), reply.readUInt32LE(reply.length - 16)]
    const call = (operation: keyof Operations, body: object = {}) => this.call(operation, node, { handle, ...body })
    return {
      call,
      read: (offset = 0, size = 2 ** 30) => call('read', { offset, size }),
      write: (offset: number, data: Uint8Array | string, flags = 0) =>
        call('write', { offset, flags, bytes: new Uint8Array(Buffer.from(data)) }),
      close: () => call('flush').finally(() => call('release')),
    }
  }
}
