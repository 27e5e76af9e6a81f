import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { CommandContext, Fetch, Keyring, Output } from '../../overlay/contract/index.ts'
import { asRoostError, COMMAND_HEADER, SINGLE_COPY_HEADER } from '../../overlay/index.ts'
import type { DaemonOptions } from '../daemon/index.ts'
import {
  lastFile,
  loadSettings,
  stateDirOf,
  type Environment,
  type Settings,
  type SettingTexts,
  readContexts,
  selectContext,
  type Context,
} from '../config/index.ts'
import { GUEST_FILE, SOCKET_NAME } from '../data/index.ts'
import type { BuiltInPlugins } from '../host/index.ts'
import { QuietExit } from './failure.ts'
import type { Globals } from './globals.ts'
import { noteInvocation } from './invocation.ts'
import { lastIds, type Last } from './last.ts'
import { claimNews } from './news.ts'
import { createOutput, type Streams } from './output.ts'
import { pluginCatalog } from './plugin-catalog.ts'
import type { Warnings } from './warnings.ts'

let interrupt: AbortController | undefined

/** Dependencies injected by the executable, so that the CLI imports neither the plugins nor the daemon. */
export interface CommandLineHost extends Streams {
  /** The path of roost's entry script, for commands that start daemons. */
  readonly entry: string
  readonly version: string
  readonly env: Environment
  readonly builtInPlugins: BuiltInPlugins
  /** Runs a daemon until it stops, and returns its exit status. */
  runDaemon(options: DaemonOptions): Promise<number>
  /** Runs `roost sim` with these arguments, and returns its exit status. */
  runSimulator(args: readonly string[]): Promise<number>
}

/** The context of a built-in command: the plugin command context plus local settings and directories. */
export interface Session extends CommandContext {
  readonly host: CommandLineHost
  readonly globals: Globals
  /** Loads the settings from flags, environment variables and configuration files. */
  settings(flags?: SettingTexts, managed?: Settings['managed']): Promise<Settings>
  /** Loads the settings needed to reach the daemon. While it runs, an invalid file causes only a warning. */
  clientSettings(): Promise<Settings>
  /** Locates the daemon that commands use. */
  location(): Promise<DaemonLocation>
  /** Like `fetch`, but also reaches a daemon of another version. It is for the commands that an upgrade needs. */
  readonly fetchAnyVersion: Fetch
  /** Returns a session for another context. */
  inContext(name: string): Session
}

