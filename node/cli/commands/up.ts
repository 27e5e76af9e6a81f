import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { asRoostError, EXIT, parseTicket, RoostError, type AvailabilitySetting } from '../../../overlay/index.ts'
import { ProgressLine, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import {
  describeProcess,
  makeDataDir,
  requireSameVersion,
  startDaemon,
  type StartedDaemon,
} from '../../client/index.ts'
import type { Status } from '../../api/index.ts'
import type { Settings, SettingTexts } from '../../config/index.ts'
import type { DaemonOptions } from '../../daemon/index.ts'
import { QuietExit } from '../failure.ts'
import type { Flags } from '../action.ts'
import { commandPrefix, createSession, isDataExplicit, type Session } from '../session.ts'
import { OFFER_FLAGS, readOfferFlags } from './offer-flags.ts'
import { reportStart } from './start-report.ts'
import { CLIENT_MARKER, hasGrid, requireNotGuest } from '../../data/index.ts'
import { inContextFor } from './enter-context.ts'
import {
  applyLaunch,
  findService,
  keptVariables,
  readLaunch,
  rememberedFlags,
  saveLaunch,
  type RememberedFlags,
} from '../../service/index.ts'
import { isAlreadyJoined, requireNotRemoved, reuseDaemon } from './already-running.ts'
import { bootText, describeBoot } from './boot.ts'
import { ownSettings, given, SETTING_FLAGS, settingTexts } from './own-settings.ts'
import { installForBoot } from './service.ts'
import { runningDaemon, waitForDaemon } from './own-daemon.ts'
import { clearPendingJoin, markPendingJoin, requireNoPendingJoin } from './pending-join.ts'
import { startableService, startService } from './service-start.ts'
import { claimDataDirectory, requireOwnDataDirectory } from './shared-home.ts'

/** The value of `--join` that stands for `$ROOST_TICKET`. Any local user can read a daemon's arguments. */
const FROM_ENVIRONMENT = 'env'
/** A shorter limit could fire between two heartbeats. */
const WATCHDOG_MS_MIN = 3_000

/** `roost up`: runs the daemon in the foreground until interrupted, or in the background with `--detach`. */
export async function up(session: Session, _args: readonly string[], typed: Flags): Promise<void> {
  const flags = typed['join'] === FROM_ENVIRONMENT ? { ...typed, join: session.host.env['ROOST_TICKET'] ?? '' } : typed
  // The daemon's child processes must not inherit the ticket.
  delete process.env['ROOST_TICKET']
  if (flags['service']) return runAsService(session, flags)
  const { join: ticket, grid: name } = flags
  await claimDataDirectory(session, { mayAdd: ticket !== undefined || name !== undefined })
  if (ticket !== undefined) await markPendingJoin(session)
  const grid = typeof ticket === 'string' ? parseTicket(ticket) : typeof name === 'string' ? { name } : undefined
  // Unlike `join`, this command adds a context only for `--context`, not for `ROOST_CONTEXT`.
  if (!grid || session.globals.context === undefined) return start(session, flags)
  await inContextFor(session, { grid, flags }, (chosen) => start(chosen, flags))
}

async function start(session: Session, flags: Flags): Promise<void> {
  const settings = await ownSettings(session, flags)
  requireNotGuest(settings.dataDir)
  if (
    flags['client'] &&
    !flags['join'] &&
    !(hasGrid(settings.dataDir) && existsSync(resolve(settings.dataDir, CLIENT_MARKER)))
  )
    throw new RoostError('USAGE', 'a machine becomes a client when it joins a grid', {
      hint: 'run `roost join --client TICKET`; if it is already a node of that grid, run `roost leave` first',
    })
  const { dataDir } = settings
  if (!flags['join'] && !flags['grid']) requireNoPendingJoin(dataDir)
  // A process that `startDetached` has started must become the daemon or fail.
  if (flags['detach'] || (isAlreadyJoined(dataDir, flags) && !process.send && (await runningDaemon(dataDir))))
    return ensureRunning(session, settings, flags)
  const remembered = flagsToRepeat(session, dataDir, flags)
  // Without a terminal, stderr is the daemon's JSON log.
  if (process.stderr.isTTY) {
    reportRemembered(session, remembered)
    session.output.progress(bootText(await describeBoot(dataDir, session.host.env)))
  }
  const { config, ...texts } = { ...remembered, ...settingTexts(flags) }
  const { host, globals } = session
  const chosen = config === undefined ? session : createSession(host, { ...globals, config, data: dataDir })
  const onJoined = async (): Promise<void> => {
    clearPendingJoin(dataDir)
    // A plain `roost up`, as for debugging, does not reconfigure a service.
    const kept = !hasSettings(session, flags) && findService(dataDir, host.env) ? readLaunch(dataDir) : undefined
    await saveLaunch(dataDir, {
      flags: kept?.flags ?? texts,
      config: globals.config === undefined ? (kept?.config ?? config) : resolve(globals.config),
      env: { ...keptVariables(host.env), ...kept?.env },
    })
  }
  const merged = Object.keys(remembered).length === 0 ? settings : await chosen.settings(texts)
  await run(chosen, merged, flags, texts, { onJoined })
}

/** Returns the flags of the last start that this command neither replaces nor forgets. */
function flagsToRepeat({ host, globals }: Session, dataDir: string, flags: Flags): RememberedFlags {
  const typed: Flags = { ...settingTexts(flags), config: globals.config }
  const all = Object.entries(rememberedFlags(dataDir, host.env, flags['forget']?.toString()))
  const remembered: RememberedFlags = Object.fromEntries(all.filter(([name]) => typed[name] === undefined))
  if (remembered.config === undefined || existsSync(remembered.config)) return remembered
  throw new RoostError('FILE_UNREADABLE', `the last start used --config ${remembered.config}, which no longer exists`, {
    hint: 'name another file with --config, or run `roost up --detach --forget config`',
  })
}

function reportRemembered({ output }: Session, remembered: RememberedFlags): void {
  const words = Object.entries(remembered).map(([name, text]) => (name === 'mdns' ? '--mdns' : `--${name} ${text}`))
  if (words.length > 0) output.progress(`keeping ${words.join(' ')} from the last start; --forget drops a flag`)
}

/** `roost up --service`: repeats the last manual start. */
async function runAsService({ host, globals, settings }: Session, flags: Flags): Promise<void> {
  const dataDir = resolve(globals.data ?? (await settings()).dataDir)
  if (!hasGrid(dataDir)) throw new RoostError('NOT_JOINED', `the node in ${dataDir} is not in a grid`)
  await requireOwnDataDirectory(dataDir, host.env)
  const launch = readLaunch(dataDir)
  if (launch) applyLaunch(launch, process.env)
  const session = createSession(host, { ...(launch?.config && { config: launch.config }), ...globals, data: dataDir })
  const texts = { ...launch?.flags, ...settingTexts(flags) }
  await run(session, await session.settings(texts), flags, texts, { isService: true })
}

async function run(
  session: Session,
  settings: Settings,
  flags: Flags,
  texts: SettingTexts,
  extra: Pick<DaemonOptions, 'isService' | 'onJoined'>,
): Promise<void> {
  const watchdogMs =
    typeof flags['watchdog'] === 'string' ? unitDurationFlagMs('--watchdog', flags['watchdog']) : undefined
  if (watchdogMs !== undefined && watchdogMs < WATCHDOG_MS_MIN)
    throw new RoostError('USAGE', `--watchdog: expected at least ${WATCHDOG_MS_MIN / 1_000}s`)
  const offer = await readOfferFlags(flags)
  makeDataDir(settings.dataDir)
  const status = await reportErrorsToParent(() =>
    session.host.runDaemon({
      ...settings,
      ...extra,
      watchdogMs,
      configuration: { initial: settings, read: (managed) => session.settings(texts, managed) },
      ...(offer && { offer }),
      chosenAvailability: flags['availability'] as AvailabilitySetting | undefined,
      chosenNetwork: flags['network'] as DaemonOptions['chosenNetwork'],
      ...(typeof flags['join'] === 'string' && { ticket: flags['join'] }),
      ...(typeof flags['grid'] === 'string' && { gridName: flags['grid'] }),
      isClient: flags['client'] === true,
      logFormat: process.stderr.isTTY ? 'pretty' : 'json',
    }),
  )
  if (status !== EXIT.ok) throw new QuietExit(status)
}

/** Starts the daemon in the background unless it is already running as requested, and reports its state. */
export async function ensureRunning(session: Session, settings: Settings, flags: Flags): Promise<void> {
  const wasJoined = isAlreadyJoined(settings.dataDir, flags)
  const hadGrid = hasGrid(settings.dataDir)
  const daemon = await findOrStart(session, settings, flags)
  if (daemon.wasRunning) await reuseDaemon(session, daemon.status, flags, settingTexts(flags))
  if (wasJoined) {
    requireNotRemoved(daemon.status)
    session.output.progress(`this machine is already in the grid ${daemon.status.grid.name}`)
  }
  const failure = flags['boot'] ? await enableBoot(session, settings.dataDir) : undefined
  // The service starts a new process.
  const status = (flags['boot'] && (await runningDaemon(settings.dataDir))) || daemon.status
  await reportStart(
    session,
    { ...daemon, pid: status.pid, status },
    { hasJoined: 'join' in flags && !wasJoined, hadGrid, hasBootError: failure !== undefined },
  )
  if (failure) throw failure
}

/** Makes a running daemon start at boot. Returns an error if it will not, and then leaves it running if possible. */
export async function enableBoot(session: Session, dataDir: string): Promise<RoostError | undefined> {
  const { env } = session.host
  const notAtBoot = (reason: string, hint: string, cause?: unknown): RoostError =>
    new RoostError('SERVICE_FAILED', `the daemon is running, but will not start at boot: ${reason}`, { hint, cause })
  try {
    if ((await describeBoot(dataDir, env)).startsAt !== 'boot') await installForBoot(session)
  } catch (cause) {
    if (!(await runningDaemon(dataDir))) throw cause
    const { message, hint } = asRoostError(cause)
    return notAtBoot(message, hint, cause)
  }
  const { detail, hint } = await describeBoot(dataDir, env)
  return hint === undefined ? undefined : notAtBoot(detail, hint)
}

/** Returns the running daemon, or starts one: through its service, if it has one. Throws `DAEMON_VERSION_MISMATCH`. */
export async function findOrStart(session: Session, settings: Settings, flags: Flags): Promise<StartedDaemon> {
  const { dataDir } = settings
  const offer = await readOfferFlags(flags)
  const reuse = (status: Status): StartedDaemon => {
    requireSameVersion(status, { version: session.host.version, command: commandPrefix(session.globals) })
    return { pid: status.pid, status, wasRunning: true }
  }
  const running = await runningDaemon(dataDir)
  if (running) return reuse(running)
  if (!isDataExplicit(session.globals, session.host.env)) await requireOwnDataDirectory(dataDir, session.host.env)
  const service = await startableService(session, dataDir)
  const isPlain =
    hasGrid(dataDir) &&
    !offer &&
    !flags['availability'] &&
    !flags['network'] &&
    !flags['join'] &&
    !flags['grid'] &&
    !hasSettings(session, flags)
  if (service && isPlain) return startService(session, service)
  // This daemon joins and records the flags, even if the service then takes over.
  const started = await startDetached(session, settings, flags).catch(
    async (thrown: unknown): Promise<StartedDaemon> => {
      const { code, data } = asRoostError(thrown)
      if (code !== 'DAEMON_RUNNING') throw thrown
      // Another daemon is starting or stopping.
      const pid = data?.['pid']
      const isAlive = (): boolean => typeof pid !== 'number' || describeProcess(pid) !== undefined
      const status = await waitForDaemon(dataDir, isAlive, session.signal)
      return status ? reuse(status) : startDetached(session, settings, flags)
    },
  )
  return service && !started.wasRunning ? startService(session, service) : started
}

/** Runs `roost up` with the same flags in a background process, and waits until it is ready. */
async function startDetached(session: Session, settings: Settings, flags: Flags): Promise<StartedDaemon> {
  const { host, globals, signal } = session
  reportRemembered(session, flagsToRepeat(session, settings.dataDir, flags))
  // A terminal shows this only while it lasts.
  using line = process.stderr.isTTY ? new ProgressLine(session.output) : undefined
  using _timer = setInterval(() => line?.update(() => 'starting the daemon'), 100)
  return await startDaemon({
    entry: host.entry,
    args: [
      ...(typeof flags['join'] === 'string' ? ['--join', FROM_ENVIRONMENT] : []),
      ...given(flags, ['grid', 'forget', 'availability', 'network', ...SETTING_FLAGS, ...OFFER_FLAGS]).flatMap(
        ([name, text]) => [`--${name}`, text],
      ),
      ...(flags['client'] ? ['--client'] : []),
      ...(flags['mdns'] ? ['--mdns'] : []),
      // The daemon has a different working directory.
      ...(globals.config === undefined ? [] : ['--config', resolve(globals.config)]),
      ...(globals.verbose ? ['--verbose'] : []),
    ],
    env: {
      ...process.env,
      ...keptVariables(process.env),
      NOTIFY_SOCKET: undefined,
      ...(typeof flags['join'] === 'string' && { ROOST_TICKET: flags['join'] }),
    },
    dataDir: settings.dataDir,
    signal,
  })
}

function hasSettings({ globals }: Session, flags: Flags): boolean {
  return globals.config !== undefined || 'forget' in flags || Object.keys(settingTexts(flags)).length > 0
}

/** Runs the daemon, and sends any error to the parent process over IPC, where `startDaemon` receives it. */
async function reportErrorsToParent(runDaemon: () => Promise<number>): Promise<number> {
  try {
    return await runDaemon()
  } catch (error) {
    if (process.send) await new Promise((resolve) => process.send!(asRoostError(error).toJSON(), resolve))
    throw error
  }
}
