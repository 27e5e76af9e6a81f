import { isUtf8 } from 'node:buffer'
import { RoostError } from '../../../../../overlay/index.ts'
import { escapeName } from '../../../../protocol/index.ts'
import type { OpenedFile, Site, Thing, WriteOptions } from '../site.ts'
import { STATUS, type Attributes } from './packets.ts'
import { Sftp, SftpRefusal } from './sftp.ts'
import { startSsh, type Account } from './ssh.ts'

/** A remote host accessed over SFTP. `/~/` is the remote user's home directory. */
export class SftpSite implements Site {
  /** Files are written one at a time because they share a temporary path. */
  readonly atOnceCount = 1
  readonly #account: Account
  #sftp: Sftp | undefined

  constructor(account: Account) {
    this.#account = account
  }

  look(path: string, { isLink = false } = {}): Promise<Thing | undefined> {
    return this.#on(path, async (sftp, there) => {
      const found = await (isLink ? sftp.lstat(there) : sftp.stat(there)).catch(unlessAbsent)
      return found && thingOf(found)
    })
  }

  async *list(path: string): AsyncGenerator<Thing & { readonly name: string }, void, void> {
    for await (const { name, ...attributes } of this.#told(path, (sftp, there) => sftp.list(there)))
      if (isUtf8(name)) yield { name: name.toString(), ...thingOf(attributes) }
      else yield { name: escapeName(name), ...thingOf(attributes), isUndecodable: true }
  }

  async open(path: string): Promise<OpenedFile> {
    const { sizeBytes } = await this.#on(path, (sftp, there) => sftp.stat(there))
    return { sizeBytes, bytes: this.#told(path, (sftp, there) => sftp.read(there)) }
  }

  async write(path: string, bytes: AsyncIterable<Uint8Array>, { mode, aside }: WriteOptions): Promise<void> {
    await this.#on(path, async (sftp, there) => {
      await sftp.write(asThere(aside), bytes, mode)
      await sftp.rename(asThere(aside), there)
    })
  }

  async makeDirectory(path: string, mode: number): Promise<void> {
    await this.#on(path, async (sftp, there) => {
      // Do not accept a link to a directory, which would redirect later writes.
      const found = await sftp.lstat(there).catch(unlessAbsent)
      if (!found || thingOf(found).type !== 'directory') await sftp.makeDirectory(there, mode)
    })
  }

  readLink(path: string): Promise<string | undefined> {
    return this.#on(path, (sftp, there) => sftp.readLink(there))
  }

  async makeLink(path: string, target: string): Promise<void> {
    await this.#on(path, async (sftp, there) => {
      if ((await sftp.readLink(there).catch(() => undefined)) !== target) await sftp.makeLink(there, target)
    })
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#on(to, (sftp, there) => sftp.rename(asThere(from), there))
  }

  async remove(path: string, type: Thing['type']): Promise<void> {
    await this.#on(path, (sftp, there) => (type === 'directory' ? sftp.removeDirectory(there) : sftp.remove(there)))
  }

  async discard(aside: string): Promise<void> {
    await this.#on(aside, async (sftp, there) => sftp.remove(there).catch(unlessAbsent))
  }

  close(): void {
    this.#sftp?.close()
  }

  /** Runs an operation on the current connection, reconnecting first if it has closed. */
  async #on<Result>(path: string, act: (sftp: Sftp, there: string) => Promise<Result>): Promise<Result> {
    try {
      return await act(this.#connected(), asThere(path))
    } catch (thrown) {
      throw this.#errorOf(path, thrown)
    }
  }

  async *#told<Value>(
    path: string,
    values: (sftp: Sftp, there: string) => AsyncIterable<Value>,
  ): AsyncGenerator<Value, void, void> {
    try {
      yield* values(this.#connected(), asThere(path))
    } catch (thrown) {
      throw this.#errorOf(path, thrown)
    }
  }

  #connected(): Sftp {
    if (!this.#sftp?.isOpen) this.#sftp = new Sftp(startSsh(this.#account), this.#account.host)
    return this.#sftp
  }

  #errorOf(path: string, thrown: unknown): unknown {
    if (!(thrown instanceof SftpRefusal)) return thrown
    const { status, message } = thrown
    const code =
      status === STATUS.noSuchFile ? 'ENOENT' : status === STATUS.permissionDenied ? 'EACCES' : 'TRANSFER_FAILED'
    return new RoostError(code, `sftp://${this.#account.host}${path}: ${message}`, {
      cause: thrown,
      hint: `check the path and its permissions with \`sftp ${this.#account.host}\``,
    })
  }
}

function unlessAbsent(thrown: unknown): undefined {
  if (thrown instanceof SftpRefusal && thrown.status === STATUS.noSuchFile) return undefined
  throw thrown
}

/** Converts `/~/` to a relative path, which the server resolves from the home directory. */
function asThere(path: string): string {
  return path.replace(/^\/~(\/|$)/, './')
}

function thingOf({ permissions }: Attributes): Thing {
  const mode = permissions & 0o777
  switch (permissions & 0o170000) {
    case 0o100000:
      return { type: 'file', mode }
    case 0o040000:
      return { type: 'directory', mode }
    case 0o120000:
      return { type: 'link', mode }
    default:
      return { type: 'special', mode }
  }
}
