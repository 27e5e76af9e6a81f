import type { Host } from '../../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../../overlay/index.ts'
import { WHOLE_BYTES } from './own-results.ts'

export interface ResultSettings {
  /** How much of each finished unit's logs and results this node backs up on another. 0 turns backups off. */
  readonly backupBytes: number
  /** How much this node stores for others in total. The default depends on the size of its disk. */
  readonly storeBytes: number | undefined
  /** Whether a unit succeeds only once another node has all its logs and results. */
  readonly requiresBackup: boolean
}

/** Reads `resultBackup`, `resultStore` and `requireBackup` under `plugins.aem`. */
export function resultSettingsOf({ config }: Pick<Host, 'config'>): ResultSettings {
  const sizeOf = (name: string): number | undefined => {
    const value = config[name]
    if (value === undefined || value === null) return undefined
    const bytes = value === 0 || value === '0' ? 0 : parseBytes(value)
    if (bytes !== undefined) return bytes
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a size such as 10GiB, or 0`)
  }
  const { requireBackup: requiresBackup = false } = config
  if (typeof requiresBackup !== 'boolean')
    throw new RoostError('CONFIG_MALFORMED', 'plugins.aem.requireBackup must be true or false')
  return {
    backupBytes: sizeOf('resultBackup') ?? (requiresBackup ? 1024 ** 3 : WHOLE_BYTES),
    storeBytes: sizeOf('resultStore'),
    requiresBackup,
  }
}
