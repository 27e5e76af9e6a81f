import type { Host } from '../../../overlay/contract/index.ts'
import { parseBytes, RoostError } from '../../../overlay/index.ts'

export interface ResultSettings {
  /** How much of each finished unit's logs and results this node backs up on another. 0 turns backups off. */
  readonly backupBytes: number
  /** How much this node stores for others in total. */
  readonly storeBytes: number
}

/** Reads `plugins.aem.resultBackup` and `plugins.aem.resultStore`. */
export function resultSettingsOf({ config }: Pick<Host, 'config'>): ResultSettings {
  const sizeOf = (name: string, otherwise: string): number => {
    const value = config[name] ?? otherwise
    const bytes = value === 0 || value === '0' ? 0 : parseBytes(value)
    if (bytes !== undefined) return bytes
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${name} must be a size such as ${otherwise}, or 0`)
  }
  return { backupBytes: sizeOf('resultBackup', '100MiB'), storeBytes: sizeOf('resultStore', '10GiB') }
}
