import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { posix } from 'node:path'
import { getRequestListener } from '@hono/node-server'
import { Hono } from 'hono'
import type { Host, RouteBindings } from '../../overlay/contract/index.ts'
import { asRoostError, EXIT, RoostError } from '../../overlay/index.ts'
import { posixError } from '../protocol/index.ts'
import { sendFile } from './file-bytes.ts'
import type { Files } from './files.ts'
import type { FileLocation } from './parts.ts'

/** The maximum lifetime of a URL, which equals that of a member's authorisation for a node. */
export const URL_LIFETIME_MS_MAX = 24 * 3_600_000
const NAMES_COUNT_MAX = 10_000
const TOKEN_BYTES = 24
/**
 * The maximum number of download connections, each of which uses a few MiB. Further connections are closed immediately,
 * and idle ones after `IDLE_MS`.
 */
const CONNECTIONS_COUNT_MAX = 32
const IDLE_MS = 60_000

export interface TemporaryUrlsDependencies {
  readonly host: Pick<Host, 'runtime' | 'config'>
  readonly files: Pick<Files, 'open'>
}

/**
 * Temporary URLs (DataGrid's transport file names, or TURLs in OGF GFD.129). Anyone who has one can download one
 * version of one file over plain HTTP without being a member. The URLs are unguessable and do not survive a daemon
 * restart. The server only starts listening when the first one is issued.
 */
export class TemporaryUrls {
  readonly #dependencies: TemporaryUrlsDependencies
  readonly #address: URL
  readonly #issued = new Map<string, FileLocation & { readonly version: number; readonly untilMs: number }>()
  #listening: Promise<Server> | undefined

  constructor(dependencies: TemporaryUrlsDependencies) {
    this.#dependencies = dependencies
    const { http = '127.0.0.1:0' } = dependencies.host.config
    const address = typeof http === 'string' && /:\d+$/.test(http) && URL.parse(`http://${http}`)
    if (!address)
      throw new RoostError('CONFIG_MALFORMED', 'plugins.xfs.http must be HOST:PORT, such as lab-7.example.org:7680')
    this.#address = address
  }

  /** Issues a URL. Throws if the member cannot read the file, or `BUSY` if too many URLs are active. */
  async issue(location: FileLocation, forMs: number): Promise<string> {
    const { files, host } = this.#dependencies
    const { entry } = await files.open(location.volume, location.path, location.member)
    await (this.#listening ??= this.#listen())
    const { nowMs } = host.runtime
    for (const [token, { untilMs }] of this.#issued) if (untilMs <= nowMs) this.#issued.delete(token)
    if (this.#issued.size >= NAMES_COUNT_MAX)
      throw new RoostError('BUSY', `this node already has ${NAMES_COUNT_MAX} active temporary URLs`)
    const token = randomBytes(TOKEN_BYTES).toString('base64url')
    this.#issued.set(token, { ...location, version: entry.version, untilMs: nowMs + forMs })
    return `${this.#address.origin}/${token}/${encodeURIComponent(posix.basename(location.path))}`
  }

  async close(): Promise<void> {
    const server = await this.#listening?.catch(() => undefined)
    server?.close().closeAllConnections()
  }

  async #listen(): Promise<Server> {
    const app = new Hono<RouteBindings>()
      .get('/:token/:name', async (context) =>
        sendFile(await this.#open(context.req.param('token')), context.req.param('name'), context),
      )
      .onError((thrown, context) => {
        const { code, exitCode } = asRoostError(thrown)
        const isTransient = exitCode === EXIT.unreachable || exitCode === EXIT.timeout
        const message = isTransient
          ? 'the file is temporarily unavailable; try again'
          : 'this URL is no longer valid; request a new one'
        return context.text(`${message} (${code})\n`, isTransient ? 503 : 410)
      })
    const listener = getRequestListener((request) => app.fetch(request))
    const server = createServer((request, response) => void listener(request, response)).setTimeout(IDLE_MS)
    server.maxConnections = CONNECTIONS_COUNT_MAX
    const { host, hostname, port } = this.#address
    await once(server.listen(Number(port || 80), hostname.replace(/^\[|\]$/g, '')), 'listening').catch(
      (cause: unknown) => {
        this.#listening = undefined
        throw new RoostError('ADDRESS_UNAVAILABLE', `cannot listen on ${host} to serve temporary URLs`, {
          cause,
          hint: 'set plugins.xfs.http to an address of this machine and a free port',
        })
      },
    )
    this.#address.port = String((server.address() as AddressInfo).port)
    return server
  }

  async #open(token: string) {
    const { files, host } = this.#dependencies
    const issued = this.#issued.get(token)
    if (!issued || issued.untilMs <= host.runtime.nowMs) throw posixError('ENOENT', token)
    const file = await files.open(issued.volume, issued.path, issued.member)
    if (file.entry.version !== issued.version) throw posixError('ESTALE', issued.path)
    return file
  }
}
