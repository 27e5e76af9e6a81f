import type { Host } from '../../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../../overlay/index.ts'

export interface ResultSettings {
  /** How much of each finished unit's logs and results this node backs up on another. 0 turns backups off. */
  readonly backupBytes: number
  /** How much this node stores for others in total. */
  readonly storeBytes: number
  /** Whether a unit succeeds only once another node has all its logs and results. */
  readonly requiresBackup: boolean
}

/** Reads `resultBackup`, `resultStore` and `requireBackup` under `plugins.aem`. */
export function resultSettingsOf({ config }: Pick<Host, 'config'>): ResultSettings {
  const sizeOf = (name: string, otherwise: string): number => {
    const value = config[name] ?? otherwise
    const bytes = value === 0 || value === '0' ? 0 : parseBytes(value)
    if (bytes !== undefined) return bytes
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a size such as ${otherwise}, or 0`)
  }
  const { requireBackup: requiresBackup = false } = config
  if (typeof requiresBackup !== 'boolean')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.requireBackup must be true or false')
  return {
    backupBytes: sizeOf('resultBackup', requiresBackup ? '1GiB' : '100MiB'),
    storeBytes: sizeOf('resultStore', '10GiB'),
    requiresBackup,
  }
}
