import { decodeEscaped } from '../../../../../lib/common/index.ts'
import { RoostError } from '../../../../../overlay/index.ts'
import { requireUtf8 } from '../../../../copy/index.ts'
import type { OpenedFile, Site, SiteEntry, SiteMetadata, WriteOptions } from '../site.ts'
import { STATUS, type Attributes } from './packets.ts'
import { Sftp, SftpStatusError } from './sftp.ts'
import { startSsh, type Account, type SshProcess } from './ssh.ts'

/** A remote host accessed over SFTP. `/~/` is the remote user's home directory. */
export class SftpSite implements Site {
  /** Files are written one at a time because they share a temporary path. */
  readonly concurrency = 1
  readonly #account: Account
  readonly #start: () => SshProcess
  #sftp: Sftp | undefined

  constructor(account: Account, start = (): SshProcess => startSsh(account)) {
    this.#start = start
    this.#account = account
  }

  lookup(path: string, { isLink = false } = {}): Promise<SiteEntry | undefined> {
    return this.#on(path, async (sftp, remotePath) => {
      const found = await (isLink ? sftp.lstat(remotePath) : sftp.stat(remotePath)).catch(unlessAbsent)
      return found && toSiteEntry(found)
    })
  }

  async *list(path: string): AsyncGenerator<SiteEntry & { readonly name: string }, void, void> {
    for await (const { name, ...attributes } of this.#stream(path, (sftp, remotePath) => sftp.list(remotePath)))
      yield { name: decodeEscaped(name), ...toSiteEntry(attributes) }
  }

  async open(path: string): Promise<OpenedFile> {
    const { sizeBytes } = await this.#on(path, (sftp, remotePath) => sftp.stat(remotePath))
    return { sizeBytes, bytes: this.#stream(path, (sftp, remotePath) => sftp.read(remotePath)) }
  }

  async write(path: string, bytes: AsyncIterable<Uint8Array>, { mode, temporaryPath }: WriteOptions): Promise<void> {
    await this.#on(path, async (sftp, remotePath) => {
      await sftp.write(toRemotePath(temporaryPath), bytes, mode)
      await sftp.rename(toRemotePath(temporaryPath), remotePath)
    })
  }

  async makeDirectory(path: string, mode: number): Promise<void> {
    await this.#on(path, async (sftp, remotePath) => {
      // Do not accept a link to a directory, which would redirect later writes.
      const found = await sftp.lstat(remotePath).catch(unlessAbsent)
      if (!found || toSiteEntry(found).type !== 'directory') await sftp.makeDirectory(remotePath, mode)
    })
  }

  readLink(path: string): Promise<string> {
    return this.#on(path, (sftp, remotePath) => sftp.readLink(remotePath))
  }

  async makeLink(path: string, target: string): Promise<void> {
    await this.#on(path, async (sftp, remotePath) => {
      if ((await sftp.readLink(remotePath).catch(() => undefined)) !== target) await sftp.makeLink(remotePath, target)
    })
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#on(to, (sftp, remotePath) => sftp.rename(toRemotePath(from), remotePath))
  }

  async remove(path: string, type: SiteEntry['type']): Promise<void> {
    await this.#on(path, (sftp, remotePath) =>
      type === 'directory' ? sftp.removeDirectory(remotePath) : sftp.remove(remotePath),
    )
  }

  /** Sets the time if the server allows it. Those in front of object stores often do not. */
  async setMetadata(path: string, { type, modifiedMs }: SiteMetadata): Promise<void> {
    if (type === 'link' || modifiedMs === undefined) return
    await this.#on(path, (sftp, remotePath) =>
      sftp.setTime(remotePath, modifiedMs).catch((thrown: unknown) => {
        if (!(thrown instanceof SftpStatusError)) throw thrown
      }),
    )
  }

  async discard(temporaryPath: string): Promise<void> {
    await this.#on(temporaryPath, async (sftp, remotePath) => sftp.remove(remotePath).catch(unlessAbsent))
  }

  close(): void {
    this.#sftp?.close()
  }

  /** Runs an operation on the current connection, reconnecting first if it has closed. */
  async #on<Result>(path: string, act: (sftp: Sftp, remotePath: string) => Promise<Result>): Promise<Result> {
    try {
      return await act(this.#connected(), toRemotePath(path))
    } catch (thrown) {
      throw this.#errorOf(path, thrown)
    }
  }

  async *#stream<Value>(
    path: string,
    values: (sftp: Sftp, remotePath: string) => AsyncIterable<Value>,
  ): AsyncGenerator<Value, void, void> {
    try {
      yield* values(this.#connected(), toRemotePath(path))
    } catch (thrown) {
      throw this.#errorOf(path, thrown)
    }
  }

  #connected(): Sftp {
    if (!this.#sftp?.isOpen) this.#sftp = new Sftp(this.#start(), this.#account.host)
    return this.#sftp
  }

  #errorOf(path: string, thrown: unknown): unknown {
    if (!(thrown instanceof SftpStatusError)) return thrown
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
  if (thrown instanceof SftpStatusError && thrown.status === STATUS.noSuchFile) return undefined
  throw thrown
}

/** Converts `/~/` to a relative path, which the server resolves from the home directory. */
function toRemotePath(path: string): string {
  // Encoding a path that is not UTF-8 would name a different entry.
  requireUtf8({ path })
  return path.replace(/^\/~(\/|$)/, './')
}

function toSiteEntry({ permissions, modifiedMs, sizeBytes }: Attributes): SiteEntry {
  const mode = permissions & 0o777
  switch (permissions & 0o170000) {
    case 0o100000:
      return { type: 'file', mode, modifiedMs, sizeBytes }
    case 0o040000:
      return { type: 'directory', mode, modifiedMs }
    case 0o120000:
      return { type: 'link', mode, modifiedMs }
    default:
      return { type: 'special', mode, modifiedMs }
  }
}
