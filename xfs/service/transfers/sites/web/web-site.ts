import { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { Agent, interceptors, request } from 'undici'
import { RoostError } from '../../../../../overlay/index.ts'
import { toldOf } from '../../place.ts'
import type { OpenedFile, Site, Thing, WriteOptions } from '../site.ts'
import { waryConnector } from './wary-connector.ts'

/** How long a server may say nothing. */
const SILENCE_MS = 60_000
const REDIRECTIONS_COUNT_MAX = 5
/** What breaks off is gone on with after waits that double, so often without anything new. */
const VAIN_COUNT_MAX = 5
const FIRST_WAIT_MS = 500

/** What OpenSSL and Node.js call a certificate that they do not take. */
const UNTRUSTED = /CERT|^UNABLE_TO_VERIFY_LEAF_SIGNATURE$/

type Answer = Awaited<ReturnType<typeof request>>

/** Files of web servers: `GET` reads one, `PUT` writes one, `DELETE` removes one (RFC 9110). Paths are URLs, and there are no directories. */
export class WebSite implements Site {
  readonly atOnceCount = 1
  readonly #agent = new Agent({ connect: waryConnector(SILENCE_MS) })

  /** Nobody is asked: what may be read need not answer `HEAD`. */
  async look(): Promise<Thing> {
    return { type: 'file', mode: 0o644 }
  }

  list(url: string): never {
    throw noDirectories(url)
  }

  async open(url: string, signal: AbortSignal): Promise<OpenedFile> {
    const first = await this.#get(url, {}, signal).catch(failed(url, signal))
    if (first.statusCode !== 200) throw refused(url, first)
    const length = Number(first.headers['content-length'])
    const sizeBytes = Number.isSafeInteger(length) ? length : undefined
    return { sizeBytes, bytes: this.#read(url, { first, sizeBytes }, signal) }
  }

  /** What breaks off is no whole request, and nothing to a server. */
  async write(url: string, bytes: AsyncIterable<Uint8Array>, { sizeBytes, signal }: WriteOptions): Promise<void> {
    const length = sizeBytes !== undefined && { 'content-length': String(sizeBytes) }
    const headers = { 'content-type': 'application/octet-stream', ...length }
    const body = Readable.from(bytes)
    // A server may answer before it has all, and then nobody listens to the rest.
    body.on('error', () => {})
    await requireDone(url, await this.#ask(url, { method: 'PUT', body, headers, signal }).catch(failed(url, signal)))
  }

  async remove(url: string): Promise<void> {
    await requireDone(url, await this.#ask(url, { method: 'DELETE' }).catch(failed(url)))
  }

  async makeDirectory(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async readLink(url: string): Promise<string> {
    throw noDirectories(url)
  }

  async rename(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async makeLink(url: string): Promise<void> {
    throw noDirectories(url)
  }

  async discard(): Promise<void> {}

  close(): void {
    void this.#agent.destroy()
  }

  /** What breaks off goes on where it was, as long as the server says that it is still the same file. */
  async *#read(
    url: string,
    { first, sizeBytes }: { readonly first: Answer; readonly sizeBytes: number | undefined },
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, void> {
    const validator = validatorOf(first.headers)
    let answer: Answer | undefined = first
    let from = 0
    for (let vainCount = 0; ; vainCount++) {
      let cause: unknown
      try {
        answer ??= await this.#get(url, { range: `bytes=${from}-`, 'if-range': validator! }, signal)
        if (from > 0) requireRest(url, answer, from)
        for await (const bytes of answer.body as AsyncIterable<Uint8Array>) {
          from += bytes.length
          vainCount = 0
          yield bytes
        }
        if (sizeBytes === undefined) return
      } catch (thrown) {
        if (thrown instanceof RoostError) throw thrown
        signal.throwIfAborted()
        cause = thrown
      }
      if (from === sizeBytes) return
      if (validator === undefined || from === 0 || vainCount === VAIN_COUNT_MAX)
        throw unreachable(url, `it broke off after ${from} bytes`, cause)
      await sleep(FIRST_WAIT_MS * 2 ** vainCount, undefined, { signal })
      answer = undefined
    }
  }

  #get(url: string, headers: Readonly<Record<string, string>>, signal: AbortSignal): Promise<Answer> {
    const dispatcher = this.#agent.compose(interceptors.redirect({ maxRedirections: REDIRECTIONS_COUNT_MAX }))
    // The bytes themselves, and not packed ones.
    return this.#ask(url, { dispatcher, headers: { ...headers, 'accept-encoding': 'identity' }, signal })
  }

  async #ask(url: string, { headers, ...options }: NonNullable<Parameters<typeof request>[1]>): Promise<Answer> {
    const { username, password, origin, pathname, search } = new URL(url)
    const account = Buffer.from(`${decodeURIComponent(username)}:${decodeURIComponent(password)}`).toString('base64')
    const answer = await request(`${origin}${pathname}${search}`, {
      dispatcher: this.#agent,
      headersTimeout: SILENCE_MS,
      bodyTimeout: SILENCE_MS,
      ...options,
      headers: {
        ...(headers as Record<string, string>),
        ...(username !== '' && { authorization: `Basic ${account}` }),
      },
    })
    // Of what is not read nobody has to hear how it ended.
    answer.body.on('error', () => {})
    return answer
  }
}

async function requireDone(url: string, answer: Answer): Promise<void> {
  if (answer.statusCode < 200 || answer.statusCode > 299) throw refused(url, answer)
  await answer.body.dump()
}

function requireRest(url: string, { statusCode, headers }: Answer, from: number): void {
  const [, start] = /^bytes (\d+)-/.exec(String(headers['content-range'])) ?? []
  if (statusCode >= 500) throw new Error(`the server answered ${statusCode}`)
  if (statusCode !== 206 || Number(start) !== from)
    throw new RoostError('ESTALE', `${toldOf({ url })} has become another file while it was read`, {
      hint: 'copy it again',
    })
}

/** What `If-Range` may hold: a strong entity tag, or else nothing that could be relied on. */
function validatorOf({ etag }: Answer['headers']): string | undefined {
  return typeof etag === 'string' && etag.startsWith('"') ? etag : undefined
}

function refused(url: string, { statusCode, headers, body }: Answer): RoostError {
  body.destroy()
  const told = toldOf({ url })
  const { location } = headers
  if (statusCode >= 300 && statusCode < 400 && typeof location === 'string')
    return new RoostError('TRANSFER_FAILED', `${told}: the server wants it at ${toldOf({ url: location })}`, {
      hint: 'name that address',
    })
  const words = `${told}: the server answered ${statusCode}`
  if (statusCode === 404 || statusCode === 410)
    return new RoostError('ENOENT', words, { hint: 'check the address, in a browser or with `curl`' })
  if (statusCode === 401 || statusCode === 403)
    return new RoostError('EACCES', words, { hint: 'https://USER:PASSWORD@HOST/ logs in' })
  if (statusCode >= 500) return new RoostError('HOST_UNREACHABLE', words, { hint: "that is the server's; try later" })
  return new RoostError('TRANSFER_FAILED', words, { hint: '`curl -v` shows what the server has to say' })
}

function failed(url: string, signal?: AbortSignal): (thrown: unknown) => never {
  return (thrown) => {
    if (thrown instanceof RoostError || signal?.aborted) throw thrown
    const { message, code } = thrown as NodeJS.ErrnoException
    if (UNTRUSTED.test(code ?? '')) throw untrusted(url, message, thrown)
    throw unreachable(url, message || String(code), thrown)
  }
}

function unreachable(url: string, why: string, cause: unknown): RoostError {
  return new RoostError('HOST_UNREACHABLE', `${toldOf({ url })}: ${why}`, {
    cause,
    hint: 'check the address, and whether the machine that copies reaches it',
  })
}

function untrusted(url: string, why: string, cause: unknown): RoostError {
  return new RoostError('TRANSFER_FAILED', `${toldOf({ url })}: the server's certificate is not trusted: ${why}`, {
    cause,
    hint: 'check the address; a daemon trusts an authority of your own where NODE_EXTRA_CA_CERTS names its file when it starts',
  })
}

function noDirectories(url: string): RoostError {
  return new RoostError('EISDIR', `${toldOf({ url })}: web servers take files, one by one, and no directories`, {
    hint: 'pack the directory into one file, or copy to sftp: or file:',
  })
}
