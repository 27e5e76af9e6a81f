import { randomUUID } from 'node:crypto'
import { posix } from 'node:path'
import { PassThrough, Readable } from 'node:stream'
import { Client, FTPError } from 'basic-ftp'
import { RETRY_OPTIONS } from '../../../lib/http/index.ts'
import type { BorrowedFile, FileServer, SentFile, ServerAccess } from '../../../overlay/contract/index.ts'
import { Mutex, RoostError, type ErrorCode } from '../../../overlay/index.ts'
import { temporaryBeside } from '../../copy/index.ts'
import { safeName } from '../../protocol/index.ts'
import { permittedHostOf } from './sites/index.ts'

/** Leaves room for the 10,000 entries that a job may stage. */
const LISTING_BYTES_MAX = 4 * 1024 * 1024
/** Bounds the listings that a walk holds in memory. */
const DEPTH_MAX = 32
const REPLY_CHARS_MAX = 200
const COMMAND_END = /[\r\n\0]/

type OnSkipped = (name: string, reason: string) => void

/**
 * Stages files over passive FTP. Operations take turns on one control connection, which is opened on demand and again
 * after a failure. Data connections go only to that connection's address, so a server cannot redirect them.
 */
export class FtpConnection implements FileServer {
  readonly #client = new Client(RETRY_OPTIONS.silenceMs, {
    allowSeparateTransferHost: false,
    maxListingBytes: LISTING_BYTES_MAX,
  })
  readonly #mutex = new Mutex()
  readonly #url: URL
  readonly #access: ServerAccess
  #home = '/'
  #isClosed = false

  constructor(url: string, access: ServerAccess) {
    if (!URL.canParse(url)) throw new RoostError('USAGE', 'the URL has an invalid host or port')
    this.#url = new URL(url)
    this.#access = access
  }

  /** Returns a path relative to the login directory, unless it starts with `%2F` or a second slash (RFC 1738). */
  pathOf(url: string): string {
    return decode(url.replace(/^ftp:\/\/[^/]*\/?|;type=[id]$/gi, '')) || '.'
  }

  async *below(path: string, onSkipped: OnSkipped = () => {}): ReturnType<FileServer['below']> {
    if (await this.#run(path, (absolute) => succeeds(this.#client.cd(absolute)))) yield* this.#walk(path, [], onSkipped)
    else yield { name: '', isDirectory: false }
  }

  async open(path: string): Promise<BorrowedFile> {
    const sizeBytes = await this.#run(path, (absolute) => this.#client.size(absolute))
    // A tag that never repeats makes an interrupted reader start again from the first byte.
    return { sizeBytes, tag: randomUUID(), read: () => this.#read(path, sizeBytes) }
  }

  async write(path: string, { bytes, sizeBytes }: SentFile): Promise<void> {
    const client = this.#client
    let temporary: string | undefined
    const upload = async (absolute: string): Promise<void> => {
      await this.#makeDirectories(posix.dirname(absolute))
      temporary = temporaryBeside(absolute)
      await client.uploadFrom(Readable.from(bytes), temporary)
      requireComplete(await client.size(temporary), sizeBytes)
      await client.rename(temporary, absolute)
    }
    try {
      await this.#run(path, upload, 'HOST_UNREACHABLE')
    } catch (thrown) {
      if (temporary !== undefined) await this.#run(temporary, (absolute) => client.remove(absolute)).catch(() => {})
      throw thrown
    }
  }

  close(): void {
    this.#isClosed = true
    this.#client.close()
  }

  async *#walk(root: string, parents: readonly string[], onSkipped: OnSkipped): ReturnType<FileServer['below']> {
    if (parents.length > DEPTH_MAX)
      throw new RoostError('TRANSFER_FAILED', `it has more than ${DEPTH_MAX} levels; pack it into an archive`)
    const entries = await this.#run(posix.join(root, ...parents), async (absolute) => {
      // Some servers read the argument of LIST as a pattern.
      await this.#client.cd(absolute)
      return this.#client.list()
    })
    for (const { name: last, isDirectory, isFile } of entries) {
      const names = [...parents, safeName(last)]
      const name = names.join('/')
      if (isDirectory || isFile || (await this.#hasSize(posix.join(root, name)))) yield { name, isDirectory }
      else onSkipped(name, 'it is neither a file nor a link to one')
      if (isDirectory) yield* this.#walk(root, names, onSkipped)
    }
  }

  #hasSize(path: string): Promise<boolean> {
    return this.#run(path, (absolute) => succeeds(this.#client.size(absolute)))
  }

  async *#read(path: string, sizeBytes: number): AsyncGenerator<Uint8Array, void, void> {
    const stream = new PassThrough()
    const transfer = this.#run(path, (absolute) => this.#client.downloadTo(stream, absolute))
    transfer.catch(() => stream.destroy())
    let receivedBytes = 0
    try {
      for await (const bytes of stream as AsyncIterable<Uint8Array>) {
        receivedBytes += bytes.length
        if (receivedBytes > sizeBytes) break
        yield bytes
      }
    } catch {
      // The transfer reports the cause.
    }
    if (receivedBytes > sizeBytes)
      throw new RoostError('TRANSFER_FAILED', `the server announced ${sizeBytes} bytes, but sent more`)
    await transfer
    requireComplete(receivedBytes, sizeBytes)
  }

  async #makeDirectories(path: string): Promise<void> {
    if (path === '/' || (await succeeds(this.#client.cd(path)))) return
    await this.#makeDirectories(posix.dirname(path))
    await this.#client.send(`MKD ${path}`).catch(async (thrown: unknown) => {
      // Another element of the same array may have created it.
      if (!(await succeeds(this.#client.cd(path)))) throw thrown
    })
  }

  /** Runs a task while logged in. A failure that may pass gets `retryCode`, the code on which the caller retries. */
  #run<Result>(
    path: string,
    task: (absolute: string) => Promise<Result>,
    retryCode: ErrorCode = 'CONNECTION_LOST',
  ): Promise<Result> {
    return this.#mutex.run(async () => {
      if (COMMAND_END.test(path)) throw new RoostError('EINVAL', 'an FTP path cannot contain a line break or NUL')
      try {
        if (this.#client.closed) await this.#logIn()
        return await task(posix.resolve('/', this.#home, path))
      } catch (thrown) {
        // A late reply would be taken for the answer to the next command.
        this.#client.close()
        throw this.#describe(thrown as Error, retryCode)
      }
    })
  }

  async #logIn(): Promise<void> {
    const { hostname, port, username } = this.#url
    const { secret: password = 'anonymous@' } = this.#access
    const user = decode(username) || (this.#access.user ?? 'anonymous')
    if (COMMAND_END.test(user + password))
      throw new RoostError('EINVAL', 'an FTP user name or password cannot contain a line break or NUL')
    const name = hostname.replace(/^\[|\]$/g, '')
    const host = await permittedHostOf(name, Number(port || 21), this.#access)
    if (this.#isClosed) throw new RoostError('CANCELLED', 'the transfer was cancelled')
    await this.#client.connect(host, Number(port || 21))
    if (!(await succeeds(this.#client.login(user, password))))
      throw new RoostError(
        'EACCES',
        `the server refused the login of ${user}; set one with --login or \`stage.logins\``,
      )
    await this.#client.useDefaultSettings()
    this.#home = await this.#client.pwd()
  }

  /** Converts an error. It keeps no cause, because a server's reply could repeat the password. */
  #describe(error: Error, retryCode: ErrorCode): RoostError {
    if (error instanceof RoostError && !['CONNECTION_LOST', 'HOST_UNREACHABLE'].includes(error.code)) return error
    if (error.message.includes('PASV returned another host'))
      return new RoostError('DENIED', 'the server names another host for its data; it must use its own address or EPSV')
    const { secret } = this.#access
    const message = error.message || ((error as NodeJS.ErrnoException).code ?? '')
    const masked = secret ? message.replaceAll(secret, '***') : message
    const text = masked.replaceAll(/\p{Cc}+/gu, ' ').slice(0, REPLY_CHARS_MAX)
    const code = isRefusal(error) ? 'TRANSFER_FAILED' : retryCode
    return new RoostError(code, error instanceof FTPError ? `the server answered ${text}` : text)
  }
}

/** Checks a transfer's length. FTP ends a file by closing the connection, so a cut can look like success. */
function requireComplete(bytes: number, sizeBytes: number): void {
  if (bytes !== sizeBytes)
    throw new RoostError('CONNECTION_LOST', `the transfer ended after ${bytes} of ${sizeBytes} bytes`)
}

function isRefusal(thrown: unknown): boolean {
  return thrown instanceof FTPError && thrown.code >= 500
}

/** Returns false if the server refuses a command for good. Throws on any other failure. */
async function succeeds(command: Promise<unknown>): Promise<boolean> {
  try {
    await command
    return true
  } catch (thrown) {
    if (isRefusal(thrown)) return false
    throw thrown
  }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch (cause) {
    throw new RoostError('USAGE', `${text} is not percent-encoded as UTF-8; write % as %25`, { cause })
  }
}
