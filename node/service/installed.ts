import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { mkdir, rm } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, parse, resolve } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import type { Environment } from '../config/index.ts'
import { writeFileAtomic } from '../data/index.ts'
import { cron } from './cron.ts'
import { launchd } from './launchd.ts'
import { MARKER, markerOf, type Service, type ServiceDefinition, type ServiceManager } from './service.ts'
import { systemd } from './systemd.ts'

/** The manager's files are the only record of what is installed, so nothing is left behind if they are deleted. */

type Kind = Pick<Service, 'manager' | 'scope'>

const KINDS: readonly Kind[] = [
  { manager: 'systemd', scope: 'system' },
  { manager: 'systemd', scope: 'user' },
  { manager: 'launchd', scope: 'user' },
  { manager: 'cron', scope: 'user' },
]

const MAIN_FILE = /^roost\d*\.(service|plist|sh)$/

export function managerOf({ manager }: Kind): ServiceManager {
  return { systemd, launchd, cron }[manager]
}

export function canManage({ scope }: Kind): boolean {
  return scope === 'user' || process.getuid?.() === 0
}

/** Returns the service that is installed for a data directory, if any. */
export function findService(path: string, env: Environment): Service | undefined {
  const dataDir = resolve(path)
  for (const kind of KINDS) {
    const directory = directoryOf(kind, env)
    const file = orNothing(() => readdirSync(directory))?.find(
      (name) => MAIN_FILE.test(name) && read(join(directory, name)).includes(markerOf({ dataDir })),
    )
    if (file) return { ...kind, name: parse(file).name, directory, dataDir }
  }
  return undefined
}

/** Returns the main file of every service of this user and of the system. */
export function readServiceFiles(env: Environment): { readonly path: string; readonly text: string }[] {
  return KINDS.flatMap((kind) => {
    const directory = directoryOf(kind, env)
    const names = orNothing(() => readdirSync(directory)) ?? []
    const paths = names.filter((name) => MAIN_FILE.test(name)).map((name) => join(directory, name))
    return paths.map((path) => ({ path, text: read(path) }))
  })
}

/** Names a new service `roost`, or `roost2` and so on if other data directories have one. */
export function newService(kind: Kind, dataDir: string, env: Environment): Service {
  for (let number = 1; ; number++) {
    const name = `roost${number > 1 ? number : ''}`
    const service = { ...kind, name, directory: directoryOf(kind, env), dataDir: resolve(dataDir) }
    if (!read(managerOf(kind).paths(service)[0] ?? '').includes(MARKER)) return service
  }
}

/** Writes and enables a service. Returns whether its files changed. Never overwrites a file that is not roost's. */
export async function writeService(service: ServiceDefinition): Promise<boolean> {
  const manager = managerOf(service)
  const texts = manager.render(service)
  const files = manager.paths(service).map((path, index) => ({ path, text: texts[index] ?? '' }))
  const foreign = files.find(({ path }) => existsSync(path) && !read(path).includes(MARKER))
  if (foreign)
    throw new RoostError('CONFLICT', `${foreign.path} exists, and was not written by roost`, {
      hint: 'stop and disable that service and move the file away, or unmask it; then try again',
    })
  const changed = files.filter(({ path, text }) => read(path) !== text)
  await changingFiles(service.directory, async () => {
    await mkdir(service.directory, { recursive: true })
    for (const { path, text } of changed) await writeFileAtomic(path, text, { mode: 0o644 })
    await manager.enable(service)
  })
  await manager.refresh(service)
  return changed.length > 0
}

export async function removeService(service: Service): Promise<void> {
  const manager = managerOf(service)
  await changingFiles(service.directory, async () => {
    await manager.disable(service)
    for (const path of manager.paths(service).toReversed()) await rm(path, { force: true })
  })
  await manager.refresh(service)
}

async function changingFiles(directory: string, change: () => Promise<void>): Promise<void> {
  try {
    await change()
  } catch (cause) {
    if (cause instanceof RoostError && cause.code === 'SERVICE_FAILED') throw cause
    throw new RoostError('SERVICE_FAILED', `cannot change the service's files: ${(cause as Error).message}`, {
      cause,
      hint: `check the permissions and free space of ${directory}`,
    })
  }
}

function directoryOf({ manager, scope }: Kind, env: Environment): string {
  if (scope === 'system') return '/etc/systemd/system'
  const home = env['HOME'] || (orNothing(homedir) ?? '/')
  if (manager === 'launchd') return join(home, 'Library/LaunchAgents')
  const config = env['XDG_CONFIG_HOME']?.startsWith('/') ? env['XDG_CONFIG_HOME'] : join(home, '.config')
  return join(config, manager === 'cron' ? 'roost-cron' : 'systemd/user')
}

function read(path: string): string {
  return orNothing(() => readFileSync(path, 'utf8')) ?? ''
}

function orNothing<Value>(get: () => Value): Value | undefined {
  try {
    return get()
  } catch {
    return undefined
  }
}
