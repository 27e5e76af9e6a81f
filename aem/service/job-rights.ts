import type { Host, PluginCheck } from '../../overlay/contract/index.ts'

/**
 * Warns if other members' jobs run as the daemon's own user, whose id is `uid`. Only root can give each member a
 * separate user id. `roost join` finds this check by its name.
 */
export function checkJobRights(config: Host['config'], uid: number | undefined): PluginCheck[] {
  const isRoot = uid === 0
  if (isRoot && config['users'] !== false) return []
  const detail = isRoot
    ? "other members' jobs run as root on this machine, because plugins.aem.users is false"
    : "other members' jobs run with the rights of the daemon's user, and can read and change that user's files and keys"
  const hint = isRoot
    ? 'remove that setting to give each member a separate user id'
    : 'unless you trust every member, run the daemon under a dedicated account, or as root to give each member a separate user id'
  return [{ name: 'job rights', state: 'warning', detail, hint }]
}
