import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { socketFetch } from '../../client/index.ts'
import { SOCKET_NAME } from '../../data/index.ts'
import type { Status } from '../../surface/index.ts'
import type { Session } from '../session.ts'

/** Fetches the status of the daemon that uses this data directory, or returns undefined if none is running. */
export async function ownDaemonStatus(dataDir: string, signal: AbortSignal): Promise<Status | undefined> {
  try {
    const response = await socketFetch(join(dataDir, SOCKET_NAME), { signal, unreachableHint: '' })('/status')
    return (await response.json()) as Status
  } catch (error) {
    if (error instanceof RoostError && error.code === 'DAEMON_UNREACHABLE') return undefined
    throw error
  }
}

/** Prevents a command from stopping a dev grid's daemon unless `ROOST_DEV_DIR` or `--data` selects it. */
export async function refuseUnnamedDev(session: Session): Promise<void> {
  const { dev } = await session.location()
  if (dev !== undefined && !session.host.env['ROOST_DEV_DIR'])
    throw new RoostError('DAEMON_UNREACHABLE', 'your own daemon is not running', {
      hint: 'to stop the dev grid, run `roost dev down`',
    })
}
