import type { Fetch } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { isStampedWith } from '../data/index.ts'

/** What releases 0.1 to 0.3 call themselves. */
const FIRST_VERSION = '0.1.0'

/** The program that needs a daemon of its own version. */
export interface VersionCheck {
  readonly version: string
  /** How a suggested command must start to reach the daemon. Default: `roost`. */
  readonly command?: string | undefined
  /** The account of a shared daemon, which a guest cannot restart. */
  readonly sharedBy?: string | undefined
  /** Set for a user's program, which must go on working when the daemon is upgraded. */
  readonly acceptsNewer?: boolean
}

/** Makes a `fetch` send nothing until the daemon is known to have the right version. */
export type VersionGuard = (fetch: Fetch) => Fetch

/**
 * Returns a guard that throws `DAEMON_VERSION_MISMATCH`. It decides before it sends, because a daemon of another version
 * would carry out what it understands of a request. It asks `daemon` only if the socket's stamp leaves a doubt. The
 * first response ends the checks, so that a mount or a waiting command outlives an upgrade of the daemon.
 */
export function versionGuard(daemon: Fetch, findSocket: () => string | undefined, check: VersionCheck): VersionGuard {
  let hasResponded = false
  return (fetch) => async (input, init) => {
    if (hasResponded) return fetch(input, init)
    const socketPath = findSocket()
    if (socketPath === undefined || !isStampedWith(socketPath, check.version)) {
      const status = await daemon('/status', { signal: init?.signal ?? null })
      requireSameVersion((await status.json()) as { version: string }, check)
    }
    const response = await fetch(input, init)
    hasResponded = true
    return response
  }
}

/** Throws `DAEMON_VERSION_MISMATCH` unless a daemon's status or greeting has the program's version. */
export function requireSameVersion(daemon: { readonly version?: string | undefined }, check: VersionCheck): void {
  if (check.acceptsNewer && isNewer(daemon.version, check.version)) return
  if (daemon.version !== check.version) throw versionMismatch(daemon.version, check)
}

/** Builds the error for a daemon of another version. The greeting of a shared daemon before 0.5 names none. */
export function versionMismatch(
  daemonVersion: string | undefined,
  { version, command = 'roost', sharedBy }: VersionCheck,
): RoostError {
  const running = daemonVersion === FIRST_VERSION ? '0.1 to 0.3' : (daemonVersion ?? '0.4 or earlier')
  const restart = sharedBy
    ? `ask ${sharedBy} to restart it with roost ${version}`
    : `restart it: \`${command} down && ${command} up --detach\`, or \`${command} service restart\``
  return new RoostError(
    'DAEMON_VERSION_MISMATCH',
    `the daemon${sharedBy ? ` of ${sharedBy}` : ''} runs roost ${running}, but this is roost ${version}`,
    {
      // A restart would be a downgrade, which cannot open the newer daemon's data.
      hint: isNewer(daemonVersion, version) ? `use roost ${daemonVersion} here too` : restart,
      data: { version, ...(daemonVersion !== undefined && { daemonVersion }) },
    },
  )
}

function isNewer(daemonVersion: string | undefined, version: string): boolean {
  return daemonVersion !== undefined && daemonVersion.localeCompare(version, 'en', { numeric: true }) > 0
}
