import { hash, randomBytes, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { z } from '@hono/zod-openapi'
import { StateFile, StateFileError } from '../../../lib/common/disk/index.ts'
import { closeNow, listenAt, originOf, portOf, readTlsIdentity, requireEncrypted } from '../../../lib/http/index.ts'
import type { Log, PluginCheck } from '../../../overlay/contract/index.ts'
import { asRoostError, Mutex, RoostError } from '../../../overlay/index.ts'
import { EXPOSITION_TYPE, listenerSchema, type EndpointChange, type EndpointReport, type Listener } from './schemas.ts'

/** How often an endpoint that could not be restored is tried again, for example until its address is up. */
export const RETRY_MS = 30_000
const REQUEST_MS_MAX = 30_000

const storedSchema = z.object({ version: z.literal(1), listener: listenerSchema, token: z.string().min(32) })
type Stored = z.infer<typeof storedSchema>

interface Dependencies {
  readonly file: string
  readonly scrape: () => Promise<string>
  readonly log: Pick<Log, 'warn'>
}

interface OpenListener {
  readonly server: Server
  readonly origin: string
}

/** A port that serves only `GET /metrics`, so its token can do nothing else. Both survive restarts. */
export class ScrapeEndpoint {
  readonly #parts: Dependencies
  readonly #file: StateFile<Stored>
  readonly #mutex = new Mutex()
  #stored: Stored | undefined
  #open: OpenListener | undefined
  #problem: string | undefined
  #isNewer = false
  #retry: NodeJS.Timeout | undefined

  /** Reopens the stored endpoint, if any. A failure is reported by `checks`, and does not stop the plugin. */
  static async restore(parts: Dependencies): Promise<ScrapeEndpoint> {
    const endpoint = new ScrapeEndpoint(parts)
    try {
      endpoint.#stored = endpoint.#file.read()
    } catch (error) {
      endpoint.#isNewer = error instanceof StateFileError && error.data?.['problem'] === 'newer'
      endpoint.#fail(asRoostError(error).message)
    }
    await endpoint.#reopen()
    return endpoint
  }

  private constructor(parts: Dependencies) {
    this.#parts = parts
    this.#file = new StateFile({
      path: parts.file,
      parse: (value) => storedSchema.parse(value),
      version: 1,
      onDamage: { type: 'refuse', remedy: 'run `roost serve prometheus on`' },
    })
  }

  report(): EndpointReport {
    if (!this.#stored) return { problem: this.#problem }
    const { listener, token } = this.#stored
    const origin = this.#open?.origin ?? originOf({ host: listener.listen, port: listener.port })
    return { endpoint: { ...listener, url: `${origin}/metrics`, token }, problem: this.#problem }
  }

  checks(): PluginCheck[] {
    const { endpoint, problem } = this.report()
    const hint = 'run `roost serve prometheus on`, with other flags if necessary, or `roost serve prometheus off`'
    if (problem) return [{ name: 'prometheus', state: 'warning', detail: `not listening: ${problem}`, hint }]
    return endpoint ? [{ name: 'prometheus', state: 'ok', detail: `serving ${endpoint.url}` }] : []
  }

  /** Opens the endpoint, and reads its certificate again. If that fails, the earlier endpoint stays. */
  change({ listener: given, rotate }: EndpointChange): Promise<EndpointReport> {
    return this.#mutex.run(async () => {
      if (this.#isNewer)
        throw new RoostError('CONFLICT', `${this.#parts.file} is from a newer version of roost`, {
          hint: 'upgrade roost, or discard that endpoint and its token with `roost serve prometheus off`',
        })
      const listener = given ?? this.#stored?.listener ?? listenerSchema.parse({})
      const token = (!rotate && this.#stored?.token) || randomBytes(32).toString('hex')
      let open: OpenListener | undefined
      try {
        open = await this.#listen(listener)
        const stored: Stored = { version: 1, listener: { ...listener, port: portOf(open.server) }, token }
        await this.#file.write(stored)
        this.#stored = stored
      } catch (error) {
        if (open) closeNow(open.server)
        await this.#reopen()
        throw error
      }
      this.#use(open)
      return this.report()
    })
  }

  remove(): Promise<EndpointReport> {
    return this.#mutex.run(async () => {
      await this.#file.remove()
      this.#forget()
      return this.report()
    })
  }

  stop(): Promise<void> {
    return this.#mutex.run(async () => this.#forget())
  }

  #forget(): void {
    this.#stored = undefined
    this.#isNewer = false
    this.#use(undefined)
  }

  #use(open: OpenListener | undefined): void {
    clearTimeout(this.#retry)
    if (this.#open) closeNow(this.#open.server)
    this.#open = open
    this.#problem = undefined
  }

  async #reopen(): Promise<void> {
    try {
      if (this.#stored && !this.#open) this.#use(await this.#listen(this.#stored.listener))
    } catch (error) {
      this.#fail(asRoostError(error).message)
      clearTimeout(this.#retry)
      this.#retry = setTimeout(() => void this.#mutex.run(() => this.#reopen()), RETRY_MS).unref()
    }
  }

  #fail(problem: string): void {
    if (problem !== this.#problem) this.#parts.log.warn({ problem }, 'failed to open the Prometheus endpoint')
    this.#problem = problem
  }

  async #listen({ listen: host, port, tlsCert, tlsKey }: Listener): Promise<OpenListener> {
    const endpoint = { host, port, tls: await readTlsIdentity(tlsCert, tlsKey) }
    requireEncrypted(endpoint)
    if (this.#open && portOf(this.#open.server) === port) this.#use(undefined)
    const server = await listenAt(endpoint, { requestTimeout: REQUEST_MS_MAX })
    server.on('request', (request, response) => this.#answer(request, response))
    return { server, origin: originOf({ ...endpoint, port: portOf(server) }) }
  }

  #answer({ method, url = '', headers }: IncomingMessage, response: ServerResponse): void {
    const reply = (status: number, text: string, more: Readonly<Record<string, string>> = {}): void =>
      void response
        .writeHead(status, { 'content-type': EXPOSITION_TYPE, 'x-content-type-options': 'nosniff', ...more })
        .end(text)
    const digest = (text = ''): Buffer => hash('sha256', text, 'buffer')
    const given = /^Bearer (.+)$/i.exec(headers.authorization ?? '')?.[1]
    if (!this.#stored || !timingSafeEqual(digest(given), digest(this.#stored.token)))
      return reply(401, 'send `Authorization: Bearer TOKEN`; `roost serve prometheus` prints the token\n', {
        'www-authenticate': 'Bearer',
      })
    if (url.split('?')[0] !== '/metrics') return reply(404, 'this port serves only /metrics\n')
    if (method !== 'GET' && method !== 'HEAD') return reply(405, 'this port is read-only\n', { allow: 'GET, HEAD' })
    this.#parts.scrape().then(
      (text) => reply(200, text),
      (error: unknown) => reply(503, `${asRoostError(error).message}\n`),
    )
  }
}
