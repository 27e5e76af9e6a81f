import { existsSync, readFileSync, mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import {
  API_LOG_NAME,
  API_SOCKET_NAME,
  fetchFor,
  fetchStatus,
  requireSameVersion,
  socketFetch,
  startHelper,
  loadParentJob,
} from '../../client/index.ts'
import { chosenDaemonIn, SOCKET_NAME, TOKEN_NAME } from '../../data/index.ts'
import type { ApiEndpoint } from '../../api/v1/index.ts'
import type { Status } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get } from '../request.ts'
import { jobStateDir } from '../../config/index.ts'
import { type Session, isInParentJob } from '../session.ts'

/** `roost serve api env`: prints where the plain API is. For a guest or a job, it first starts the process that serves it. */
export async function apiEnv(session: Session): Promise<void> {
  const dataDir = await directoryOf(session)
  const endpoint = await (isInJob(session) || chosenDaemonIn(dataDir) ? processEndpoint : ownEndpoint)(session, dataDir)
  session.output.document(endpoint)
  for (const name of ['socket', 'url', 'token'] as const)
    session.output.line(`export ROOST_API_${name.toUpperCase()}='${endpoint[name].replaceAll("'", "'\\''")}'`)
}

/** `roost serve api stop`. */
export async function apiStop(session: Session): Promise<void> {
  if (!isInJob(session)) requireGuest((await session.location()).dataDir)
  const wasRunning = (await askProcess(session, 'DELETE')) !== undefined
  session.output.document({ wasRunning })
  session.output.line(wasRunning ? 'stopped the API process' : 'the API process is not running')
}

/** `roost serve api serve`: serves a guest until they leave, or the parent daemon until it disconnects. */
export async function apiServe(session: Session, _args: readonly string[], { forDaemon }: Flags): Promise<void> {
  if (isInJob(session)) return serveJob(session)
  const { host, stateDir } = session
  const { dataDir, userDir: ownUserDir } = await session.location()
  const isGuest = forDaemon === undefined
  const userDir = isGuest ? ownUserDir : String(forDaemon)
  const socketPath = join(dataDir, API_SOCKET_NAME)
  const orphaned = new AbortController()
  if (isGuest) requireGuest(dataDir)
  else process.once('disconnect', () => orphaned.abort())
  const signal = AbortSignal.any([session.signal, orphaned.signal])
  const options = { userDir, env: host.env, signal, unreachableHint: 'check it with `roost status`' }
  const { servePlainApi } = await import('../../api/v1/index.ts')
  await servePlainApi({
    plugins: host.builtInPlugins,
    socketPath,
    hasPort: isGuest,
    signal,
    // A guest may log in again, even at another daemon, so nothing is kept between requests.
    async connect() {
      const fetch = await fetchFor(dataDir, options)
      const relay = await fetchFor(dataDir, { ...options, returnsErrors: true })
      const daemon = chosenDaemonIn(dataDir) ?? (await fetchStatus(fetch))
      // A daemon starts this process from the files that are installed now, which an upgrade may have replaced.
      if ('id' in daemon) requireSameVersion(daemon, host)
      const node = 'id' in daemon ? daemon.id : daemon.node
      const { resume } = await session.settings()
      return { fetch, relay, node, fingerprint: daemon.grid.fingerprint, userDir, stateDir, resume, hasMember: true }
    },
    isNeeded: () => existsSync(socketPath) && (isGuest ? chosenDaemonIn(dataDir) !== undefined : process.connected),
    onReady: () => void (process.connected && process.send?.('ready')),
  })
}

/** Serves a job that may submit jobs. The process is part of the unit, so it sees the job's files and ends with it. */
async function serveJob({ host: { env, builtInPlugins: plugins }, signal }: Session): Promise<void> {
  // Under this name, it does not count as work that the job's command has left unfinished (aem/execution/leftovers.ts).
  process.title = 'roost-api'
  const [{ servePlainApi }, { parentJobClient }] = await Promise.all([import('../../api/v1/index.ts'), loadParentJob()])
  const parentJob = parentJobClient(env, signal)
  const userDir = jobStateDir(env)
  const socketPath = join(userDir, API_SOCKET_NAME)
  const relay = socketFetch(env['ROOST_SOCKET'] ?? '', {
    signal,
    unreachableHint: 'try again later',
    returnsErrors: true,
  })
  const node = await parentJob.node()
  await servePlainApi({
    plugins,
    socketPath,
    hasPort: true,
    signal,
    connect: async () => ({
      fetch: parentJob.fetch,
      relay,
      parentJob,
      node,
      userDir,
      fingerprint: '',
      hasMember: true,
    }),
    isNeeded: () => existsSync(socketPath),
    onReady: () => void (process.connected && process.send?.('ready')),
  })
}

function isInJob({ globals, host }: Session): boolean {
  return isInParentJob(globals, host.env)
}

/** Returns the directory of the API's socket. */
async function directoryOf(session: Session): Promise<string> {
  if (!isInJob(session)) return (await session.location()).dataDir
  const directory = jobStateDir(session.host.env)
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  return directory
}

async function ownEndpoint(session: Session, dataDir: string): Promise<ApiEndpoint> {
  const { api } = await get<Status>(session, '/v1/status')
  const token = readFileSync(join(dataDir, TOKEN_NAME), 'utf8').trim()
  return { socket: join(dataDir, SOCKET_NAME), url: `${api}/v1`, token }
}

async function processEndpoint(session: Session, dataDir: string): Promise<ApiEndpoint> {
  // Start nothing for a guest whom the daemon refuses.
  await session.node()
  const running = await askProcess(session, 'GET')
  if (running) return running
  const { host, globals } = session
  const config = globals.config === undefined ? [] : ['--config', resolve(globals.config)]
  const log = join(dataDir, API_LOG_NAME)
  // The new process exits if another command was faster, whose process then answers.
  await startHelper(host, ['api', 'serve', ...(isInJob(session) ? [] : ['--data', dataDir]), ...config], log)
  const started = await askProcess(session, 'GET')
  if (started) return started
  throw new RoostError('DAEMON_START_FAILED', 'the API process did not start', { hint: `see ${log}` })
}

/** Returns undefined if the API process is not running. */
async function askProcess(session: Session, method: string): Promise<ApiEndpoint | undefined> {
  const fetch = socketFetch(join(await directoryOf(session), API_SOCKET_NAME), {
    signal: session.signal,
    unreachableHint: '',
  })
  try {
    return (await (await fetch('/endpoint', { method })).json()) as ApiEndpoint
  } catch (thrown) {
    if (asRoostError(thrown).code === 'DAEMON_UNREACHABLE') return undefined
    throw thrown
  }
}

function requireGuest(dataDir: string): void {
  if (chosenDaemonIn(dataDir)) return
  throw new RoostError('USAGE', 'only a guest of a shared daemon has an API process', {
    hint: 'your own daemon serves the API while it runs; see `roost serve api env`',
  })
}
