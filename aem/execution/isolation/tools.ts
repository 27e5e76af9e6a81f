import { existsSync, lstatSync, readlinkSync, realpathSync } from 'node:fs'
import { findProgram, signalPrefix } from '../system/index.ts'
import { NETWORK_PATHS, SYSTEM_PATHS, isBelow, type IsolatedView, type UnitUser } from './isolator.ts'

const RESOLVER_PATH = '/etc/resolv.conf'

/** The absolute paths of the isolation tools, so that a job's PATH cannot substitute them. */
export interface Tools {
  readonly bwrap: string | undefined
  /** Set for bubblewrap before 0.5, as on RHEL 8 and early RHEL 9. */
  readonly lacksPermsOption?: boolean
  readonly unshare: string | undefined
  readonly setpriv: string | undefined
  readonly perl: string | undefined
  readonly env: string
}

export function findTools(path: string): Tools | undefined {
  const find = (name: string): string | undefined => findProgram(name, path)
  const env = find('env')
  return env === undefined
    ? undefined
    : {
        bwrap: find('bwrap'),
        unshare: find('unshare'),
        setpriv: find('setpriv'),
        perl: find('perl'),
        env,
      }
}

/** Returns the system directories and links that a unit sees. */
export function systemEntries({ hasNetwork, hostMounts = [] }: Pick<IsolatedView, 'hasNetwork' | 'hostMounts'>): {
  directories: string[]
  links: { readonly path: string; readonly target: string }[]
} {
  const directories: string[] = []
  const links: { path: string; target: string }[] = []
  for (const path of [...SYSTEM_PATHS, ...(hasNetwork ? NETWORK_PATHS : [])]) {
    // A mount that is hidden by a later one could not be made read-only.
    if (hostMounts.some((mount) => isBelow(path, mount.path))) continue
    const stat = lstatSync(path, { throwIfNoEntry: false })
    if (stat?.isDirectory()) directories.push(path)
    else if (stat?.isSymbolicLink()) links.push({ path, target: readlinkSync(path) })
  }
  // On WSL, for example, the link leads to /mnt.
  const resolver = hasNetwork && existsSync(RESOLVER_PATH) ? realpathSync(RESOLVER_PATH) : RESOLVER_PATH
  if (!directories.some((path) => isBelow(resolver, path))) directories.push(resolver)
  return { directories, links }
}

/** Returns a command prefix that permanently drops the daemon's user and privileges. */
export function asUser(setpriv: string, { uid, gid, groups }: UnitUser): string[] {
  const membership = groups?.length ? `--groups=${groups.join(',')}` : '--clear-groups'
  return [setpriv, `--reuid=${uid}`, `--regid=${gid}`, membership, '--no-new-privs', '--inh-caps=-all']
}

/**
 * Returns a prefix that changes directory and restores the signals that the wrapper ignores. It runs as the unit's
 * user, who may be the only one allowed into the sandbox.
 */
export function asCommand(env: string, cwd: string): string[] {
  return signalPrefix(env, 'restore-all', cwd)
}
