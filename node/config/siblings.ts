import { dirname, resolve } from 'node:path'
import type { Siblings } from '../../overlay/contract/index.ts'
import { contextDataRoots } from '../data/index.ts'
import type { Environment } from './paths.ts'
import { loadSettings } from './settings.ts'

/** Returns what a daemon shares with the user's other contexts, or undefined if its data directory is no context's. */
export async function siblingsOf(dataDir: string, env: Environment): Promise<Siblings | undefined> {
  const [usual, others] = contextDataRoots(env)
  const isFirst = dirname(resolve(dataDir)) !== others
  if (isFirst) {
    // A configuration file can move the first context. If that file is invalid, this daemon was started with another.
    const settings = await loadSettings({ flags: {}, env: { ...env, ROOST_DATA: undefined }, pluginNames: [] }).catch(
      () => undefined,
    )
    if (resolve(dataDir) !== (settings?.dataDir ?? usual)) return undefined
  }
  // A home may be on NFS, a runtime directory ends with the login, and TMPDIR differs between a shell and a service.
  const digest = process.getBuiltinModule('node:crypto').hash('sha256', others).slice(0, 12)
  return { directory: `/var/tmp/roost-${process.getuid?.() ?? 0}-${digest}`, isFirst }
}
