import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { asRoostError, EXIT, parseTicket, RoostError } from '../../../overlay/index.ts'
import { makeDataDir, startDaemon, type StartedDaemon } from '../../client/index.ts'
import type { SettingKey, Settings } from '../../config/index.ts'
import { QuietExit } from '../failure.ts'
import type { Flags } from '../action.ts'
import { isDataExplicit, type Session } from '../session.ts'
import { OFFER_FLAGS, readOfferFlags } from './offer-flags.ts'
import { reportStart } from './start-report.ts'
import { CLIENT_MARKER, hasGrid, requireNotGuest } from '../../data/index.ts'
import { inContextFor } from './enter-context.ts'

/** The value of `--join` that stands for `$ROOST_TICKET`. Any local user can read a daemon's arguments. */
const FROM_ENVIRONMENT = 'env'

/** `roost up`: runs the daemon in the foreground until interrupted, or in the background with `--detach`. */
export async function up(session: Session, _args: readonly string[], typed: Flags): Promise<void> {
  const flags = typed['join'] === FROM_ENVIRONMENT ? { ...typed, join: session.host.env['ROOST_TICKET'] ?? '' } : typed
  // The daemon's child processes must not inherit the ticket.
  delete process.env['ROOST_TICKET']
  const { join: ticket, grid: name } = flags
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
  if (flags['detach']) {
    await reportStart(session, await startDetached(session, settings, flags), { hasJoined: 'join' in flags })
    return
  }
  const offer = await readOfferFlags(flags)
  makeDataDir(settings.dataDir)
  const status = await reportErrorsToParent(() =>
    session.host.runDaemon({
      ...settings,
      ...(offer && { offer }),
      ...(typeof flags['join'] === 'string' && { ticket: flags['join'] }),
      ...(typeof flags['grid'] === 'string' && { gridName: flags['grid'] }),
      isClient: flags['client'] === true,
      logFormat: process.stderr.isTTY ? 'pretty' : 'json',
    }),
  )
  if (status !== EXIT.ok) throw new QuietExit(status)
}

/** Runs `roost up` with the same flags in a background process, and waits until it is ready. */
export async function startDetached(session: Session, settings: Settings, flags: Flags): Promise<StartedDaemon> {
  const { host, globals, signal } = session
  await readOfferFlags(flags)
  session.output.progress('starting the daemon')
  return startDaemon({
    entry: host.entry,
    args: [
      ...(typeof flags['join'] === 'string' ? ['--join', FROM_ENVIRONMENT] : []),
      ...given(flags, ['grid', ...SETTING_FLAGS, ...OFFER_FLAGS]).flatMap(([name, text]) => [`--${name}`, text]),
      ...(flags['client'] ? ['--client'] : []),
      ...(flags['mdns'] ? ['--mdns'] : []),
      // The daemon has a different working directory.
      ...(globals.config === undefined ? [] : ['--config', resolve(globals.config)]),
      ...(globals.verbose ? ['--verbose'] : []),
    ],
    env: { ...process.env, ...(typeof flags['join'] === 'string' && { ROOST_TICKET: flags['join'] }) },
    dataDir: settings.dataDir,
    signal,
  })
}

/** The flags that override settings. */
const SETTING_FLAGS = [
  'name',
  'listen',
  'port',
  'announce',
  'api-port',
  'log-level',
] as const satisfies readonly SettingKey[]

/**
 * Loads the settings for the user's own daemon. Refuses if a dev grid is selected, because `roost dev` starts those
 * daemons.
 */
export async function ownSettings(session: Session, flags: Flags): Promise<Settings> {
  if (session.host.env['ROOST_DEV_DIR'] && !isDataExplicit(session.globals, session.host.env))
    throw new RoostError('USAGE', 'ROOST_DEV_DIR is set, so this shell uses a dev grid', {
      hint: 'use `roost dev up` or `roost dev restart K`, or unset ROOST_DEV_DIR',
    })
  return session.settings({
    ...Object.fromEntries(given(flags, SETTING_FLAGS)),
    ...(flags['mdns'] === true && { mdns: 'true' }),
  })
}

/** Returns the name and value of each of these flags that was given. Commander stores them under camel-case names. */
function given<Name extends string>(flags: Flags, names: readonly Name[]): [Name, string][] {
  return names.flatMap((name): [Name, string][] => {
    const text = flags[name.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())]
    return typeof text === 'string' ? [[name, text]] : []
  })
}

/** Runs the daemon, and sends any error to the parent process over IPC, where `startDaemon` receives it. */
async function reportErrorsToParent(run: () => Promise<number>): Promise<number> {
  try {
    return await run()
  } catch (error) {
    if (process.send) await new Promise((resolve) => process.send!(asRoostError(error).toJSON(), resolve))
    throw error
  }
}
