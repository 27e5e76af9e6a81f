import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Session } from '../session.ts'

const HOOK = 'pre-down.d/50-roost.sh'
const DISPATCHERS = ['/etc/NetworkManager/dispatcher.d', '/usr/lib/NetworkManager/dispatcher.d'] as const

/** Returns a warning if NetworkManager runs here without roost's hook, which only the Debian package installs. */
export function checkNetworkHook({ env, entry }: Pick<Session['host'], 'env' | 'entry'>): string[] {
  const exists = (...parts: string[]): boolean => existsSync(join(env['ROOST_SIGNS_DIR'] || '/', ...parts))
  if (!exists('run/NetworkManager') || DISPATCHERS.some((directory) => exists(directory, HOOK))) return []
  // `examples/` is beside the entry point in a checkout, and one level above the bundle.
  const source = ['.', '..'].map((up) => join(dirname(entry), up, 'examples/deploy', HOOK)).find(existsSync)
  if (!source) return []
  const command = `sudo install -D '${source}' ${join(DISPATCHERS[0], HOOK)}`
  return [`a suspend cuts the network before this machine can hand over its votes; run \`${command}\``]
}
