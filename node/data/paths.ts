import { existsSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'

/** The inputs that determine the default paths. */
export interface PathEnvironment {
  readonly env: Readonly<Record<string, string | undefined>>
  /** The numeric user id, or undefined on systems without one. */
  readonly uid?: number | undefined
}

/** The data directory of a system-wide daemon. */
const SYSTEM_DATA_DIRECTORY = '/var/lib/roost'
/** The system configuration directory. A user's configuration takes precedence. */
export const SYSTEM_CONFIG_DIRECTORY = '/etc/roost'

/** Returns the file whose presence tells a Unix user's daemons to block suspend while jobs run. */
export function stayAwakeFile(uid: number): string {
  return join(SYSTEM_CONFIG_DIRECTORY, 'stay-awake', String(uid))
}

/**
 * Returns the data directory. In order of precedence: the argument, `ROOST_DATA`, `$XDG_DATA_HOME/roost`,
 * `~/.local/share/roost`, and `/var/lib/roost` for a service without a home directory. Relative XDG paths are ignored,
 * as the XDG Base Directory Specification requires. In a shared home, a machine may have a directory of its own instead.
 */
export function dataDirectoryPath(explicit?: string, from: PathEnvironment = ofProcess()): string {
  const chosen = explicit || from.env['ROOST_DATA']
  if (chosen) return chosen
  const { usual, hosts } = homeDataRoots(from.env, from.uid)
  const own = join(hosts, shortHostName())
  return existsSync(own) ? own : usual
}

/** Returns the usual data directory, and the directory that holds those of further machines with the same home. */
export function homeDataRoots(
  env: PathEnvironment['env'],
  uid: number | undefined = process.getuid?.(),
): { readonly usual: string; readonly hosts: string } {
  const usual = inHome({ env, uid }, 'XDG_DATA_HOME', '.local/share') || SYSTEM_DATA_DIRECTORY
  return { usual, hosts: `${usual}-hosts` }
}

/** Returns the host name without its domain, which can change with the network. */
export function shortHostName(): string {
  return hostname().split('.')[0] || 'localhost'
}

/**
 * Returns the directory for the user's configuration and key. In order of precedence: the argument, `ROOST_CONFIG_DIR`,
 * `$XDG_CONFIG_HOME/roost`, `~/.config/roost`, and `/etc/roost` for a service without a home directory.
 */
export function configDirectoryPath(explicit?: string, from: PathEnvironment = ofProcess()): string {
  return (
    explicit || from.env['ROOST_CONFIG_DIR'] || inHome(from, 'XDG_CONFIG_HOME', '.config') || SYSTEM_CONFIG_DIRECTORY
  )
}

/** Returns the usual directories for this user's keys, tickets and data, in all grids. They need not exist. */
export function standardDirectories(): string[] {
  const { usual, hosts } = homeDataRoots(process.env)
  return [SYSTEM_CONFIG_DIRECTORY, configDirectoryPath(), usual, `${usual}-contexts`, hosts]
}

/** Returns the default context's data directory, and the directory that holds those of the other contexts. */
export function contextDataRoots(env: PathEnvironment['env']): readonly [string, string] {
  const first = dataDirectoryPath(undefined, { env: { ...env, ROOST_DATA: undefined }, uid: process.getuid?.() })
  return [first, `${first}-contexts`]
}

/** Returns whether a data directory holds the credentials for a grid. */
export function hasGrid(dataDir: string): boolean {
  return existsSync(join(dataDir, 'vo', 'node.crt'))
}

function inHome({ env, uid }: PathEnvironment, variable: string, fallback: string): string | undefined {
  const base = env[variable]
  if (base?.startsWith('/')) return join(base, 'roost')
  // systemd and containers set root's HOME to `/`, which is not a real home directory.
  const home = env['HOME']
  if (!home?.startsWith('/') || (home === '/' && uid === 0)) return undefined
  return join(home, fallback, 'roost')
}

function ofProcess(): PathEnvironment {
  return { env: process.env, uid: process.getuid?.() }
}
