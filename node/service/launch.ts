import { existsSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { RoostError } from '../../overlay/index.ts'
import { SETTING_KEYS, type Environment, type SettingTexts } from '../config/index.ts'
import { hasGrid, writeFileAtomic } from '../data/index.ts'

/**
 * How the daemon was last started by hand. Later starts repeat it, so that a node keeps the name and addresses with
 * which it joined. The record is in the private data directory, because a proxy's URL can contain a password.
 */
export interface Launch {
  readonly flags: SettingTexts
  /** The absolute path given with `--config`. */
  readonly config?: string | undefined
  readonly env: Environment
}

const FILE = 'launch.json'
const VERSION = 1

/** The variables, other than settings, that decide what the daemon finds and offers. */
const KEPT =
  /^(PATH|LANG|TZ|XDG_(CONFIG|DATA|STATE)_HOME|ROOST_(CONFIG|SHARED|SIGNS)_DIR|(https?|no)_proxy|\w+_VISIBLE_DEVICES|NODE_EXTRA_CA_CERTS|MODULE(PATH|SHOME)|LMOD_CMD|SLURM_CONF|SGE_(ROOT|CELL)|CONDOR_CONFIG)$/i

/** The variables that name one file or directory. They are made absolute, because a service starts elsewhere. */
const PATHS = /^(ROOST_(CONFIG|SHARED|SIGNS)_DIR|NODE_EXTRA_CA_CERTS|SLURM_CONF|SGE_ROOT)$/

export function keptVariables(env: Environment): Environment {
  const settings: readonly unknown[] = Object.values(SETTING_KEYS).map((key) => key.env)
  const isKept = (name: string): boolean => KEPT.test(name) || (name !== 'ROOST_DATA' && settings.includes(name))
  return Object.fromEntries(
    Object.entries(env)
      .filter(([name]) => isKept(name))
      .map(([name, value]) => [name, value && PATHS.test(name) ? resolve(value) : value]),
  )
}

/** Sets the recorded variables. Those that an administrator has set in the service take precedence, except `PATH`. */
export function applyLaunch({ env }: Launch, target: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(env))
    if (name === 'PATH' || target[name] === undefined) target[name] = value
}

/** The flags that a manual start takes from the previous one. `--log-level` is for one debugging session. */
const REMEMBERED = ['name', 'listen', 'port', 'announce', 'connect', 'mdns', 'api-port', 'config'] as const

export type RememberedFlags = Partial<Record<(typeof REMEMBERED)[number], string>>

/**
 * Returns the flags of the last start that still apply. It leaves out those in `forget`, which is a comma-separated
 * list or `all`, and those whose variable has a new value. Throws `USAGE` or `CONFIG_MALFORMED`.
 */
export function rememberedFlags(dataDir: string, env: Environment, forget?: string): RememberedFlags {
  if (forget === 'all') return {}
  const forgotten = forget?.split(',').map((name) => name.trim().replace(/^--/, '')) ?? []
  const unknown = forgotten.find((name) => !REMEMBERED.some((known) => known === name))
  if (unknown !== undefined)
    throw new RoostError('USAGE', `--forget: "${unknown}" is not a remembered flag`, {
      hint: `use \`all\`, or any of ${REMEMBERED.join(', ')}; change what is lent with \`roost node offer\``,
    })
  const last = hasGrid(dataDir) ? readLaunch(dataDir) : undefined
  if (!last) return {}
  const remembered: RememberedFlags = {}
  for (const name of REMEMBERED) {
    const [text, variable] = name === 'config' ? [last.config] : [last.flags[name], SETTING_KEYS[name].env]
    const isOverridden = variable && env[variable] && env[variable] !== last.env[variable]
    if (text !== undefined && !isOverridden && !forgotten.includes(name)) remembered[name] = text
  }
  return remembered
}

/** Returns the record, if there is one. Throws `CONFIG_MALFORMED`. */
export function readLaunch(dataDir: string): Launch | undefined {
  const file = join(dataDir, FILE)
  if (!existsSync(file)) return undefined
  try {
    const { version, flags, config, env } = JSON.parse(readFileSync(file, 'utf8').trim()) as Launch & {
      version: number
    }
    const texts = [config ?? '', ...Object.values(flags), ...Object.values(env)]
    if (version !== VERSION || texts.some((text) => typeof text !== 'string')) throw new Error('unknown format')
    const known = Object.entries(flags).filter(([key]) => Object.hasOwn(SETTING_KEYS, key))
    return { flags: Object.fromEntries(known), config, env: keptVariables(env) }
  } catch (cause) {
    throw new RoostError('CONFIG_MALFORMED', `${file} is damaged, or from a newer roost`, {
      cause,
      file,
      hint: 'delete it, and run `roost up --detach` with the flags that the daemon should have',
    })
  }
}

/** Stores the record. Returns whether it changed. */
export async function saveLaunch(dataDir: string, { flags, config, env }: Launch): Promise<boolean> {
  const file = join(dataDir, FILE)
  const text = `${JSON.stringify({ version: VERSION, flags, config, env }, undefined, 2)}\n`
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return false
  await writeFileAtomic(file, text)
  return true
}

/** Remembers a backup's flags. Those that this directory has already describe this machine, and stay, except the name. */
export async function restoreLaunch(dataDir: string, saved: Readonly<Record<string, string>>): Promise<void> {
  const known = REMEMBERED.flatMap((name) => (saved[name] === undefined ? [] : [[name, saved[name]]]))
  if (known.length === 0) return
  const { config, ...flags }: RememberedFlags = Object.fromEntries(known)
  let own: Launch | undefined
  try {
    own = readLaunch(dataDir)
  } catch {
    // A restore replaces a damaged record.
  }
  await saveLaunch(dataDir, {
    flags: { ...flags, ...own?.flags, ...(flags.name !== undefined && { name: flags.name }) },
    config: own?.config ?? config,
    env: own?.env ?? {},
  })
}
