import { spawnSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { z } from 'zod'
import { RoostError } from '../../overlay/index.ts'
import { canonicalRegistry, DOCKER_HUB } from '../protocol/index.ts'
import type { RegistryLogin } from '../secrets/index.ts'

/** How long a credential helper may take. It may ask the user to unlock a keychain. */
const HELPER_MS_MAX = 120_000

const text = z.string().nullish()
const configSchema = z.object({
  auths: z.record(z.string(), z.object({ auth: text, username: text, password: text, identitytoken: text })).nullish(),
  credHelpers: z.record(z.string(), z.string()).nullish(),
  credsStore: text,
})
const helperSchema = z.object({ Username: z.string(), Secret: z.string() })

/** Returns the login that `docker login` saved for a registry, from `config.json` or from a credential helper. */
export async function findDockerLogin(registry: string, env: NodeJS.ProcessEnv): Promise<RegistryLogin | undefined> {
  const config = await readConfig(join(env['DOCKER_CONFIG'] || join(homedir(), '.docker'), 'config.json'))
  const helper = entryFor(registry, config.credHelpers ?? {}) ?? config.credsStore
  const { auth, username, password, identitytoken } = entryFor(registry, config.auths ?? {}) ?? {}
  const stored = helper ? askHelper(helper, registry, env) : undefined
  if (stored) return stored
  if (identitytoken) return { username: '<token>', password: identitytoken }
  if (!auth) return username && password ? { username, password } : undefined
  const [name = '', ...rest] = Buffer.from(auth, 'base64').toString().trimEnd().split(':')
  return { username: name, password: rest.join(':') }
}

async function readConfig(file: string): Promise<z.infer<typeof configSchema>> {
  try {
    return configSchema.parse(JSON.parse((await readFile(file, 'utf8')).trim() || '{}'))
  } catch (thrown) {
    const { code = 'it is not a valid Docker configuration' } = thrown as NodeJS.ErrnoException
    if (code === 'ENOENT') return {}
    // Omit the cause, which may quote a password.
    throw new RoostError('FILE_UNREADABLE', `cannot read registry logins from ${file}: ${code}`, {
      hint: 'repair the file, or remove it and run `docker login`',
    })
  }
}

/** Looks up a registry in a table whose keys are hosts or URLs. */
function entryFor<Entry>(registry: string, table: Readonly<Record<string, Entry>>): Entry | undefined {
  const hostOf = (key: string): string => canonicalRegistry(key.replace(/^https?:\/\//, '').replace(/\/.*/, ''))
  return Object.entries(table).find(([key]) => hostOf(key) === registry)?.[1]
}

/** Returns undefined if the helper is missing or has no login for the registry. */
function askHelper(helper: string, registry: string, env: NodeJS.ProcessEnv): RegistryLogin | undefined {
  const input = registry === DOCKER_HUB ? 'https://index.docker.io/v1/' : registry
  const { stdout } = spawnSync(`docker-credential-${helper}`, ['get'], { input, env, timeout: HELPER_MS_MAX })
  try {
    const { Username: username, Secret: password } = helperSchema.parse(JSON.parse(String(stdout)))
    return password === '' ? undefined : { username, password }
  } catch {
    return undefined
  }
}
