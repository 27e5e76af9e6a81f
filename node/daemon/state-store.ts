import type { AttributeValue, Plain } from '../../overlay/index.ts'
import type { Log, MaintenanceWindow } from '../../overlay/contract/index.ts'
import { decode, encode } from '../codec/index.ts'
import { DURABLE, mapDiskError, type DataDirectory, type Store } from '../data/index.ts'

/** The size limit for one stored value. A larger or corrupt value is treated as missing. */
const VALUE_BYTES_MAX = 4 * 1024 * 1024

/** The daemon's own persistent state: discovery state, and the labels and maintenance windows set at run time. */
export class NodeStateStore {
  readonly #path: string
  readonly #store: Store
  readonly #log: Log

  constructor(data: DataDirectory, log: Log) {
    this.#path = data.path
    this.#store = data.store('node')
    this.#log = log
  }

  async discovery(): Promise<unknown> {
    return this.#read('discovery')
  }

  /** Saves the discovery state. A failure is only logged, because the state can be learned again from peers. */
  async saveDiscovery(kept: Plain): Promise<void> {
    try {
      await this.#write('discovery', kept)
    } catch (cause) {
      this.#log.error({ cause }, 'failed to save discovery state')
    }
  }

  async labels(): Promise<LabelChanges> {
    const read = (await this.#read('labels')) as Partial<LabelChanges> | undefined
    return { set: read?.set ?? {}, removed: read?.removed ?? [] }
  }

  /** Saves label changes. Throws `DISK_FULL` or `STORE_FAILED`. */
  saveLabels(labels: LabelChanges): Promise<void> {
    return this.#write('labels', { set: labels.set, removed: labels.removed })
  }

  async maintenance(): Promise<readonly MaintenanceWindow[]> {
    return ((await this.#read('maintenance')) as readonly MaintenanceWindow[] | undefined) ?? []
  }

  /** Saves the maintenance windows. Throws `DISK_FULL` or `STORE_FAILED`. */
  saveMaintenance(windows: readonly MaintenanceWindow[]): Promise<void> {
    return this.#write(
      'maintenance',
      windows.map((window) => ({ ...window })),
    )
  }

  async drains(): Promise<Readonly<Record<string, string>>> {
    return ((await this.#read('drains')) as Record<string, string> | undefined) ?? {}
  }

  /** Saves the reasons for the plugins' drains. Throws `DISK_FULL` or `STORE_FAILED`. */
  saveDrains(drains: Readonly<Record<string, string>>): Promise<void> {
    return this.#write('drains', drains)
  }

  async #read(key: string): Promise<unknown> {
    const bytes = await this.#store.get(key)
    if (bytes === undefined) return undefined
    try {
      return decode(bytes, { bytesMax: VALUE_BYTES_MAX })
    } catch (cause) {
      this.#log.warn({ key, cause }, 'ignoring corrupt node state')
      return undefined
    }
  }

  async #write(key: string, value: Plain): Promise<void> {
    try {
      await this.#store.put(key, encode(value), DURABLE)
    } catch (cause) {
      throw mapDiskError(cause, this.#path)
    }
  }
}

/** Changes made with `roost node label`. They override the configured labels. */
export interface LabelChanges {
  readonly set: Readonly<Record<string, AttributeValue>>
  readonly removed: readonly string[]
}