/** Creates a session. Settings, the daemon's location and the Ctrl-C handler are all set up on first use. */
export function createSession(
  host: CommandLineHost,
  globals: Globals,
  warnings?: Warnings,
  args: readonly string[] = [],
): Session {
  const output = createOutput(host, { ...globals, isNews: (topic) => claimNews(session.stateDir, topic) }, warnings)
  // Select once, so that `roost context use` does not affect a command that is running.
  let selected: Context | undefined
  const context = (): Context | undefined => (selected ??= selectContext(globals, host.env))
  const settingsWith = async (
    flags: SettingTexts,
    more?: Pick<Parameters<typeof loadSettings>[0], 'warn' | 'managed' | 'salvages' | 'checksPlugins'>,
  ): Promise<Settings> =>
    loadSettings({
      flags: { ...flags, ...(globals.data !== undefined && { data: globals.data }) },
      env: host.env,
      context: context(),
      configFile: globals.config,
      pluginNames: Object.keys(host.builtInPlugins),
      catalog: pluginCatalog(host.builtInPlugins),
      ...more,
    })
  const settings = once(() => settingsWith({}))
  const clientSettings = once(() =>
    settings().catch(async (error: unknown) => {
      const salvaged = await settingsWith({}, { salvages: true }).catch(() => undefined)
      // Any file could have been given by mistake, so --config alone does not identify a daemon.
      const isInDoubt = globals.config !== undefined && !isDataExplicit(globals, host.env)
      if (!salvaged || isInDoubt || !existsSync(join(salvaged.dataDir, SOCKET_NAME))) throw error
      output.progress(`warning: ${asRoostError(error).message}; fix this before the daemon restarts`, 'warning')
      return salvaged
    }),
  )
  const location = once(async () =>
    locateDaemon(await clientSettings(), {
      env: host.env,
      isExplicit: isDataExplicit(globals, host.env) || context()?.id !== undefined,
      output,
    }),
  )
  let invocation: string | undefined
  const headersFor = (method: string): Record<string, string> =>
    method === 'GET' ? {} : { [COMMAND_HEADER]: (invocation ??= noteInvocation(session.stateDir, args)) }
  const parentJob = isInParentJob(globals, host.env)
    ? once(async () => {
        const { loadParentJob } = await import('../client/index.ts')
        return (await loadParentJob()).parentJobClient(host.env, interruptSignal())
      })
    : undefined
  const uncheckedFetch = once(async (): Promise<Fetch> => {
    if (parentJob) return (await parentJob()).fetch
    const { fetchFor } = await import('../client/index.ts')
    const { dataDir, userDir, dev } = await location()
    const unreachableHint = dev ? 'start one: `roost dev up -n 3`' : `start it: \`${commandPrefix(globals)} up\``
    return fetchFor(dataDir, { userDir, env: host.env, signal: interruptSignal(), unreachableHint, headersFor })
  })
  const daemonFetch = once(async (): Promise<Fetch> => {
    const fetch = await uncheckedFetch()
    // An upgrade must not end the jobs that run through it.
    if (parentJob) return fetch
    const { versionGuardFor } = await import('../client/index.ts')
    const check = { env: host.env, version: host.version, command: commandPrefix(globals) }
    return versionGuardFor((await location()).dataDir, fetch, check)(fetch)
  })
  const keyring = once(async (): Promise<Keyring> => {
    if (parentJob) return (await parentJob()).keys
    const { keyringOf } = await import('../client/index.ts')
    return keyringOf((await location()).userDir, await daemonFetch())
  })
  const status = once(async () => (await import('../client/index.ts')).fetchStatus(await daemonFetch()))
  const signer = once(async () => {
    const { signerFor } = await import('../client/index.ts')
    return signerFor((await location()).userDir, await status())
  })
  const warnOfSingleCopy = once(async () =>
    output.progress(
      'warning: stored on one machine only; the other copies are made when more machines are up',
      'warning',
    ),
  )
  let last: Last | undefined
  const session: Session & { readonly stateDir: string } = {
    host,
    globals,
    output,
    // Only the commands that start or check a daemon pass flags, so the others skip the warnings and the plugins.
    settings: (flags, managed) =>
      flags
        ? settingsWith(flags, { warn: (text) => output.progress(text, 'warning'), managed, checksPlugins: true })
        : settings(),
    clientSettings,
    location,
    inContext(name) {
      const { data: _data, ...others } = globals
      return createSession(host, { ...others, context: name }, warnings, args)
    },
    ...(!parentJob && {
      grids: {
        select: async (names) => (await import('./grids.ts')).sessionsFor<Session>(session, names),
        others() {
          const own = globals.context || globals.data || host.env['ROOST_DATA'] ? undefined : context()
          const others = own ? readContexts(host.env).contexts.filter(({ id }) => id !== own.id) : []
          return others.map(({ name }) => ({ name, context: session.inContext(name) }))
        },
      },
    }),
    async fetch(input, init) {
      const response = await (await daemonFetch())(input, init)
      const { SocketResponse } = await import('../client/index.ts')
      if (SocketResponse.hasHeader(response, SINGLE_COPY_HEADER)) await warnOfSingleCopy()
      return response
    },
    fetchAnyVersion: async (input, init) => (await uncheckedFetch())(input, init),
    jobFetch: async (input, init) =>
      (await import('../client/index.ts')).jobFetch(host.env, interruptSignal(), session.fetch)(input, init),
    node: async () => (await status()).id,
    submitNode: once(async () =>
      (await import('../client/index.ts')).fetchSubmitNode(await daemonFetch(), await status()),
    ),
    pluginSettings: async (plugin) => (await settings()).plugins[plugin] || {},
    resumesJobs: async () => (await settings()).resume === true,
    sign: async (action, body) => (await signer())({ action, body }),
    ...(parentJob && {
      node: async () => (await parentJob()).node(),
      submitNode: async () => (await parentJob()).submitNode(),
      sign: async (action, body) => (await parentJob()).sign(action, body),
    }),
    keys: {
      get: async (name) => (await keyring()).get(name),
      add: async (name, key) => (await keyring()).add(name, key),
      remove: async (name) => (await keyring()).remove(name),
    },
    last: {
      get: (kind) => (last ??= lastIds(lastFile(host.env, context()))).get(kind),
      set: (kind, id) => (last ??= lastIds(lastFile(host.env, context()))).set(kind, id),
    },
    get stateDir() {
      return stateDirOf(host.env, context())
    },
    exit: (exitStatus) => {
      throw new QuietExit(exitStatus)
    },
    get signal() {
      return interruptSignal()
    },
  }
  return session
}

