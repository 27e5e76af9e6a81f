import { randomBytes, randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { isOwnUser } from '../../../lib/http/index.ts'
import { browserCommands, openBrowser, redirectPage } from '../../../lib/terminal/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { mergeFields, readDescription, type JobFields, type PortMapping } from '../../protocol/index.ts'
import { checkPorts } from './ports.ts'
import { connect, type Target } from './session.ts'

const TOKEN = 'JUPYTER_TOKEN'
/** Few servers use these ports, and they are not ephemeral, so a random one is almost certainly free on the node. */
const PORT_RANGE = [12_000, 20_000] as const
const PORT_TRIES_MAX = 20
const POLL_MS = 1_000
/** After this many polls, the server has probably chosen another port. */
const POLLS_BEFORE_WARNING = 30

interface WebAppPlan {
  readonly raw: JobFields
  readonly secrets?: Readonly<Record<string, string>>
  readonly page: string
}

/** Adds a port and Jupyter's token to the job of `roost run --open`, unless the user has chosen them. */
export async function planWebApp(fields: JobFields): Promise<WebAppPlan> {
  if (fields['array'] !== undefined || fields['each'] !== undefined)
    throw new RoostError('USAGE', '--open connects to one command, so it cannot be used with an array')
  const { interactive, env, secrets = [], run } = readDescription(fields)
  const forwarded = interactive?.ports[0]?.remote
  const named = /\s--port[= ](\d+)/.exec([run].flat().join(' '))?.[1] ?? env['JUPYTER_PORT'] ?? env['PORT']
  const port = String(forwarded ?? named ?? (await findFreePort()))
  // Jupyter must not move to another port, or start a browser on the node.
  const defaults = { PORT: port, JUPYTER_PORT: port, JUPYTER_PORT_RETRIES: '0', BROWSER: 'true' }
  const raw = mergeFields(
    mergeFields({ env: defaults }, fields),
    forwarded === undefined ? { interactive: { ports: [port] } } : {},
  )
  const chosen = secrets.includes(TOKEN) ? (process.env[TOKEN] ?? '') : env[TOKEN]
  const token = chosen ?? randomBytes(24).toString('hex')
  return {
    raw,
    page: `/?token=${encodeURIComponent(token)}`,
    ...(chosen === undefined && { secrets: { [TOKEN]: token } }),
  }
}

async function findFreePort(): Promise<number> {
  for (let tries = 1; ; tries++)
    try {
      const port = randomInt(...PORT_RANGE)
      await checkPorts([{ local: port, remote: port }])
      return port
    } catch (thrown) {
      if (tries === PORT_TRIES_MAX) throw thrown
    }
}

/** A job's web server, which is shown in the user's browser. */
export class WebApp {
  readonly #page: string
  #openedLink: string | undefined

  constructor(page: string) {
    this.#page = page
  }

  /** Prints and opens the link once the server listens. A later attempt keeps the open page. Never rejects. */
  async open(target: Target, { local, remote }: PortMapping): Promise<void> {
    const { context, signal } = target
    const link = `http://127.0.0.1:${local}${this.#page}`
    try {
      await waitForServer(target, remote)
      context.output.progress(`the job is ready at ${link}`, 'warning')
      if (link === this.#openedLink) return
      this.#openedLink = link
      const commands = browserCommands(process.env, process.platform)
      if (commands.length > 0 && (await openBrowser(commands, await hideLink(link, signal), process.env))) return
      const tunnel = process.env['SSH_CONNECTION'] ? `, through \`ssh -L ${local}:127.0.0.1:${local}\`` : ''
      context.output.progress(`cannot open a browser here; open that link yourself${tunnel}`, 'warning')
    } catch (thrown) {
      if (!signal.aborted) context.output.progress(`cannot open a browser: ${asRoostError(thrown).message}`, 'warning')
    }
  }
}

async function waitForServer(target: Target, port: number): Promise<void> {
  for (let polls = 1; ; polls++) {
    const probe = new AbortController()
    try {
      await connect({ ...target, signal: AbortSignal.any([target.signal, probe.signal]) }, ['localhost', String(port)])
      return
    } catch (thrown) {
      if (polls === POLLS_BEFORE_WARNING)
        target.context.output.progress(
          `still waiting: ${asRoostError(thrown).message}; if the server uses another port, give it to roost with --port`,
          'warning',
        )
    } finally {
      probe.abort()
    }
    await sleep(POLL_MS, undefined, { signal: target.signal })
  }
}

/**
 * Returns a URL that leads only this Unix user to a link, because others can read a browser's arguments. On Linux it is
 * not a file, which a browser from a snap could not read. Other systems do not report who owns a socket.
 */
async function hideLink(link: string, signal: AbortSignal): Promise<string> {
  if (process.platform !== 'linux') {
    const directory = mkdtempSync(join(tmpdir(), 'roost-open-'))
    process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
    const file = join(directory, 'job.html')
    writeFileSync(file, redirectPage(link, 'Open the job'))
    return pathToFileURL(file).href
  }
  // The path keeps out the other pages in the user's browser.
  const path = `/${randomBytes(16).toString('hex')}`
  const server = createServer(async ({ socket, url }, response) => {
    if (url === path && (await isOwnUser(socket))) response.writeHead(302, { location: link }).end()
    else response.writeHead(403).end('Open the link that `roost run` has printed.\n')
  })
  await once(server.listen({ host: '127.0.0.1', port: 0, signal }), 'listening', { signal })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`
}
