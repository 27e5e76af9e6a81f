import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { EXIT, RoostError } from '../../../overlay/index.ts'
import { describeFailedPlugins, makeDataDir, versionMismatch } from '../../client/index.ts'
import { hasGrid, LOG_NAME, requireNotGuest } from '../../data/index.ts'
import * as services from '../../service/index.ts'
import { findService, managerOf, type Launch, type Service, type ServiceDefinition } from '../../service/index.ts'
import type { Flags } from '../action.ts'
import { QuietExit } from '../failure.ts'
import { commandPrefix, createSession, type Session } from '../session.ts'
import { findBootManager, findSetupProblems, NO_MANAGER, SETUP_HINT } from './boot.ts'
import { runningDaemon } from './own-daemon.ts'
import { startService } from './service-start.ts'
import { ownSettings } from './own-settings.ts'

/** The daemon that a `roost service` command is about. */
interface Target {
  /** The daemon's Unix user, if that is not the caller. */
  readonly account: services.Account | undefined
  readonly dataDir: string
  readonly installed: Service | undefined
  readonly scope: Service['scope']
}

/** `roost service install`: restarts the daemon only if something has changed, so it is safe to repeat. */
export async function install(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const target = await findTarget(session, flags)
  requireNotGuest(target.dataDir)
  const launch = await nextLaunch(session, target, flags)
  const service = await define(session, target, launch, flags)
  const manager = managerOf(service)
  if (flags['dryRun']) {
    const texts = manager.render(service)
    const files = manager.paths(service).map((path, index) => ({ path, text: texts[index] }))
    output.document({ files })
    for (const { path, text } of files) output.line(`${files.length > 1 ? `# ${path}\n` : ''}${text}`)
    return
  }
  await report(session, service, { isChanged: await apply(session, { target, service, launch }, flags) })
  for (const problem of findSetupProblems(service.dataDir, session.host.env, { maySleep: false }))
    output.progress(`warning: ${problem}; ${SETUP_HINT}`, 'warning')
}

/** Implements `--boot`: hands the running daemon to a service, as `roost service install` does. */
export async function installForBoot(session: Session): Promise<void> {
  const { dataDir } = await findTarget(session, {})
  const { env } = session.host
  const manager = findService(dataDir, env)?.manager ?? (await findBootManager(dataDir, env))
  if (manager === undefined) throw new RoostError('SERVICE_FAILED', NO_MANAGER.detail, { hint: NO_MANAGER.hint })
  const flags: Flags = { start: true, manager }
  const target = await findTarget(session, flags)
  const launch = await nextLaunch(session, target, flags)
  await apply(session, { target, service: await define(session, target, launch, flags), launch }, flags)
}

/** Writes a service and starts it if necessary. Returns whether anything changed. */
async function apply(
  session: Session,
  {
    target,
    service,
    launch,
  }: { readonly target: Target; readonly service: ServiceDefinition; readonly launch: Launch },
  flags: Flags,
): Promise<boolean> {
  requirePermission(service)
  if (flags['start']) await requireManager(service)
  // A crontab that cannot be read must fail before any file marks the service as installed.
  if (service.manager === 'cron') await managerOf(service).state(service)
  let isChanged = await services.writeService(service)
  // Root writes nothing into another user's directory.
  if (!target.account) {
    makeDataDir(service.dataDir)
    isChanged = (await services.saveLaunch(service.dataDir, launch)) || isChanged
  }
  if (!hasGrid(service.dataDir))
    session.output.progress(
      `${target.account?.name ?? 'this machine'} is not in a grid yet, so the service has not started; run \`roost join TICKET\` or \`roost up --detach\``,
      'warning',
    )
  else if (flags['start'] && (isChanged || !(await isCurrent(session, service)))) {
    await start(session, service)
    isChanged = true
  }
  return isChanged
}

export async function uninstall(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { installed, dataDir } = await findTarget(session, flags)
  if (installed) {
    requirePermission(installed)
    await services.removeService(installed)
  }
  session.output.document({ isInstalled: false, isChanged: installed !== undefined, dataDir })
  session.output.line(installed ? `removed the service ${installed.name}` : `no service is installed for ${dataDir}`)
  if (installed) session.output.progress(`its data is still in ${dataDir}; start it with \`roost up --detach\``)
}

export async function status(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { installed, dataDir } = await findTarget(session, flags)
  if (!installed) {
    session.output.document({ isInstalled: false, isRunning: false, dataDir })
    session.output.line(`no service is installed for ${dataDir}`)
    session.output.progress('install one with `roost service install`')
  }
  if (!installed || !(await report(session, installed))) throw new QuietExit(EXIT.notFound)
}

export async function restart(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const { installed, dataDir } = await findTarget(session, flags)
  if (!installed)
    throw new RoostError('SERVICE_FAILED', `no service is installed for ${dataDir}`, {
      hint: 'run `roost service install`, or restart the daemon with `roost down` and `roost up --detach`',
    })
  requirePermission(installed)
  await requireManager(installed)
  if (!hasGrid(dataDir)) throw new RoostError('NOT_JOINED', `the node in ${dataDir} is not in a grid`)
  await start(session, installed)
  await report(session, installed)
}

/** Under `sudo`, selects the invoking user's daemon, unless root has one or the user has none. */
async function findTarget(session: Session, flags: Flags): Promise<Target> {
  const { host, globals } = session
  const targetFor = async (user?: string): Promise<Target> => {
    const found = user === undefined ? undefined : await services.lookUpAccount(user)
    const account = found?.uid === process.getuid?.() ? undefined : found
    const env = account ? { HOME: account.home } : host.env
    const { dataDir } = await ownSettings(account ? createSession({ ...host, env }, globals) : session, {})
    const installed = findService(dataDir, env)
    const asked = flags['user'] ? 'user' : flags['system'] || found ? 'system' : undefined
    if (installed && asked && installed.scope !== asked)
      throw new RoostError('CONFLICT', `${dataDir} has a ${installed.scope} service, not a ${asked} service`, {
        hint: `to switch, first run \`${installed.scope === 'system' ? 'sudo ' : ''}roost service uninstall\` as its user`,
      })
    const usual = isRoot() && flags['manager'] !== 'cron' ? 'system' : 'user'
    return { account, dataDir, installed, scope: asked ?? installed?.scope ?? usual }
  }
  if (typeof flags['runAs'] === 'string') return targetFor(flags['runAs'])
  const isInUse = ({ installed, dataDir }: Target): boolean => installed !== undefined || hasGrid(dataDir)
  const own = await targetFor()
  if (!isRoot() || !host.env['SUDO_USER'] || flags['user'] || isInUse(own)) return own
  const invoker = await targetFor(host.env['SUDO_USER'])
  return isInUse(invoker) ? invoker : own
}

/** Returns how the service will start the daemon: as it was last started, plus the settings of this command. */
async function nextLaunch({ host, globals }: Session, { account, dataDir }: Target, flags: Flags): Promise<Launch> {
  const last = flags['reset'] ? undefined : services.readLaunch(dataDir)
  const config = globals.config === undefined ? last?.config : resolve(globals.config)
  if (account && (flags['reset'] || config !== last?.config))
    throw new RoostError('USAGE', `only ${account.name} can change the flags of their daemon`, {
      hint: 'as that user, run `roost down` and `roost up --detach --forget all` with the new flags',
    })
  if (!last && !flags['reset'] && !flags['dryRun'] && (await runningDaemon(dataDir)))
    throw new RoostError('CONFLICT', 'the running daemon has not recorded its flags, which the service would lose', {
      hint: 'run `roost down`, start it with this version of roost and its usual flags, and try again',
    })
  // These differ between a login shell and a provisioning tool, which must not cause a restart.
  const stable = Object.entries(last?.env ?? {}).filter(([name]) => name === 'PATH' || name === 'LANG')
  const env = { ...last?.env, ...(!account && services.keptVariables(host.env)), ...Object.fromEntries(stable) }
  return { flags: last?.flags ?? {}, config, env }
}

async function define({ host }: Session, target: Target, launch: Launch, flags: Flags): Promise<ServiceDefinition> {
  const { account, dataDir, installed, scope } = target
  const asked = flags['manager'] ?? installed?.manager ?? (process.platform === 'darwin' ? 'launchd' : 'systemd')
  const manager = asked === 'launchd' || asked === 'cron' ? asked : 'systemd'
  if (manager !== 'systemd' && scope === 'system')
    throw new RoostError('USAGE', `under ${manager}, roost installs only a user's service`, { hint: 'use --user' })
  if (installed && installed.manager !== manager && !flags['dryRun'])
    throw new RoostError('CONFLICT', `${dataDir} already has a ${installed.manager} service`, {
      hint: 'run `roost service uninstall` first',
    })
  const uid = account?.uid ?? process.getuid?.()
  const owner = await stat(dataDir).catch(() => undefined)
  if (owner && owner.uid !== uid)
    throw new RoostError('CONFLICT', `${dataDir} belongs to another user`, {
      hint: `run the service as that user: \`sudo roost service install --run-as ${owner.uid}\``,
    })
  const isBuilt = host.entry.endsWith('.js')
  return {
    ...(installed?.manager === manager ? installed : services.newService({ manager, scope }, dataDir, host.env)),
    program: join(dirname(host.entry), isBuilt ? '../roost' : 'roost'),
    hasSeLinux: existsSync('/sys/fs/selinux/enforce'),
    account: scope === 'system' ? (account ?? (await services.lookUpAccount(String(uid)))).name : '',
    env: {
      // `/` selects the system directories, as no home does. systemd would otherwise set root's.
      HOME: account?.home ?? host.env['HOME'] ?? '/',
      ROOST_BUILT: host.env['ROOST_BUILT'],
      NODE_EXTRA_CA_CERTS: launch.env['NODE_EXTRA_CA_CERTS'],
    },
  }
}

async function start(session: Session, service: Service): Promise<void> {
  const failures = describeFailedPlugins((await startService(session, service)).status)
  if (failures.length > 0)
    throw new RoostError('PLUGIN_FAILED', failures.join('; '), {
      hint: 'the rest of the daemon is running; fix the cause, then run `roost service restart`',
    })
}

/** Returns whether the service runs a daemon of this version. */
async function isCurrent({ host }: Session, service: Service): Promise<boolean> {
  const { isRunning, version } = await inspect(service)
  return isRunning && version === host.version
}

async function inspect(
  service: Service,
): Promise<services.ServiceState & { isRunning: boolean; daemon: string; version?: string }> {
  const state = await managerOf(service).state(service)
  const running = await runningDaemon(service.dataDir).catch(() => undefined)
  if (!running) return { ...state, isRunning: false, daemon: state.pid ? 'not responding' : 'not running' }
  const isRunning = running.pid === state.pid
  const outside = isRunning ? '' : ', outside the service; hand it over with `roost service restart`'
  const daemon = `${running.name} in ${running.grid.name}, process ${running.pid}${outside}`
  return { ...state, isRunning, daemon, version: running.version }
}

/** Prints the state of a service, and returns whether it is running. */
async function report({ output, host, globals }: Session, service: Service, extra: object = {}): Promise<boolean> {
  const { name, manager, scope, dataDir } = service
  const { daemon, version, ...state } = await inspect(service)
  const files = managerOf(service).paths(service)
  const { flags = {}, config, env = {} } = services.readLaunch(dataDir) ?? {}
  const kept = [
    ...Object.entries({ ...flags, ...(config && { config }) }).map(([flag, text]) => `--${flag} ${text}`),
    ...Object.keys(env).map((variable) => `$${variable}`),
  ]
  output.document({ isInstalled: true, name, manager, scope, files, dataDir, ...state, ...extra })
  output.line(`service  ${name} (${manager}, ${scope}), in ${files[0]}`)
  output.line(`state    ${state.state}${state.restartsCount > 0 ? `; automatic restarts: ${state.restartsCount}` : ''}`)
  output.line(`starts   ${state.startsAt === 'never' ? 'only by hand' : `at ${state.startsAt}`}`)
  output.line(`daemon   ${daemon}`)
  if (kept.length > 0) output.line(`keeps    ${kept.join(' ')}`)
  output.line(`log      ${join(dataDir, LOG_NAME)}`)
  if (version !== undefined && version !== host.version) {
    const { message, hint } = versionMismatch(version, { version: host.version, command: commandPrefix(globals) })
    output.progress(`warning: ${message}; ${hint}`, 'warning')
  }
  if (manager === 'systemd' && state.startsAt === 'login')
    output.progress('warning: it stops when you log out, unless you run `sudo loginctl enable-linger $USER`', 'warning')
  if (services.isWsl(host.env))
    output.progress(`warning: ${services.WSL_WARNING.detail}; ${services.WSL_WARNING.hint}`, 'warning')
  return state.isRunning
}

function requirePermission(service: Service): void {
  if (!services.canManage(service))
    throw new RoostError('DENIED', 'only root can change a system service', { hint: 'run the command with sudo' })
}

async function requireManager(service: Service): Promise<void> {
  const problem = await managerOf(service).problem(service)
  if (problem !== undefined)
    throw new RoostError('SERVICE_FAILED', problem, {
      hint: '`roost service install --no-start` only writes the files; without systemd, add `--manager cron`; with another supervisor, run `roost up --service --watchdog 15s`',
    })
}

function isRoot(): boolean {
  return process.getuid?.() === 0
}