/** Returns how a suggested command must start to reach the same context as this one. */
export function commandPrefix({ context }: Globals): string {
  return context ? `roost --context ${context}` : 'roost'
}

/** Returns whether the user specified a data directory or a context, which takes precedence over any dev grid. */
export function isDataExplicit(globals: Globals, env: Environment): boolean {
  return Boolean(globals.data || globals.context || env['ROOST_DATA'] || env['ROOST_CONTEXT'])
}

/** Returns whether commands act for a job that may submit jobs, instead of for a user. */
export function isInParentJob(globals: Globals, env: Environment): boolean {
  return Boolean(env['ROOST_SUBMITS_AS'] && env['ROOST_SOCKET']) && !isDataExplicit(globals, env)
}

/** Memoises an async function. Failures are not cached, because the daemon may come back. */
function once<Value>(make: () => Promise<Value>): () => Promise<Value> {
  let made: Promise<Value> | undefined
  return () =>
    (made ??= make().catch((thrown: unknown) => {
      made = undefined
      throw thrown
    }))
}

/**
 * Returns a signal that the first Ctrl-C aborts, so that a command can clean up. A second Ctrl-C kills the process. The
 * handlers are installed on first use, because a foreground daemon has its own.
 */
function interruptSignal(): AbortSignal {
  if (!interrupt) {
    const controller = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => controller.abort())
    interrupt = controller
  }
  return interrupt.signal
}

/** The directories of a local daemon and of the user identity for its grid. */
interface DaemonLocation {
  readonly dataDir: string
  readonly userDir: string
  /** The dev grid's directory. Absent for the user's own daemon. */
  readonly dev?: string
}

interface LocateOptions {
  readonly env: Environment
  /** Whether the user specified the data directory. */
  readonly isExplicit: boolean
  readonly output: Output
}

/**
 * Chooses the daemon that commands use. In order of precedence: an explicit data directory, the dev grid in
 * `ROOST_DEV_DIR`, the user's own daemon, and the dev grid in the default directory. The last prints a notice, and lets
 * new users try roost without setting a variable. In a dev grid, the first running daemon is used.
 */
async function locateDaemon(settings: Settings, { env, isExplicit, output }: LocateOptions): Promise<DaemonLocation> {
  const own: DaemonLocation = { dataDir: settings.dataDir, userDir: settings.userDir }
  if (isExplicit) return own
  const chosen = Boolean(env['ROOST_DEV_DIR'])
  if (!chosen && [SOCKET_NAME, GUEST_FILE].some((name) => existsSync(join(own.dataDir, name)))) return own
  const { devDir, firstRunning } = await import('../dev/index.ts')
  const dir = devDir(env)
  if (!chosen && !existsSync(dir)) return own
  const daemon = await firstRunning(dir)
  if (!daemon) return chosen ? { ...own, dataDir: join(dir, '1'), userDir: join(dir, 'user'), dev: dir } : own
  if (!chosen)
    output.progress(
      `your own daemon is not running; using daemon ${daemon.number} of the dev grid in ${dir}`,
      'warning',
    )
  return { dataDir: daemon.dataDir, userDir: join(dir, 'user'), dev: dir }
}
