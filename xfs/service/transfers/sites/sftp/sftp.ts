import { decodeEscaped } from '../../../../../lib/common/index.ts'
import { RoostError } from '../../../../../overlay/index.ts'
import {
  Fields,
  PACKET,
  packet,
  packetsOf,
  permissions,
  STATUS,
  text,
  times,
  uint32,
  uint64,
  type Attributes,
} from './packets.ts'
import type { SshProcess } from './ssh.ts'

/**
 * A request size that every server accepts. With `IN_FLIGHT_COUNT_MAX` requests in flight, it fills a fast
 * intercontinental link.
 */
const CHUNK_BYTES = 32_768
const IN_FLIGHT_COUNT_MAX = 64
/** How much of the end of ssh's stderr is kept. The last line explains a failure. */
const STDERR_CHARS_MAX = 2_000

const OPEN = { read: 0x1, write: 0x2, create: 0x8, truncate: 0x10 } as const

interface Answer {
  readonly type: number
  readonly fields: Fields
}

/** An error status returned by the server. */
export class SftpStatusError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/**
 * An SFTP client on top of an `ssh` process. Throws `SftpStatusError`, or `HOST_UNREACHABLE` once the connection is
 * lost.
 */
export class Sftp {
  readonly #ssh: SshProcess
  readonly #host: string
  readonly #pending = new Map<number, PromiseWithResolvers<Answer>>()
  readonly #extensions = Promise.withResolvers<ReadonlySet<string>>()
  #lastNumber = 0
  #stderr = ''
  #ended: RoostError | undefined

