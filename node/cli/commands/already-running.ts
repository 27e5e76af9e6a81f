import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseTicket, RoostError } from '../../../overlay/index.ts'
import { socketFetch } from '../../client/index.ts'
import { changedSettings, gridIn, type SettingTexts } from '../../config/index.ts'
import { CLIENT_MARKER, SOCKET_NAME } from '../../data/index.ts'
import { readLaunch, rememberedFlags } from '../../service/index.ts'
import type { Status } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import { createSession, type Session } from '../session.ts'
import { applyNetworkFlag } from './isolation.ts'
import { readOfferFlags } from './offer-flags.ts'

/** Returns whether the machine is already in the grid of `--join`. Throws if it joined in the other mode. */
export function isAlreadyJoined(dataDir: string, flags: Flags): boolean {
  if (typeof flags['join'] !== 'string') return false
  const { name, fingerprint } = parseTicket(flags['join'])
  if (gridIn(dataDir)?.fingerprint !== fingerprint) return false
  const isClient = existsSync(join(dataDir, CLIENT_MARKER))
  if (isClient === (flags['client'] === true)) return true
  throw new RoostError(
    'ALREADY_JOINED',
    `this machine is already a ${isClient ? 'client' : 'node'} of the grid ${name}`,
    {
      hint: `${isClient ? 'add' : 'leave out'} --client to keep that mode, or run \`roost leave\` first`,
    },
  )
}

/** Checks that a running daemon is the one that `up` or `join` asks for, and applies the offer's flags to it. */
export async function reuseDaemon(session: Session, status: Status, flags: Flags, texts: SettingTexts): Promise<void> {
  const { grid, dataDir } = status
  if (flags['join']) requireNotRemoved(status)
  if (flags['join'] ? !isAlreadyJoined(dataDir, flags) : (flags['grid'] ?? grid.name) !== grid.name)
    throw new RoostError('ALREADY_JOINED', `this machine is already in the grid ${grid.name}`, {
      data: { grid: grid.name, fingerprint: grid.fingerprint },
      hint: 'see `roost status`; to join another grid, run `roost leave` first or add `--context NEW-NAME`',
    })
  const differing = [...(await differingFlags(session, status, texts)), ...forgottenFlags(dataDir, flags)]
  if (differing.length > 0)
    throw new RoostError(
      'DAEMON_RUNNING',
      `the daemon is already running with a different ${differing.join(' and ')}`,
      {
        data: { path: dataDir, pid: status.pid },
        hint: 'run `roost down`, then repeat this command',
      },
    )
  const fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal: session.signal, unreachableHint: 'try again' })
  const offer = await readOfferFlags(flags, () => get({ fetch }, '/node/offer'))
  if (offer) await send({ fetch }, 'PUT', '/node/offer', offer)
  if (flags['availability']) await send({ fetch }, 'PUT', '/node/availability', { setting: flags['availability'] })
  await applyNetworkFlag({ host: session.host, fetch }, flags)
}

export function requireNotRemoved({ grid }: Status): void {
  if (grid.isRevoked) throw new RoostError('CREDENTIAL_REVOKED', `this machine was removed from the grid ${grid.name}`)
}

function forgottenFlags(dataDir: string, { forget }: Flags): string[] {
  if (typeof forget !== 'string') return []
  const kept = rememberedFlags(dataDir, {}, forget)
  return Object.keys(rememberedFlags(dataDir, {})).flatMap((name) => (name in kept ? [] : `--${name}`))
}

async function differingFlags({ host, globals }: Session, status: Status, texts: SettingTexts): Promise<string[]> {
  if (Object.keys(texts).length === 0 && globals.config === undefined) return []
  // Without a record of the daemon's flags, only its name is known.
  const launch = readLaunch(status.dataDir)
  if (!launch) return (texts.name ?? status.name) === status.name ? [] : ['--name']
  const { flags, config, env } = launch
  if (globals.config !== undefined && resolve(globals.config) !== config) return ['--config']
  const { settings } = createSession(
    { ...host, env: { HOME: host.env['HOME'], ...env } },
    { json: true, verbose: false, data: status.dataDir, ...(config && { config }) },
  )
  return changedSettings(await settings(flags), await settings({ ...flags, ...texts })).map((key) => `--${key}`)
}
