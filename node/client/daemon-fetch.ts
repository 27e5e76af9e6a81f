import { join } from 'node:path'
import type { Fetch } from '../../overlay/contract/index.ts'
import { chosenDaemonIn, findSharedSocket, SOCKET_NAME } from '../data/index.ts'
import type { GuestOptions } from './guest-fetch.ts'
import { socketFetch, type SocketFetchOptions } from './socket-fetch.ts'
import { versionGuard, type VersionCheck, type VersionGuard } from './version-check.ts'

/** Loads the client for shared daemons, which most users do not need. */
export const loadGuestClient = (): Promise<typeof import('./guest-fetch.ts')> => import('./guest-fetch.ts')

/** Loads the client for jobs that submit jobs. */
export const loadParentJob = (): Promise<typeof import('./parent-job.ts')> => import('./parent-job.ts')

/** Returns a `fetch` for a data directory's own daemon, or for the shared daemon that stands in for it. */
export async function fetchFor(dataDir: string, options: GuestOptions & SocketFetchOptions): Promise<Fetch> {
  const shared = chosenDaemonIn(dataDir)
  return shared
    ? (await loadGuestClient()).guestFetch(shared, options)
    : socketFetch(join(dataDir, SOCKET_NAME), options)
}

/** Returns the guard for the daemon that `fetchFor` has returned. */
export function versionGuardFor(
  dataDir: string,
  daemon: Fetch,
  { env, ...check }: Pick<GuestOptions, 'env'> & Omit<VersionCheck, 'sharedBy'>,
): VersionGuard {
  const shared = chosenDaemonIn(dataDir)
  return shared
    ? versionGuard(daemon, () => findSharedSocket(shared, env)?.path, { ...check, sharedBy: shared.account })
    : versionGuard(daemon, () => join(dataDir, SOCKET_NAME), check)
}