  constructor(ssh: SshProcess, host: string) {
    this.#ssh = ssh
    this.#host = host
    this.#extensions.promise.catch(() => {})
    ssh.stderr.on('data', (stderr: Buffer) => (this.#stderr = `${this.#stderr}${stderr}`.slice(-STDERR_CHARS_MAX)))
    // The failure is reported when the process exits.
    ssh.stdin.on('error', () => {})
    ssh.once('error', (cause) => this.#end(cause))
    ssh.once('close', () => this.#end())
    void this.#listen()
    ssh.stdin.write(packet(PACKET.init, [uint32(3)]))
  }

  get isOpen(): boolean {
    return this.#ended === undefined
  }

  async stat(path: string): Promise<Attributes> {
    return (await this.#request(PACKET.stat, [text(path)])).fields.attributes()
  }

  /** Returns a path's attributes without following a final symbolic link. */
  async lstat(path: string): Promise<Attributes> {
    return (await this.#request(PACKET.lstat, [text(path)])).fields.attributes()
  }

  async setTime(path: string, atMs: number): Promise<void> {
    await this.#request(PACKET.setstat, [text(path), times(atMs)])
  }

  async *list(path: string): AsyncGenerator<Attributes & { readonly name: Buffer }, void, void> {
    const handle = await this.#handle(PACKET.opendir, [text(path)])
    try {
      for (;;) {
        const page = await this.#request(PACKET.readdir, [text(handle)]).catch(unlessAtEnd)
        if (!page) return
        for (let count = page.fields.uint32(); count > 0; count--) {
          const name = page.fields.bytes()
          // Skip the `ls -l` style long name.
          page.fields.bytes()
          const attributes = page.fields.attributes()
          if (!['.', '..'].includes(name.toString())) yield { name, ...attributes }
        }
      }
    } finally {
      await this.#close(handle)
    }
  }

  /** Streams a whole file. */
  async *read(path: string): AsyncGenerator<Uint8Array, void, void> {
    const handle = await this.#handle(PACKET.open, [text(path), uint32(OPEN.read), uint32(0)])
    try {
      const ahead: Promise<Uint8Array>[] = []
      let from = 0
      // Most files are small, so the read-ahead starts small and grows.
      for (let count = 2; ; count = Math.min(2 * count, IN_FLIGHT_COUNT_MAX)) {
        for (; ahead.length < count; from += CHUNK_BYTES) {
          const chunk = this.#readChunk(handle, from)
          chunk.catch(() => {})
          ahead.push(chunk)
        }
        const bytes = await ahead.shift()!
        if (bytes.length > 0) yield bytes
        if (bytes.length < CHUNK_BYTES) return
      }
    } finally {
      await this.#close(handle)
    }
  }

  /** Creates or overwrites a file, and syncs it if the server supports that. */
  async write(path: string, bytes: AsyncIterable<Uint8Array>, mode: number): Promise<void> {
    const flags = uint32(OPEN.write | OPEN.create | OPEN.truncate)
    const handle = await this.#handle(PACKET.open, [text(path), flags, permissions(mode)])
    try {
      const inFlight: Promise<Answer>[] = []
      let from = 0
      for await (const some of bytes)
        for (let at = 0; at < some.length; at += CHUNK_BYTES) {
          const chunk = some.subarray(at, at + CHUNK_BYTES)
          const written = this.#request(PACKET.write, [text(handle), uint64(from), text(chunk)])
          written.catch(() => {})
          inFlight.push(written)
          from += chunk.length
          if (inFlight.length === IN_FLIGHT_COUNT_MAX) await inFlight.shift()
        }
      await Promise.all(inFlight)
      if (await this.#can('fsync@openssh.com')) await this.#extended('fsync@openssh.com', [text(handle)])
    } finally {
      await this.#close(handle)
    }
  }

  /** Renames a file. Replaces an existing one atomically if the server supports that. */
  async rename(from: string, to: string): Promise<void> {
    const names = [text(from), text(to)]
    if (await this.#can('posix-rename@openssh.com')) await this.#extended('posix-rename@openssh.com', names)
    else await this.#request(PACKET.rename, names)
  }

  async remove(path: string): Promise<void> {
    await this.#request(PACKET.remove, [text(path)])
  }

  async removeDirectory(path: string): Promise<void> {
    await this.#request(PACKET.rmdir, [text(path)])
  }

  async makeDirectory(path: string, mode: number): Promise<void> {
    await this.#request(PACKET.mkdir, [text(path), permissions(mode)])
  }

  async readLink(path: string): Promise<string> {
    const { fields } = await this.#request(PACKET.readlink, [text(path)])
    fields.uint32()
    return decodeEscaped(fields.bytes())
  }

  /** Creates a symbolic link. OpenSSH and later servers take the arguments in the opposite order to the draft. */
  async makeLink(path: string, target: string): Promise<void> {
    await this.#request(PACKET.symlink, [text(target), text(path)])
  }

  close(): void {
    this.#end()
    this.#ssh.kill()
  }

  async #handle(type: number, fields: readonly Uint8Array[]): Promise<Uint8Array> {
    return (await this.#request(type, fields)).fields.bytes()
  }

  async #close(handle: Uint8Array): Promise<void> {
    await this.#request(PACKET.close, [text(handle)]).catch(() => {})
  }

  /** Reads one full chunk, repeating the request after short reads. Returns less only at the end of the file. */
  async #readChunk(handle: Uint8Array, from: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = []
    for (let length = 0; length < CHUNK_BYTES;) {
      const fields = [text(handle), uint64(from + length), uint32(CHUNK_BYTES - length)]
      const answer = await this.#request(PACKET.read, fields).catch(unlessAtEnd)
      if (!answer) break
      const bytes = answer.fields.bytes()
      parts.push(bytes)
      length += bytes.length
    }
    return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
  }

  async #can(extension: string): Promise<boolean> {
    return (await this.#extensions.promise).has(extension)
  }

  #extended(name: string, fields: readonly Uint8Array[]): Promise<Answer> {
    return this.#request(PACKET.extended, [text(name), ...fields])
  }

  async #request(type: number, fields: readonly Uint8Array[]): Promise<Answer> {
    await this.#extensions.promise
    if (this.#ended) throw this.#ended
    const number = ++this.#lastNumber
    const asked = Promise.withResolvers<Answer>()
    this.#pending.set(number, asked)
    this.#ssh.stdin.write(packet(type, [uint32(number), ...fields]))
    const answer = await asked.promise
    if (answer.type !== PACKET.status) return answer
    const status = answer.fields.uint32()
    if (status === STATUS.ok) return answer
    throw new SftpStatusError(status, answer.fields.isAtEnd ? `status ${status}` : answer.fields.text())
  }

  async #listen(): Promise<void> {
    try {
      for await (const bytes of packetsOf(this.#ssh.stdout)) {
        const fields = new Fields(bytes)
        const type = fields.uint8()
        const number = fields.uint32()
        if (type === PACKET.version) {
          const extensions = new Set<string>()
          for (; !fields.isAtEnd; fields.bytes()) extensions.add(fields.text())
          this.#extensions.resolve(extensions)
          continue
        }
        this.#pending.get(number)?.resolve({ type, fields })
        this.#pending.delete(number)
      }
    } catch (thrown) {
      this.#end(thrown)
      this.#ssh.kill()
    }
  }

  #end(cause?: unknown): void {
    if (this.#ended) return
    this.#ended = unreachable(this.#host, this.#stderr, cause)
    this.#extensions.reject(this.#ended)
    for (const { reject } of this.#pending.values()) reject(this.#ended)
    this.#pending.clear()
  }
}

function unreachable(host: string, stderr: string, cause: unknown): RoostError {
  if ((cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT')
    return new RoostError('HOST_UNREACHABLE', `cannot connect to ${host}: \`ssh\` is not installed`, {
      cause,
      hint: "install an OpenSSH client on the daemon's machine",
    })
  const last = stderr.trim().split('\n').at(-1) || (cause instanceof Error ? cause.message : 'connection closed')
  return new RoostError('HOST_UNREACHABLE', `${host}: ${last.trim()}`, {
    cause,
    hint: `check that the daemon's user can run \`sftp ${host}\` without being prompted`,
  })
}

function unlessAtEnd(thrown: unknown): undefined {
  if (thrown instanceof SftpStatusError && thrown.status === STATUS.endOfFile) return undefined
  throw thrown
}
