import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Output } from '../../overlay/contract/index.ts'
import type { Environment, Settings } from '../config/index.ts'
import { GUEST_FILE, SOCKET_NAME } from '../data/index.ts'

/** The directories of a local daemon and of the user identity for its grid. */
export interface DaemonLocation {
  readonly dataDir: string
  readonly userDir: string
  /** The dev grid's directory. Absent for the user's own daemon. */
  readonly dev?: string
}

export interface LocateOptions {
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
export async function locateDaemon(
  settings: Settings,
  { env, isExplicit, output }: LocateOptions,
): Promise<DaemonLocation> {
  const own: DaemonLocation = { dataDir: settings.dataDir, userDir: settings.userDir }
  if (isExplicit) return own
  const { devDir, firstRunning } = await import('../dev/index.ts')
  const dir = devDir(env)
  const chosen = Boolean(env['ROOST_DEV_DIR'])
  if (!chosen && ([SOCKET_NAME, GUEST_FILE].some((name) => existsSync(join(own.dataDir, name))) || !existsSync(dir)))
    return own
  const daemon = await firstRunning(dir)
  if (!daemon) return chosen ? { ...own, dataDir: join(dir, '1'), userDir: join(dir, 'user'), dev: dir } : own
  if (!chosen)
    output.progress(
      `your own daemon is not running; using daemon ${daemon.number} of the dev grid in ${dir}`,
      'warning',
    )
  return { dataDir: daemon.dataDir, userDir: join(dir, 'user'), dev: dir }
}
